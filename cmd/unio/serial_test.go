//go:build e2e

package main

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// issue lets OpenSSL make a certificate, because Go makes none with a negative serial number.
func issue(t *testing.T, dir, name, serial string, more ...string) {
	t.Helper()
	args := strings.Fields(fmt.Sprintf("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "+
		"-nodes -subj /CN=%[1]s -keyout %[1]s.key -out %[1]s.crt -set_serial %s", name, serial))
	cmd := testenv.Command(t, testenv.Program(t, "openssl", "openssl"), append(args, more...)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// revoke writes the list of the authority ca, with one serial number.
func revoke(t *testing.T, dir string, serial int64) {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	list, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour),
		RevokedCertificateEntries: []x509.RevocationListEntry{
			{SerialNumber: big.NewInt(serial), RevocationTime: time.Now()},
		},
	}, ca.Leaf, ca.PrivateKey.(crypto.Signer))
	if err != nil {
		t.Fatal(err)
	}
	testenv.WriteFile(t, filepath.Join(dir, "ca.crl"), string(list))
}

func TestNegativeSerialNumbersAreAdmittedAndRevokedBySign(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), strconv.Itoa(testenv.FreePort(t))
	issue(t, dir, "ca", "-7", "-addext", "keyUsage=keyCertSign,cRLSign")
	leaf := strings.Fields("-CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1")
	for name, serial := range map[string]string{"server": "-1", "minus": "-5", "plus": "5"} {
		issue(t, dir, name, serial, leaf...)
	}
	revoke(t, dir, 5)
	conf := testenv.WriteFile(t, filepath.Join(dir, "unio.conf"), fmt.Sprintf(
		"user root\nlistener %s 127.0.0.1\nallow_anonymous true\n"+
			"require_certificate true\ncafile %[2]s/ca.crt\ncrlfile %[2]s/ca.crl\n"+
			"certfile %[2]s/server.crt\nkeyfile %[2]s/server.key\n", port, dir))
	clitest.Run(t, "-c", conf).Await(` running$`)
	for name, isAdmitted := range map[string]bool{"minus": true, "plus": false} {
		pair := filepath.Join(dir, name)
		out, err := clitest.Command(t, "", "pub", "-h", "127.0.0.1", "-p", port, "-t", "a", "-n",
			"-q", "1", "--cafile", filepath.Join(dir, "ca.crt"),
			"--cert", pair+".crt", "--key", pair+".key").CombinedOutput()
		if (err == nil) != isAdmitted {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
