//go:build e2e && unix

package clients_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestToolsAndBridgesTrustAFolderOfCRehash(t *testing.T) {
	t.Parallel()
	ca := clitest.NewAuthority(t, "ca")
	server := ca.Leaf("server", net.IPv4(127, 0, 0, 1))
	port := fmt.Sprint(testenv.FreePort(t))
	clitest.Run(t, "-c", clitest.File(t, "user root", "allow_anonymous true",
		"listener "+port+" 127.0.0.1", "certfile "+server+".crt", "keyfile "+server+".key")).
		Await("running$")
	folder := func(links ...string) string {
		dir := filepath.Join(t.TempDir(), "certs[1]")
		err := os.Mkdir(dir, 0o700)
		for i := 0; i < len(links) && err == nil; i += 2 {
			err = os.Symlink(filepath.Join(ca.Dir, links[i+1]), filepath.Join(dir, links[i]))
		}
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
	hashed := folder("0badcafe.0", "gone.pem", "9d66eef0.0", "ca.crt", "key.pem", "ca.key")
	to := func(tool, dir string, more ...string) []string {
		return append([]string{tool, "-h", "127.0.0.1", "-p", port, "--capath", dir, "-t", "t"},
			more...)
	}
	clitest.ExpectRun(t, 0, "", "", to("pub", folder("ca.pem", "ca.crt"), "-rm", "m", "-q1")...)
	clitest.ExpectRun(t, 0, "m\n", "", to("sub", hashed, "-C", "1")...)
	empty := folder("key.pem", "ca.key")
	if status, _, out := clitest.Unio(to("pub", empty, "-n")...); status == 0 ||
		!strings.Contains(out, empty) {
		t.Errorf("a folder without certificates: status %d, %q", status, out)
	}

	near := fmt.Sprint(testenv.FreePort(t))
	clitest.Run(t, "-c", clitest.File(t, "user root", "allow_anonymous true",
		"listener "+near+" 127.0.0.1", "connection far", "address 127.0.0.1:"+port,
		"bridge_capath "+hashed, "topic t in")).Await("running$")
	clitest.ExpectRun(t, 0, "m\n", "", "sub", "-h", "127.0.0.1", "-p", near, "-t", "t", "-C", "1")
}
