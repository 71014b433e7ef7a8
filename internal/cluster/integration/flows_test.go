package integration_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// Only the node with the action knows that its queue is full. The others acknowledge messages,
// so these must not be dropped.
func TestAFlowThatRefusesDropsNothingInACluster(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "flow_allow_hosts 127.0.0.1")
	testenv.Until(t, "the flow is made", func() bool {
		keys := flow.Keys{"type": "http", "url": "http://127.0.0.1:1"}
		f := flow.Definition{SQL: `SELECT * FROM "a"`, Actions: []flow.Keys{
			{"connector": "w", "queue_full": "refuse", "max_queued_messages": 1},
		}}
		return a.try("PUT", "/connectors/w", keys, nil) == nil &&
			a.try("PUT", "/flows/f", f, nil) == nil
	})
	action := func() flow.ActionStatus {
		var list struct{ Items []flow.Status }
		a.do("GET", "/flows", nil, &list)
		if len(list.Items) == 0 {
			return flow.ActionStatus{}
		}
		return list.Items[0].Actions[0]
	}
	testenv.Until(t, "the flow runs", func() bool { return action().State == flow.Running })
	acknowledged := untilAllRefuse(t, a, b, c)
	testenv.Until(t, "all acknowledged messages wait", func() bool {
		return action().Queue >= acknowledged
	})
}

func TestAllNodesRefuseForABridgeThatIsFull(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "connection far", "address 127.0.0.1:1", "remote_clientid far",
		"topic a out 1", "bridge_max_queued_messages 1", "bridge_queue_full refuse")
	untilAllRefuse(t, a, b, c)
}

// untilAllRefuse publishes on the topic a at each node until it refuses.
func untilAllRefuse(t *testing.T, all ...*machine) (acknowledged int) {
	t.Helper()
	for i, m := range all {
		// a session that is not stored stays at its node
		conn, _ := servertest.Connect(t, m.Addrs()[0],
			mqtt.Connect{Version: mqtt.V5, ClientID: fmt.Sprint("pub", i), CleanStart: true})
		testenv.Until(t, "each node refuses", func() bool {
			conn.Send(&mqtt.Publish{PacketID: 1, QoS: 1, Topic: []byte("a")})
			reason := conn.Receive().(*mqtt.Ack).Reason
			if reason == mqtt.Success {
				acknowledged++
			}
			return reason == mqtt.QuotaExceeded
		})
	}
	if acknowledged == 0 {
		t.Error("no message was acknowledged")
	}
	return acknowledged
}

// An operator makes a flow at one node. Its message waits for the target, and the node that
// runs it stops.
func TestAFlowGoesOnAtAnotherMachine(t *testing.T) {
	t.Parallel()
	var up atomic.Bool
	got := new(testenv.Buffer)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !up.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		_, _ = io.Copy(got, r.Body)
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer web.Close()
	a, b, c := three(t, "flow_allow_hosts 127.0.0.1")
	testenv.Until(t, "the flow is made", func() bool {
		keys := flow.Keys{"type": "http", "url": web.URL}
		return a.try("PUT", "/connectors/w", keys, nil) == nil &&
			b.try("PUT", "/flows/f", flow.Definition{
				SQL: `SELECT payload FROM "a"`, Actions: []flow.Keys{{"connector": "w"}},
			}, nil) == nil
	})
	var list struct{ Items []flow.Status }
	is := func(state flow.State) func() bool {
		return func() bool {
			c.do("GET", "/flows", nil, &list)
			return len(list.Items) == 1 && list.Items[0].Actions[0].State == state
		}
	}
	testenv.Until(t, "the flow runs", is(flow.Running))
	c.ask("pub", &mqtt.Publish{PacketID: 1, QoS: 1, Topic: []byte("a"), Payload: []byte("x")})
	testenv.Until(t, "the flow has the message", is(flow.Failing))
	all := []*machine{a, b, c}
	i := slices.IndexFunc(all, func(m *machine) bool {
		return m.name() == list.Items[0].Actions[0].Node
	})
	all[i].stop()
	up.Store(true)
	for _, m := range slices.Delete(all, i, i+1) {
		defer m.stop()
		testenv.Until(t, "each machine shows the dead letter", func() bool {
			var dead struct{ Items []flow.Letter }
			return m.try("GET", "/flows/f/dead-letters", nil, &dead) == nil && len(dead.Items) > 0
		})
	}
	if !strings.HasPrefix(got.String(), `{"payload":"x"}`) {
		t.Errorf("the target has got %s", got)
	}
}

// The node that has made the key is lost, and a new one joins.
func TestAllNodesGetTheKeyOfConnectors(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	testenv.Until(t, "the connector is made", func() bool {
		keys := flow.Keys{"type": "http", "url": "http://127.0.0.1:1", "token": "t0ps3cr3t"}
		return a.try("PUT", "/connectors/w", keys, nil) == nil
	})
	key := testenv.ReadFile(t, a.config().FlowKey())
	a.stop()
	d := newMachine(t, b.address(), "")
	d.start()
	for _, m := range []*machine{b, c, d} {
		testenv.Until(t, "the node can use the connector", func() bool {
			var list struct{ Items []flow.Connector }
			m.do("GET", "/connectors", nil, &list)
			return len(list.Items) == 1 && list.Items[0].Problem == ""
		})
		if got, err := os.ReadFile(m.config().FlowKey()); !bytes.Equal(got, key) {
			t.Errorf("the node has the key %q, %v", got, err)
		}
		text, err := os.ReadFile(filepath.Join(m.config().ClusterFolder(), "access", "flows"))
		if bytes.Contains(text, []byte("t0ps3cr3t")) {
			t.Errorf("the document is %s, %v", text, err)
		}
	}
}

// One edge node was born before the node with the action stops, and one while nobody runs it.
func TestTheNodeThatTakesOverKnowsTheBirths(t *testing.T) {
	t.Parallel()
	got := new(testenv.Buffer)
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(got, r.Body)
	}))
	defer web.Close()
	a, b, c := three(t, "flow_allow_hosts 127.0.0.1")
	testenv.Until(t, "the flow is made", func() bool {
		keys := flow.Keys{"type": "http", "url": web.URL}
		return a.try("PUT", "/connectors/w", keys, nil) == nil &&
			a.try("PUT", "/flows/f", flow.Definition{
				SQL: `FOREACH spb_decode(payload).metrics AS m DO m.name AS n, m.int_value AS v
					FROM "spBv1.0/+/NDATA/#"`,
				Actions: []flow.Keys{{"connector": "w", "body": "${n}=${v};"}},
			}, nil) == nil
	})
	var list struct{ Items []flow.Status }
	testenv.Until(t, "the flow runs", func() bool {
		c.do("GET", "/flows", nil, &list)
		return len(list.Items) == 1 && list.Items[0].Actions[0].State == flow.Running
	})
	all := []*machine{a, b, c}
	i := slices.IndexFunc(all, func(m *machine) bool {
		return m.name() == list.Items[0].Actions[0].Node
	})
	lost := all[i]
	conn, _ := servertest.Connect(t, all[(i+1)%3].Addrs()[0],
		mqtt.Connect{Version: mqtt.V5, ClientID: "edge", CleanStart: true})
	birth := func(edge, name string) { // one metric: its name, the alias 1, and the datatype Int32
		conn.Publish("spBv1.0/g/NBIRTH/"+edge, "\x12\x07\x0a\x01"+name+"\x10\x01\x20\x03", 0)
	}
	data := func(edge string, n byte) { // the alias 1, and its value
		conn.Publish("spBv1.0/g/NDATA/"+edge, "\x12\x04\x10\x01\x50"+string(rune(n)), 1)
	}
	await := func(want string) {
		t.Helper()
		testenv.Until(t, want, func() bool { return strings.Contains(got.String(), want) })
	}
	for _, m := range all {
		testenv.Until(t, "each node can take over",
			func() bool { return strings.Contains(m.log.String(), "knows the births") })
	}
	birth("x", "a")
	birth("y", "b")
	data("y", 1)
	await("b=1;")
	lost.stop()
	birth("y", "c")
	data("x", 2)
	await("a=2;")
	data("y", 3)
	await("c=3;")
}

func TestABridgeThatOnlyItsNodeHasLostKeepsItsMessagesAndIsAProblem(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "connection far", "address 127.0.0.1:1", "remote_clientid far",
		"local_clientid near", "topic a out 1")
	balance(a, b, c)
	all := []*machine{a, b, c}
	var owner *machine
	testenv.Until(t, "a node runs the bridge", func() bool {
		i := slices.IndexFunc(all, func(m *machine) bool {
			session, exists := m.Broker().Session("near", "")
			return exists && session.Internal()
		})
		if i >= 0 {
			owner = all[i]
		}
		return i >= 0
	})
	owner.more = nil
	if err := owner.Reload(owner.config()); err != nil {
		t.Fatal(err)
	}
	other := all[(slices.Index(all, owner)+1)%len(all)]
	if code := other.guest("publisher").Publish("a", "1", 1); code != mqtt.Success {
		t.Errorf("a message for the bridge gets %v", code)
	}
	testenv.Until(t, "it is a problem", func() bool {
		var problems any
		err := other.try("GET", "/problems", nil, &problems)
		return err == nil && strings.Contains(fmt.Sprint(problems), "has no such bridge")
	})
}

func TestABridgeThatNoNodeHasAfterARestartIsRetired(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "connection far", "address 127.0.0.1:1", "remote_clientid far",
		"local_clientid near", "topic a out 1")
	retired := func() (messages int64) {
		var list struct{ Items []struct{ Messages int64 } }
		if a.try("GET", "/retired", nil, &list) == nil && len(list.Items) == 1 {
			messages = list.Items[0].Messages
		}
		return messages
	}
	publisher := a.guest("publisher")
	testenv.Until(t, "the bridge takes messages", func() bool {
		return publisher.Publish("a", "1", 1) == mqtt.Success
	})
	all := []*machine{a, b, c}
	for _, m := range all {
		m.stop()
		m.more = nil
		m.start()
	}
	testenv.Until(t, "the bridge is retired", func() bool { return retired() == 1 })
	for _, m := range all {
		// Its owner refuses the client, and the others must not delete the session for it.
		_, _, _ = servertest.TryConnect(t, m.Addrs()[0],
			mqtt.Connect{Version: mqtt.V5, ClientID: "near", CleanStart: true})
	}
	testenv.Until(t, "the bridge is still retired", func() bool { return retired() == 1 })
}
