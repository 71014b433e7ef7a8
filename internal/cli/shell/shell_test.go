package shell

import (
	"strings"
	"testing"
)

func TestBinariesOfGoRunAreRecognized(t *testing.T) {
	t.Parallel()
	cached := "/srv/ann/.cache/go-build/3f/" + strings.Repeat("3f", 32) + "-d/unio"
	for path, want := range map[string]bool{
		cached: true, "/tmp/go-build123/b001/exe/unio": true,
		"/srv/ann/go/bin/unio": false, "/srv/ann/exe/unio": false, "unio": false,
	} {
		if got := isRunByGo(path); got != want {
			t.Errorf("%s: got %v", path, got)
		}
	}
}

func TestATunnelGoesTheWayOfTheSSHSession(t *testing.T) {
	t.Setenv("SSH_CONNECTION", "192.0.2.1 50000 192.0.2.7 2222")
	t.Setenv("SUDO_USER", "ann")
	const want = "ssh -L 9883:127.0.0.1:9883 -p 2222 ann@192.0.2.7"
	if got := Tunnel("http://127.0.0.1:9883/#/setup/X"); !strings.HasSuffix(got, want) {
		t.Errorf("got %q", got)
	}
	if got := Tunnel("https://192.0.2.7:9883/#/setup/X"); got != "" {
		t.Errorf("for a link on the network: %q", got)
	}
}
