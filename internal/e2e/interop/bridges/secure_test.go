//go:build e2e && unix

package bridges

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// beginSecure starts a broker with a listener for bridges besides the plain one, and returns the
// port of that listener.
func beginSecure(t *testing.T, program string, lines ...string) (*node, int) {
	t.Helper()
	port := testenv.FreePort(t)
	listener := append([]string{fmt.Sprintf("listener %d 127.0.0.1", port)}, lines...)
	return begin(t, program, listener...), port
}

func TestBridgesUseCertificatesAndKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, args := range [][]string{{"server", "localhost"}, {"client", "site"}} {
		cmd := clitest.Command(t, "", append(append([]string{"cert"}, args...), "--dir", dir)...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	file := func(name string) string { return filepath.Join(dir, name) }
	servertest.Write(t, file("keys"), "site:0123456789abcdef\n")
	ways := map[string]struct{ listener, bridge []string }{
		"certificates": {
			[]string{
				"cafile " + file("ca.crt"), "certfile " + file("localhost.crt"),
				"keyfile " + file("localhost.key"), "require_certificate true",
			},
			[]string{
				"bridge_cafile " + file("ca.crt"), "bridge_certfile " + file("site.crt"),
				"bridge_keyfile " + file("site.key"),
			},
		},
		"a key": {
			[]string{"psk_hint x", "psk_file " + file("keys")},
			[]string{"bridge_identity site", "bridge_psk 0123456789abcdef"},
		},
	}
	for name, way := range ways {
		for _, programs := range [][2]string{{unio, mosquitto}, {mosquitto, unio}, {unio, unio}} {
			t.Run(fmt.Sprint(name, programs[0] == unio, programs[1] == unio), func(t *testing.T) {
				t.Parallel()
				b, port := beginSecure(t, programs[1], way.listener...)
				lines := section(port,
					append(way.bridge, "topic out/# out 2", "topic in/# in 2")...)
				lines[1] = fmt.Sprintf("address localhost:%d", port)
				a := begin(t, programs[0], lines...)
				near, far := a.join("in/#", 2), b.join("out/#", 2)
				a.awaitBridge()
				crossed(near, far)
			})
		}
	}
}
