//go:build e2e && linux

package integration

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/mqtt"
)

// emulator is the TPM of a test, with one key and its certificate.
type emulator struct {
	t              *testing.T
	dir, key, cert string
	process        *testenv.Process
}

var p256 = []string{"-algorithm", "EC", "-pkeyopt", "group:P-256"}

func newEmulator(t *testing.T) *emulator {
	t.Helper()
	testenv.File(t, "/usr/share/doc/tpm2-openssl", "tpm2-openssl")
	dir := testenv.ShortDir(t)
	e := &emulator{t: t, dir: dir, key: dir + "/key.pem", cert: dir + "/cert.pem"}
	t.Setenv("TPM2OPENSSL_TCTI", "swtpm:path="+dir+"/tpm")
	e.start()
	return e
}

func (e *emulator) start() {
	e.t.Helper()
	socket := filepath.Join(e.dir, "tpm")
	_ = os.Remove(socket) // It exists only after a kill.
	e.process = testenv.Start(e.t, testenv.Command(e.t, testenv.Program(e.t, "swtpm", "swtpm"),
		"socket", "--tpm2", "--tpmstate", "dir="+e.dir, "--server", "type=unixio,path="+socket,
		"--ctrl", "type=unixio,path="+socket+".ctrl", "--flags", "not-need-init,startup-clear"))
	testenv.Eventually(e.t, func() error {
		conn, err := net.Dial("unix", socket)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (e *emulator) openssl(command string, args ...string) {
	e.t.Helper()
	args = append([]string{
		command, "-provider", "tpm2", "-provider", "default", "-propquery", "?provider=tpm2",
	}, args...)
	cmd := testenv.Command(e.t, testenv.Program(e.t, "openssl", "openssl"), args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		e.t.Fatalf("openssl %v: %v\n%s", args, err, out)
	}
}

func (e *emulator) makeKey(args ...string) {
	e.t.Helper()
	e.openssl("genpkey", append([]string{"-out", e.key}, args...)...)
	e.openssl("req", "-x509", "-key", e.key, "-subj", "/CN=broker", "-out", e.cert,
		"-addext", "subjectAltName=IP:127.0.0.1")
}

// serve starts a node whose first listener has the key, and whose second one has no TLS.
func (e *emulator) serve(lines ...string) *uniotest.Node {
	e.t.Helper()
	lines = append(lines, "certfile "+e.cert, "keyfile "+e.key, "tls_engine tpm2tss",
		"tls_keyform engine", "allow_anonymous true", "listener 0 "+e.dir+"/plain")
	return uniotest.Start(e.t, nodetest.OnPort(e.t, lines...).Parse(e.t), nil)
}

func (e *emulator) handshake(n *uniotest.Node, version uint16) error {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(testenv.ReadFile(e.t, e.cert))
	conn, err := tls.Dial("tcp", n.Addrs()[0].String(),
		&tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12, MaxVersion: version})
	if err != nil {
		return err
	}
	return conn.Close()
}

// awaitProblem waits until the node has a problem with a text, or has none.
func awaitProblem(t *testing.T, n *uniotest.Node, text string, isWanted bool) {
	t.Helper()
	testenv.Eventually(t, func() error {
		var problems any
		err := n.Admin.Do(t.Context(), http.MethodGet, "/problems", nil, nil, &problems)
		if err != nil {
			return err
		}
		if strings.Contains(fmt.Sprint(problems), text) != isWanted {
			return fmt.Errorf("the problems are %v", problems)
		}
		return nil
	})
}

func TestAListenerSignsWithEachKindOfKey(t *testing.T) {
	for name, args := range map[string][]string{
		"P-256": p256,
		"P-384": {"-algorithm", "EC", "-pkeyopt", "group:P-384"},
		"RSA":   {"-algorithm", "RSA"},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEmulator(t)
			e.makeKey(args...)
			n := e.serve()
			for range 5 { // The TPM has room for three objects, so a leak would show.
				for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
					if err := e.handshake(n, version); err != nil {
						t.Fatalf("%s: %v", tls.VersionName(version), err)
					}
				}
			}
		})
	}
}

func TestAnAbsentOrRestartedTPMIsAProblemUntilItIsBack(t *testing.T) {
	e := newEmulator(t)
	e.makeKey(p256...)
	e.process.Kill()
	n := e.serve()
	for range 2 {
		if err := e.handshake(n, tls.VersionTLS13); err == nil {
			t.Fatal("a handshake succeeds without the TPM")
		}
		awaitProblem(t, n, "wait for the TPM", true)
		e.start()
		if err := e.handshake(n, tls.VersionTLS13); err != nil {
			t.Fatal(err)
		}
		awaitProblem(t, n, "wait for the TPM", false)
		e.process.Kill()
	}
}

func TestAHangingTPMDelaysOnlyItsOwnHandshakes(t *testing.T) {
	e := newEmulator(t)
	e.makeKey(p256...)
	n := e.serve()
	e.process.Signal(syscall.SIGSTOP)
	defer e.process.Signal(syscall.SIGCONT)
	const clients = 20
	results := make(chan error, clients)
	for range clients {
		go func() { results <- e.handshake(n, tls.VersionTLS13) }()
	}
	other := mqtt.Connect{Version: mqtt.V5, CleanStart: true}
	servertest.MustConnect(t, n.Addrs()[1], other).Ping()
	if len(results) > 0 {
		t.Error("the other listener has waited for the TPM")
	}
	for range clients {
		if err := testenv.Receive(t, results); err == nil {
			t.Error("a handshake succeeds without the TPM")
		}
	}
	awaitProblem(t, n, "wait for the TPM", true)
	e.process.Signal(syscall.SIGCONT)
	if err := e.handshake(n, tls.VersionTLS13); err != nil {
		t.Error(err)
	}
}

func TestABridgeLogsInWithAKeyOfTheTPM(t *testing.T) {
	e := newEmulator(t)
	e.makeKey(p256...)
	remote := e.serve("require_certificate true", "cafile "+e.cert)
	near := uniotest.Start(t, nodetest.OnSocket(t, "connection x",
		"address "+remote.Addrs()[0].String(), "topic t out 1", "remote_clientid near",
		"bridge_cafile "+e.cert, "bridge_certfile "+e.cert, "bridge_keyfile "+e.key).Parse(t), nil)
	testenv.Until(t, "the bridge", func() bool { return len(remote.Broker().Clients()) == 1 })
	if err := near.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
}

func TestKeysThatCannotBeUsedSayWhy(t *testing.T) {
	e := newEmulator(t)
	e.makeKey(p256...)
	o := certs.ClientOptions{Options: certs.Options{CertFile: e.cert, KeyFile: e.key}}
	refuses := func(err error, want string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	config, _, err := certs.ClientConfig(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	key := config.Certificates[0].PrivateKey.(crypto.Signer)
	e.process.Kill()
	if err := os.Remove(filepath.Join(e.dir, "tpm2-00.permall")); err != nil {
		t.Fatal(err)
	}
	e.start()
	_, err = key.Sign(nil, make([]byte, 32), crypto.SHA256)
	refuses(err, "made by another TPM")

	fromAPI := o
	fromAPI.Texts = map[string]string{e.key: string(testenv.ReadFile(t, e.key))}
	_, _, err = certs.ClientConfig(t.Context(), fromAPI)
	refuses(err, "only a file that the configuration names")

	e.openssl("genpkey", append([]string{"-out", e.key}, p256...)...)
	_, _, err = certs.ClientConfig(t.Context(), o)
	refuses(err, "does not fit the certificate")

	e.openssl("genpkey", "-out", e.key, "-algorithm", "EC", "-pkeyopt", "group:P-256",
		"-pkeyopt", "user-auth:secret")
	_, _, err = certs.ClientConfig(t.Context(), o)
	refuses(err, "has a password")
}
