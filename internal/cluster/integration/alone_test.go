package integration_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cli/standalone"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// runAlone does to the store what a start without cluster_name has done up to release 0.5.0.
func (m *machine) runAlone() {
	m.t.Helper()
	s, err := standalone.OpenToChange(m.config().StorePath())
	if err == nil {
		write := func(tx *store.Tx) error { return tx.Put("test", "key", []byte("value")) }
		err = errors.Join(state.Commit(s, write), s.Close())
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) dissolve() error {
	cfg := m.config()
	_, err := cluster.Dissolve(cfg, false, func(texts map[string][]byte) error {
		return standalone.StoreDocuments(cfg.StorePath(), texts)
	})
	return err
}

func (m *machine) expectRules(want string) {
	m.t.Helper()
	var rules struct{ Text string }
	m.do("GET", "/rules/console", nil, &rules)
	if rules.Text != want {
		m.t.Errorf("the rules are %q, want %q", rules.Text, want)
	}
}

func TestAMemberRunsAloneOnlyAfterItsClusterIsDissolved(t *testing.T) {
	t.Parallel()
	const rules = "default pass\n"
	m := newMachine(t, "", "")
	m.start()
	m.subscribe("device")
	m.publish()
	m.do("PUT", "/rules/console", map[string]string{"text": rules}, nil)
	m.stop()
	m.alone = true
	if err := m.startError(); !strings.Contains(fmt.Sprint(err), "unio cluster dissolve") {
		t.Fatalf("the start gives %v", err)
	}
	if _, err := cluster.CheckState(m.config()); err == nil {
		t.Error("the check of the configuration passes")
	}
	if err := m.dissolve(); err != nil {
		t.Fatal(err)
	}
	m.start()
	m.expect("device")
	m.expectRules(rules)
}

func TestAClusterIsNotDissolvedWhileWillsWait(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "", "")
	m.start()
	m.stop()
	servertest.Write(t, filepath.Join(m.config().ClusterFolder(), "wills.json"),
		string(testenv.ReadFile(t, "../testdata/wills-1.json")))
	if err := m.dissolve(); !strings.Contains(fmt.Sprint(err), "1 wills wait") {
		t.Errorf("got %v", err)
	}
}

func TestTheOnlyNodeThatHasRunAloneIsToldWhatIsStaleAndCanReturn(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "", "")
	m.start()
	m.subscribe("device")
	m.do("PUT", "/rules/console", map[string]string{"text": "default pass\n"}, nil)
	m.stop()
	m.runAlone()
	m.runAlone()
	m.alone = true
	m.start()
	var problems struct{ Items []api.Finding }
	m.do("GET", "/problems", nil, &problems)
	if !strings.Contains(fmt.Sprint(problems), "lacks what was changed there in: ") {
		t.Errorf("the problems are %+v", problems)
	}
	m.stop()
	if err := m.dissolve(); !strings.Contains(fmt.Sprint(err), "--force") {
		t.Errorf("the dissolution gives %v", err)
	}
	m.alone = false
	m.start()
	m.publish()
	m.expect("device")
}

func TestAReplicaThatHasRunAloneIsCopiedAnew(t *testing.T) {
	t.Parallel()
	const sessions = 12
	a, b, c := trio(t, "")
	for n := range sessions {
		a.subscribe(fmt.Sprint("device", n))
	}
	c.stop()
	if err := c.dissolve(); !strings.Contains(fmt.Sprint(err), "not the last node") {
		t.Errorf("the dissolution gives %v", err)
	}
	for range 10 {
		c.runAlone()
	}
	a.publish()
	c.start()
	a.await(c, inState(cluster.Serving))
	if !strings.Contains(c.log.String(), "copied anew") {
		t.Error("the log does not say so")
	}
	a.await(a, toleratesOneFailure)
	a.stop()
	for n := range sessions {
		b.expect(fmt.Sprint("device", n))
	}
}

func TestTheOfflineClientsOfARemovedNodeStayListed(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "", "")
	b := newMachine(t, a.address(), "")
	a.start()
	b.start()
	id := a.await(b, hasAll)
	isListed := func() bool {
		var gone api.GoneClients
		return a.try("GET", "/clients/gone", nil, &gone) == nil && gone.Offline == 2
	}
	_ = b.guest("boiler").Close()
	b.guest("pump") // The drain disconnects it.
	a.do("POST", "/nodes/"+id+"/drain", map[string]any{"seconds": 0}, nil)
	a.await(b, func(n *api.Node) bool { return n.State == "drained" })
	testenv.Until(t, "each client is listed once", isListed)
	a.do("DELETE", "/nodes/"+id, nil, nil)
	b.stop()
	a.stop()
	a.start()
	testenv.Until(t, "the clients are listed after a restart", isListed)
}
