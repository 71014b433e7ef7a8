//go:build e2e

package integration_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// After a node has come, each one gets as many sessions. This takes some time, or begins at
// once.
func TestSessionsAreBalancedAtOnce(t *testing.T) {
	t.Parallel()
	a, b, c := trio(t, "")
	balance(a, b, c)
	for _, m := range []*machine{a, b, c} {
		m.stop()
	}
}

func TestANodeIsNotDrainedWhileItProxiesClients(t *testing.T) {
	a := newMachine(t, "", "")
	b := newMachine(t, a.address(), "")
	b.more = []string{"cluster_data false"}
	a.start()
	b.start()
	b.connect("first") // a drain begins with one of them
	b.connect("second")
	id := a.await(b, func(n *api.Node) bool { return n.State == "running" })
	a.do("POST", "/nodes/"+id+"/drain", map[string]any{"seconds": 3600}, nil)
	a.await(b, func(n *api.Node) bool { return n.State == "draining" && n.Clients == 1 })
}

// unio runs a command of the CLI against the node.
func (m *machine) unio(args ...string) (status int, errs string) {
	status, _, errs = clitest.Unio(append(args, "--socket", filepath.Join(m.dir, "admin"))...)
	return status, errs
}

func TestADrainEndsWithAResumeAndOutlastsARemoval(t *testing.T) {
	a := newMachine(t, "", "")
	b := newMachine(t, a.address(), "")
	b.more = []string{"cluster_data false"}
	a.start()
	b.start()
	b.connect("first")
	b.connect("second")
	id := a.await(b, func(n *api.Node) bool { return n.State == "running" })
	drain := clitest.InBackground(t, "cluster", "drain", id, "--over", "1h", "--yes",
		"--socket", filepath.Join(a.dir, "admin"))
	drain.WaitForStderr("draining")
	a.do("POST", "/nodes/"+id+"/resume", nil, nil)
	if _, _, errs := drain.Result(); !strings.Contains(errs, "was resumed") {
		t.Errorf("the drain ends with %q", errs)
	}

	if status, errs := a.unio("cluster", "drain", id, "--over", "0s", "--yes"); status != 0 {
		t.Fatal(errs)
	}
	a.do("DELETE", "/nodes/"+id, nil, nil)
	b.awaitRemoved()
}

func TestALostNodeLearnsThatItWasRemoved(t *testing.T) {
	t.Parallel()
	a, _, c := trio(t, "")
	id := a.await(c, hasAll)
	c.stop()
	a.do("DELETE", "/nodes/"+id, nil, nil)
	c.start()
	c.awaitRemoved()
}

// awaitRemoved expects that the node says so, and refuses clients.
func (m *machine) awaitRemoved() {
	m.t.Helper()
	testenv.Until(m.t, "the node knows that it is removed", func() bool {
		status, errs := m.unio("cluster", "status")
		return status == 1 && strings.Contains(errs, "was removed")
	})
	if err := m.admin.Ready(m.t.Context()); !strings.Contains(fmt.Sprint(err), "was removed") {
		m.t.Errorf("it is ready with %v", err)
	}
	clean := mqtt.Connect{Version: mqtt.V5, ClientID: "late", CleanStart: true}
	if _, ack := servertest.Connect(m.t, m.Addrs()[0], clean); ack.Reason != mqtt.UseAnotherServer {
		m.t.Errorf("a client gets %v", ack.Reason)
	}
}
