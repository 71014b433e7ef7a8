package bridge_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// retain publishes a retained message at QoS 1, which is a topic and a payload.
func (s *site) retain(message string) {
	s.t.Helper()
	name, payload, _ := strings.Cut(message, " ")
	m := &store.Message{Topic: name, Payload: []byte(payload), QoS: 1, Retain: true}
	if err := s.broker.Publish(m); err != nil {
		s.t.Fatal(err)
	}
}

// restart ends the bridges, and starts others on the same store.
func (s *site) restart(all ...config.Bridge) {
	s.t.Helper()
	if err := s.bridges.Close(context.Background()); err != nil {
		s.t.Fatal(err)
	}
	s.configure(all...)
}

func TestOnlyValuesThatGoOutAloneAreSentAgainToAKeptSession(t *testing.T) {
	t.Parallel()
	edge, hub := begin(t), begin(t)
	edge.retain("both/1 edge")
	edge.retain("out/1 edge")
	edge.configure(to(hub, "x", 4,
		config.BridgeTopic{Pattern: "both/#", In: true, Out: true, QoS: 1},
		config.BridgeTopic{Pattern: "out/#", Out: true, QoS: 1}))
	hub.expect("both/1 edge", "out/1 edge")
	testenv.Until(t, "all is acknowledged",
		func() bool { return edge.bridges.List()[0].Queue == 0 })
	hub.drop("remote.x")
	hub.expect("out/1 edge")
	edge.publish("out/2", "next", 1)
	hub.expect("out/2 next")
}

func TestAFirstTransferEndsAfterALostConnectionAndARestart(t *testing.T) {
	t.Parallel()
	const values = 400
	edge, hub := begin(t), begin(t)
	for i := range values {
		edge.retain(fmt.Sprintf("z/%03d on", i))
		<-edge.got
	}
	x := to(hub, "x", 5, config.BridgeTopic{Pattern: "z/#", In: true, Out: true, QoS: 1})
	x.MaxMessageRate = 20
	edge.configure(x)
	hub.expect("z/000 on")
	x.MaxMessageRate = 0
	edge.restart(x)
	testenv.Until(t, "the last value is there", func() bool {
		return hub.broker.Retained().Get(fmt.Sprintf("z/%03d", values-1)) != nil
	})
}

func TestRetainedValuesFollowTheQueue(t *testing.T) {
	t.Parallel()
	edge, hub := begin(t), begin(t)
	x := to(hub, "x", 5, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1})
	x.MaxQueuedMessages = 100
	edge.startUnconnected(x)
	for i := range 100 {
		edge.retain(fmt.Sprint("t ", i))
	}
	edge.retain("t dropped")
	edge.reload(x)
	// The hub may reorder messages of different QoS for its own client, but retains the last one.
	for range 101 {
		testenv.Receive(t, hub.got)
	}
	if got := hub.broker.Retained().Get("t"); got == nil || string(got.Payload) != "dropped" {
		t.Errorf("the hub retains %+v", got)
	}
}

func TestTheHubLeavesOutOnlyEqualValuesThatAreSentAgain(t *testing.T) {
	t.Parallel()
	edge, hub := begin(t), begin(t)
	news := make(chan string, 100)
	flow, err := hub.broker.Consume(t.Context(), broker.MailboxOptions{
		ID: "$flow/f/a", Filters: []store.Subscription{{Filter: "z/#", Options: 1}},
		Match: func(m *store.Message, _ *broker.Memo) bool {
			news <- m.Topic + " " + string(m.Payload)
			if strings.Contains(string(m.Properties), "unio-resent") {
				t.Error("the mark has stayed")
			}
			return false
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer flow.Close(true)
	hub.retain("z/1 same")
	hub.retain("z/2 old")
	edge.retain("z/1 same")
	edge.retain("z/2 new")
	edge.configure(to(hub, "x", 5, config.BridgeTopic{Pattern: "z/#", Out: true, QoS: 1}))
	hub.expect("z/1 same", "z/2 old", "z/2 new")
	edge.retain("z/1 same")
	for _, want := range []string{"z/1 same", "z/2 old", "z/2 new", "z/1 same"} {
		if got := testenv.Receive(t, news); got != want {
			t.Fatalf("the flow gets %q, want %q", got, want)
		}
	}
}

func TestAnEqualValueThatIsSentAgainCrossesNoFurtherBridge(t *testing.T) {
	t.Parallel()
	edge, middle, hub := begin(t), begin(t), begin(t)
	out := config.BridgeTopic{Pattern: "z/#", Out: true, QoS: 1}
	middle.retain("z/1 same")
	middle.configure(to(hub, "y", 5, out))
	hub.expect("z/1 same")
	edge.retain("z/1 same")
	edge.retain("z/2 new")
	edge.configure(to(middle, "x", 5, out))
	hub.expect("z/2 new")
}

func TestABridgeKeepsItsQueueUnderANewHostName(t *testing.T) {
	t.Parallel()
	edge, hub := begin(t), begin(t)
	x := to(hub, "x", 5, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1})
	x.LocalClientID = "local.3fa8b2c1.x"
	edge.startUnconnected(x)
	edge.publish("t", "queued", 1)
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	x.LocalClientID = "local." + host + ".x"
	edge.restart(x)
	hub.expect("t queued")

	edge.reload(x)
	edge.await(bridge.Connected)
	if _, hasSecond := edge.broker.Session(x.LocalClientID, ""); hasSecond {
		t.Error("a reload has begun another queue")
	}
}

func TestALineWithAnotherPrefixHasAFirstConnect(t *testing.T) {
	t.Parallel()
	edge, hub := begin(t), begin(t)
	edge.retain("z/1 on")
	line := config.BridgeTopic{Pattern: "z/#", In: true, Out: true, QoS: 1}
	edge.configure(to(hub, "x", 5, line))
	hub.expect("z/1 on")
	testenv.Until(t, "all is acknowledged",
		func() bool { return edge.bridges.List()[0].Queue == 0 })
	line.Remote = "site/"
	edge.restart(to(hub, "x", 5, line))
	hub.expect("site/z/1 on")
}

func TestTransfersKeepTheirFormat(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.startUnconnected(to(s, "x", 5, config.BridgeTopic{Pattern: "a/#", Out: true}))
	var now []byte
	testenv.Until(t, "the transfer is stored", func() bool {
		now, _, _ = s.broker.Store().Get(format.BridgeTransferTable, "local.x")
		return now != nil
	})
	// The golden file has no field "known", which may be absent.
	was := strings.TrimSuffix(string(golden.Read(t, "transfer-1.json", now)), "}")
	if want := was + `,"known":{"a/#":"a/#"}}`; string(now) != want {
		t.Errorf("it is now %s", now)
	}
}

func TestMarksKeepTheirFormat(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.retain("a/1 old")
	s.startUnconnected(to(s, "x", 5, config.BridgeTopic{Pattern: "a/#", In: true, Out: true}))
	s.retain("a/1 new")
	var now []byte
	testenv.Until(t, "the mark is stored", func() bool {
		return s.broker.Store().Scan(store.Range{Table: format.BridgeMarkTable},
			func(key string, data []byte) bool {
				now = fmt.Appendf(now, "%q %s\n", key, data)
				return true
			}) == nil && now != nil
	})
	if was := golden.Read(t, "marks-1.txt", now); string(was) != string(now) {
		t.Errorf("it is now %s", now)
	}
}
