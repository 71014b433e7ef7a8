package integration_test

import (
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// three starts a cluster of three nodes.
func three(t *testing.T, lines ...string) (a, b, c *machine) {
	t.Helper()
	return trio(t, "", append([]string{"sys_interval 1"}, lines...)...)
}

// balance waits until each node owns a third of the shards, and none moves.
func balance(a, b, c *machine) {
	a.do("POST", "/nodes/rebalance", nil, nil)
	for _, m := range []*machine{a, b, c} {
		b.await(m, func(n *api.Node) bool {
			return n.Moving == 0 && n.Copies == 100 && n.Sessions >= 33 && n.Sessions <= 34
		})
	}
}

// name returns the name that operators have for the node.
func (m *machine) name() string {
	m.t.Helper()
	for _, n := range m.nodes() {
		if n.Here {
			return n.Name
		}
	}
	m.t.Fatal("no machine is here")
	return ""
}

// guest connects a client whose session is not stored, so it is served where it connects.
func (m *machine) guest(id string) *servertest.Client {
	m.t.Helper()
	conn, ack := servertest.Connect(m.t, m.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, ClientID: id, CleanStart: true,
	})
	if ack.Reason != mqtt.Success {
		m.t.Fatalf("%s is refused: %v", id, ack.Reason)
	}
	return conn
}

func TestAnOperatorActsOnAClientOfAnotherMachine(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	lamp := c.guest("lamp")
	var found api.ClientDetail
	a.do("GET", "/client?id=lamp", nil, &found)
	if found.State != "connected" || found.Node != c.name() {
		t.Errorf("the client is %s at %q, want it at %q", found.State, found.Node, c.name())
	}
	a.do("PUT", "/client/subscription?id=lamp", map[string]any{"filter": "x", "qos": 0}, nil)
	b.do("GET", "/client?id=lamp", nil, &found)
	if len(found.Filters) != 1 {
		t.Errorf("its subscriptions are %+v", found.Filters)
	}

	var begun trace.Info
	a.do("POST", "/traces", map[string]any{"client": "lamp"}, &begun)
	lamp.Send(&mqtt.Publish{Topic: []byte("x")})
	lamp.Receive()

	a.do("POST", "/client/disconnect?id=lamp", nil, nil)
	if p, ok := lamp.Receive().(*mqtt.Disconnect); !ok ||
		p.Reason != mqtt.AdministrativeAction {
		t.Errorf("the client gets %+v", p)
	}
	var audit struct{ Items []admin.AuditRecord }
	b.do("GET", "/audit", nil, &audit)
	if !slices.ContainsFunc(audit.Items, func(r admin.AuditRecord) bool {
		return r.Operation == "disconnect-client" && r.Node == a.name() && r.Operator != "" &&
			r.Details["client"] == "lamp" && r.Details["node"] == c.name()
	}) {
		t.Errorf("the records of operators are %+v", audit.Items)
	}
	for _, m := range []*machine{a, b} { // the trace is at a
		testenv.Until(t, "the trace", func() bool {
			return strings.Contains(m.text(fmt.Sprintf("/traces/%d/records", begun.ID)),
				"Received PUBLISH from lamp")
		})
	}
	testenv.Until(t, "why it has left", func() bool {
		var events struct{ Items []timeline.Event }
		b.do("GET", "/timeline?client=lamp", nil, &events)
		return len(events.Items) > 0 && events.Items[0].Node == c.name() &&
			events.Items[0].Cause == "administrative_action"
	})
	for _, m := range []*machine{a, b, c} {
		m.stop()
	}
}

// text returns an answer that is no JSON.
func (m *machine) text(path string) string {
	m.t.Helper()
	answer, err := m.admin.Open(m.t.Context(), "GET", path, nil, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	defer answer.Close()
	text, err := io.ReadAll(answer)
	if err != nil {
		m.t.Fatal(err)
	}
	return string(text)
}

// The key is deleted on one node, its stream is on another, and the trace on the third.
func TestAStreamEndsWhenAnotherMachineDeletesItsKey(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	var key struct{ ID, Secret string }
	a.do("POST", "/keys", map[string]any{"name": "k", "scopes": []string{"trace"}}, &key)
	var info trace.Info
	c.do("POST", "/traces", map[string]any{"client": "x"}, &info)
	c.guest("x")
	viewer, err := client.New(
		client.Options{Socket: filepath.Join(b.dir, "admin"), Key: key.Secret})
	if err != nil {
		t.Fatal(err)
	}
	var records io.ReadCloser
	testenv.Eventually(t, func() (err error) {
		records, err = viewer.Open(t.Context(), "GET", fmt.Sprintf("/traces/%d/records", info.ID),
			url.Values{"follow": {"true"}}, nil)
		return err
	})
	defer func() { _ = records.Close() }()
	a.do("DELETE", "/keys/"+key.ID, nil, nil)
	if _, err := io.Copy(io.Discard, records); err == nil {
		t.Error("the records have ended as if they were complete")
	}
}
