package integration_test

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/observe/incident"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func (d *desk) history(kind string) []incident.Incident {
	d.t.Helper()
	var all struct{ Items []incident.Incident }
	d.do("GET", "/problems/history", nil, &all, "kind", kind)
	return all.Items
}

// awaitBridge waits until the only bridge has a status that satisfies a condition.
func (d *desk) awaitBridge(is func(bridge.Status) bool) (status bridge.Status) {
	d.t.Helper()
	testenv.Eventually(d.t, func() error {
		var all struct{ Items []bridge.Status }
		d.do("GET", "/bridges", nil, &all)
		if len(all.Items) != 1 || !is(all.Items[0]) {
			return fmt.Errorf("the bridges are %+v", all.Items)
		}
		status = all.Items[0]
		return nil
	})
	return status
}

// reloadWith reloads a configuration through the API, and returns what is not in force yet.
func (d *desk) reloadWith(cfg *config.Config) []string {
	d.t.Helper()
	d.ReloadConfig = func() error { return d.Reload(cfg) }
	var answer struct {
		OK       bool
		Warnings []string
	}
	d.do("POST", "/config/reload", nil, &answer)
	if !answer.OK {
		d.t.Fatal("the reload was refused")
	}
	return answer.Warnings
}

func TestAnOutageOfABridgeKeepsItsBeginningOverRetriesAndARestart(t *testing.T) {
	t.Parallel()
	dir, address := t.TempDir(), fmt.Sprint("127.0.0.1:", testenv.FreePort(t))
	persistent := func(cfg *config.Config) {
		allowLoopback(cfg)
		cfg.Persistence, cfg.PersistenceLocation = true, dir
	}
	d := start(t, persistent)
	d.do("PUT", "/bridges/cloud", far(address), nil)
	first := d.awaitBridge(func(b bridge.Status) bool { return b.Failures > 0 && b.Cause != "" })
	d.awaitBridge(func(b bridge.Status) bool { return b.Failures > first.Failures })
	check := func() {
		t.Helper()
		d.awaitProblem("bridge", "error", "not connected")
		p := d.problems("bridge")[0]
		if !p.Since.Equal(first.DownSince) || p.Address != address || p.Unit != api.UnitQueued ||
			p.Summary != "not connected: "+address+" refuses the connection" ||
			!strings.HasPrefix(p.Detail, "dial tcp") {
			t.Errorf("the bridge is down since %v, and its problem is %+v", first.DownSince, p)
		}
	}
	check()
	if err := d.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	d = start(t, persistent)
	// The outage goes on at once, but the bridge has an address only from its first attempt on.
	d.awaitBridge(func(b bridge.Status) bool { return b.Failures > 0 })
	check()
	d.do("DELETE", "/bridges/cloud", nil, nil)
	testenv.Until(t, "the problem is gone", func() bool { return len(d.problems("bridge")) == 0 })
	if all := d.history("bridge"); len(all) != 1 || all[0].Resolved.IsZero() || all[0].Times != 1 {
		t.Errorf("the history is %+v", all)
	}
}

func TestAChangedBridgeIsNamedUntilItIsInForce(t *testing.T) {
	t.Parallel()
	remote := testenv.FreePort(t)
	start(t, func(cfg *config.Config) {
		cfg.Listeners = append(cfg.Listeners, cfg.Listeners[0])
		l := &cfg.Listeners[1]
		l.Path, l.Address, l.Port = "", "127.0.0.1", uint16(remote)
	})
	node := nodetest.OnSocket(t, "connection cloud", fmt.Sprint("address 127.0.0.1:", remote),
		"local_clientid uplink", "restart_timeout 1", "topic a out 1")
	cfg := node.Parse(t)
	d := startWith(t, cfg, nil, nil)
	d.awaitBridge(func(b bridge.Status) bool { return b.State == bridge.Connected })
	next := *cfg
	next.Bridges = slices.Clone(cfg.Bridges)
	next.Bridges[0].KeepAlive = 30
	pending := d.reloadWith(&next)
	if len(pending) != 1 || !strings.Contains(pending[0], "bridge cloud keeps its old settings") {
		t.Errorf("the reload names %q", pending)
	}
	d.awaitProblem("bridge", "warning", "keeps its old settings")
	if pending := d.reloadWith(cfg); len(pending) > 0 {
		t.Errorf("after the change was taken back, the reload names %q", pending)
	}
	d.reloadWith(&next)
	d.Broker().Disconnect("uplink", errors.New("a test"))
	d.awaitBridge(func(b bridge.Status) bool { return b.State == bridge.Connected && !b.Pending })
	if all := d.problems("bridge"); len(all) > 0 {
		t.Errorf("after the connection has ended, the problems are %+v", all)
	}
}

func TestEachOptionThatNeedsARestartIsNamedByEveryReload(t *testing.T) {
	t.Parallel()
	socket := testenv.ShortDir(t) + "/s"
	parse := func(lines string) *config.Config {
		cfg, err := config.Parse("f", strings.NewReader("listener 0 "+socket+"\n"+lines))
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	cfg := parse("")
	d := startWith(t, cfg, nil, nil)
	next := parse("unix_socket_mode 0600\npersistence_reserve 1000000\ncluster_failure_timeout 7")
	next.Admin = cfg.Admin
	want := []string{
		"persistence_reserve has changed; this needs a restart",
		"cluster_failure_timeout has changed; this needs a restart",
		"unix_socket_mode of listener " + socket + " has changed; this needs a restart",
	}
	for range 2 {
		if got := d.reloadWith(next); !slices.Equal(got, want) {
			t.Errorf("the reload names %q, want %q", got, want)
		}
	}
	if all := d.problems("settings"); len(all) != len(want) || all[0].Since.IsZero() {
		t.Errorf("the problems are %+v", all)
	}
	if got := d.reloadWith(cfg); len(got) > 0 {
		t.Errorf("after the changes were taken back, the reload names %q", got)
	}
}

func TestARefusalBeforeCONNECTNamesTheAddress(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		cfg.Listeners = append(cfg.Listeners, cfg.Listeners[0])
		l := &cfg.Listeners[1]
		l.Path, l.Address, l.Port = "", "127.0.0.1", uint16(testenv.FreePort(t))
	})
	i := slices.IndexFunc(d.Addrs(), func(a net.Addr) bool { return a.Network() == "tcp" })
	for range 2 {
		if err := servertest.Dial(t, d.Addrs()[i], 5).Close(); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Eventually(t, func() error {
		all := d.problems("refused")
		if len(all) != 1 || all[0].Address != "127.0.0.1" || all[0].Count != 2 ||
			all[0].Since.After(all[0].Last) || !strings.Contains(all[0].Text, "(listener ") {
			return fmt.Errorf("the problems are %+v", all)
		}
		return nil
	})
}
