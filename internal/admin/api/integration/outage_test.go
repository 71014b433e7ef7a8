package integration_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// storedIn returns a change of the configuration that keeps the store in dir.
func storedIn(dir string) func(*config.Config) {
	return func(cfg *config.Config) {
		allowLoopback(cfg)
		cfg.Persistence, cfg.PersistenceLocation = true, dir
	}
}

func (d *desk) shutDown() {
	d.t.Helper()
	if err := d.Shutdown(d.t.Context()); err != nil {
		d.t.Fatal(err)
	}
}

// listenSilently opens a port whose connections get no response until somebody accepts them.
func listenSilently(t *testing.T, address string) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func (d *desk) expectOneOngoingIncident(kind string) {
	d.t.Helper()
	if all := d.history(kind); len(all) != 1 || !all[0].Resolved.IsZero() || all[0].Times != 1 {
		d.t.Errorf("the history is %+v", all)
	}
}

func TestABridgeToASilentBrokerIsStillDownAfterARestart(t *testing.T) {
	t.Parallel()
	stored, address := storedIn(t.TempDir()), fmt.Sprint("127.0.0.1:", testenv.FreePort(t))
	d := start(t, stored)
	d.do("PUT", "/bridges/cloud", far(address), nil)
	d.awaitProblem("bridge", api.SeverityError, "not connected")
	began := d.problems("bridge")[0].Since
	d.shutDown()
	listenSilently(t, address)
	d = start(t, stored)
	b := d.awaitBridge(func(b bridge.Status) bool { return b.State == bridge.Connecting })
	all := d.problems("bridge")
	if !b.DownSince.Equal(began) || len(all) != 1 || !all[0].Since.Equal(began) {
		t.Errorf("the outage began at %v, but the bridge is %+v, with %+v", began, b, all)
	}
	d.expectOneOngoingIncident("bridge")
}

func TestAFlowIsFailingAfterARestartUntilItsTargetResponds(t *testing.T) {
	t.Parallel()
	dir, address := t.TempDir(), fmt.Sprint("127.0.0.1:", testenv.FreePort(t))
	flows := testenv.WriteFile(t, filepath.Join(t.TempDir(), "flows"), fmt.Sprintf(`
connector.down = {type = 'http', url = 'http://%s'}
flow.f = {sql = "SELECT * FROM 't'", action = [{connector = 'down'}]}`, address))
	stored := func(cfg *config.Config) {
		storedIn(dir)(cfg)
		cfg.FlowFile = flows
	}
	d := start(t, stored)
	d.connect("c").Publish("t", "{}", 1)
	d.awaitProblem("flow", api.SeverityError, "is failing")
	began := d.problems("flow")[0].Since
	d.shutDown()
	target := listenSilently(t, address)
	d = start(t, stored)
	var list struct{ Items []flow.Status }
	testenv.Until(t, "the action has started", func() bool {
		d.do("GET", "/flows", nil, &list)
		return list.Items[0].Actions[0].State != flow.Elsewhere
	})
	a, all := list.Items[0].Actions[0], d.problems("flow")
	if a.State != flow.Failing || !a.Since.Equal(began) || len(all) != 1 {
		t.Errorf("the outage began at %v, but the action is %+v, with %+v", began, a, all)
	}
	d.expectOneOngoingIncident("flow")
	accept := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	server := &httptest.Server{Listener: target, Config: &http.Server{Handler: accept}}
	server.Start()
	defer server.Close()
	testenv.Until(t, "the problem is gone", func() bool { return len(d.problems("flow")) == 0 })
}

func TestADamagedHistoryIsAProblemAndDeadLettersKeepTheirTime(t *testing.T) {
	t.Parallel()
	dir, journal := t.TempDir(), ""
	stored := func(cfg *config.Config) {
		storedIn(dir)(cfg)
		journal = filepath.Join(cfg.StorePath(), "problems.journal")
	}
	d := start(t, stored)
	d.setFlow("f", `SELECT payload FROM "in"`, flow.Keys{"topic": "out/${payload}"})
	d.connect("c").Publish("in", "#", 1)
	d.awaitProblem("flow", api.SeverityWarning, "dead letters")
	began := d.problems("flow")[0].Since
	d.shutDown()
	if err := os.WriteFile(journal, []byte("damaged\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d = start(t, stored)
	d.awaitProblem("store", api.SeverityInfo, "the history of problems is incomplete")
	d.awaitProblem("flow", api.SeverityWarning, "dead letters")
	if got := d.problems("flow")[0].Since; !got.Equal(began) {
		t.Errorf("the letter is from %v, but its problem began at %v", began, got)
	}
}
