package bridge_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// prepareWithoutRoot prepares a reload with one bridge, as the broker does when it has given up
// root.
func prepareWithoutRoot(s *site, b config.Bridge) (p part.Prepared, err error) {
	s.t.Helper()
	prepare := func() { p, err = s.bridges.Prepare(&config.Config{Bridges: []config.Bridge{b}}) }
	const nobody = 65534
	if os.Geteuid() != 0 {
		prepare()
	} else if err := (files.Owner{UID: nobody, GID: nobody}).As(prepare); err != nil {
		s.t.Fatal(err)
	}
	return p, err
}

func TestAReloadKeepsAPasswordThatItMayNotRead(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	port, asked := httpProxy(b)
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1})
	x.Proxy, x.ReloadNow = fmt.Sprint("http://mqtt@127.0.0.1:", port), true
	x.ProxyPasswordFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "p"), "secret")
	a.configure(x)
	testenv.Receive(t, asked)
	if err := os.Chmod(x.ProxyPasswordFile, 0); err != nil {
		t.Fatal(err)
	}

	other := x
	other.Name = "other"
	if _, err := prepareWithoutRoot(a, other); !strings.Contains(fmt.Sprint(err), "denied") {
		t.Errorf("a bridge that has never read the file gives %v", err)
	}
	x.Addresses = []config.BridgeAddress{{Host: unresolvable, Port: 1883}}
	p, err := prepareWithoutRoot(a, x)
	if err != nil || !strings.Contains(fmt.Sprint(p.Warnings), "keeps the password") {
		t.Fatalf("the reload gives %v, with the warnings %v", err, p.Warnings)
	}
	p.Use()
	testenv.Until(t, "the proxy accepts the bridge with its new address", func() bool {
		return testenv.Receive(t, asked) == unresolvable+":1883"
	})
}
