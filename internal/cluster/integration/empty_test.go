package integration_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/store/disk"
)

// standaloneWithMailboxes starts a broker without a cluster that has things, a flow and a bridge.
// The bridge reaches nobody, so it queues what is published below out/.
func standaloneWithMailboxes(t *testing.T, seed string) *machine {
	t.Helper()
	m := newMachine(t, seed, "")
	flows := filepath.Join(m.dir, "flows.toml")
	servertest.Write(t, flows, "[flow.f]\nsql = 'SELECT * FROM \"in\"'\n"+
		"[[flow.f.action]]\ntopic = 'result'\n")
	m.lines = []string{
		"things true", "flow_file " + flows,
		"connection b", "address " + m.address(), "local_clientid mine", "topic out/# out 1",
	}
	m.alone = true
	m.start()
	return m
}

func TestEmptyMailboxesDoNotKeepANodeFromJoining(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "", "")
	a.start()
	b := standaloneWithMailboxes(t, a.address())
	b.do("PUT", "/flows/gone", flow.Definition{
		SQL: `SELECT * FROM "in"`, Actions: []flow.Keys{{"topic": "result"}},
	}, nil)
	b.do("DELETE", "/flows/gone", nil, nil)
	if err := cluster.CheckJoin(b.config()); err != nil {
		t.Errorf("while the broker runs: %v", err)
	}
	b.stop()
	if err := disk.CheckEmpty(b.config().StorePath()); !errors.Is(err, disk.ErrNotEmpty) {
		t.Fatalf("the store has no mailboxes: %v", err)
	}
	if err := cluster.CheckJoin(b.config()); err != nil {
		t.Errorf("after it has stopped: %v", err)
	}
	b.alone, b.lines = false, nil
	if _, err := cluster.CheckState(b.config()); err != nil {
		t.Errorf("the check of the configuration: %v", err)
	}
	b.start()
	a.await(b, hasAll)
	b.stop()
	r, err := disk.OpenReader(b.config().StorePath())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	err = r.Sessions(func(s *disk.Stored) error { return errors.New(s.ClientID) })
	if err != nil {
		t.Errorf("the node has a session that the cluster lacks: %v", err)
	}
}

func TestDataKeepsANodeFromJoining(t *testing.T) {
	t.Parallel()
	for want, addData := range map[string]func(*machine){
		`the session of the client "x"`: func(m *machine) { m.subscribe("x") },
		`messages in the queue of "mine"`: func(m *machine) {
			m.do("POST", "/publish", map[string]any{"topic": "out/1", "qos": 1}, nil)
		},
		`a retained message on "r"`: func(m *machine) {
			m.do("POST", "/publish",
				map[string]any{"topic": "r", "payload": "cA==", "qos": 1, "retain": true}, nil)
		},
		`the record "flows"`: func(m *machine) {
			m.do("PUT", "/flows/made", flow.Definition{
				SQL: `SELECT * FROM "in"`, Actions: []flow.Keys{{"topic": "result"}},
			}, nil)
		},
		`the record "key/UNIO`: func(m *machine) { m.createAccessKey() },
	} {
		m := standaloneWithMailboxes(t, nodetest.NewMember(t).Address())
		addData(m)
		running := cluster.CheckJoin(m.config())
		m.stop()
		stopped := cluster.CheckJoin(m.config())
		m.alone, m.lines = false, nil
		for _, err := range []error{running, stopped, m.startError()} {
			if !errors.Is(err, disk.ErrNotEmpty) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
	}
}
