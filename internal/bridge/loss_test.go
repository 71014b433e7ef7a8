package bridge_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// startUnconnected starts a bridge whose remote broker is away.
func (s *site) startUnconnected(b config.Bridge) {
	s.t.Helper()
	b.Addresses = []config.BridgeAddress{gate(s, nil, func(int, bool) bool { return false })}
	s.reload(b)
	if err := s.bridges.Start(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) awaitStatus(so func(bridge.Status) bool) (status bridge.Status) {
	s.t.Helper()
	testenv.Eventually(s.t, func() error {
		status = s.bridges.List()[0]
		if !so(status) {
			return fmt.Errorf("the status is %+v", status)
		}
		return nil
	})
	return status
}

func TestMessagesAtQoS0AreCountedOrStoredInAnOutage(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "t", Out: true})
	a.startUnconnected(x)
	a.publish("t", "dropped", 0)
	a.awaitStatus(func(s bridge.Status) bool { return s.Dropped["buffer full"] == 1 })

	x.StoreQoS0 = true
	c := begin(t)
	c.startUnconnected(x)
	c.publish("t", "stored", 0)
	c.awaitStatus(func(s bridge.Status) bool { return s.Queue == 1 })
	c.reload(x)
	b.expect("t stored")
}

func TestAMessageWithoutAPlaceIsACountedDrop(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "old", In: true, QoS: 1})
	x.ReloadNow = true
	a.configure(x)
	x.Topics = []config.BridgeTopic{{Pattern: "new", In: true, QoS: 1}}
	a.reload(x)
	b.publish("old", "", 1)
	testenv.Until(t, "the drop is counted", func() bool {
		return a.broker.Stats().Dropped[broker.DropRefused] == 1 && a.bridges.List()[0].Ignored == 1
	})
}

func TestALoweredQoSAppliesToWhatIsQueued(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	got := make(chan byte, 1)
	b.listen("t", 2, func(p *mqtt.Publish) { got <- p.QoS })
	a.startUnconnected(to(b, "x", 4, config.BridgeTopic{Pattern: "t", Out: true, QoS: 2}))
	a.publish("t", "", 2)
	a.reload(to(b, "x", 4, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1}))
	if qos := testenv.Receive(t, got); qos != 1 {
		t.Errorf("the message has come at QoS %d", qos)
	}
}

func TestAnOperatorDropsOnlyTheOldestMessage(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "+", Out: true, QoS: 1})
	a.startUnconnected(x)
	a.publish("bad", "1", 1)
	a.publish("good", "2", 1)
	oldest := a.awaitStatus(func(s bridge.Status) bool { return s.Oldest != nil }).Oldest
	drop := func() error { return a.bridges.DropOldest(t.Context(), "x", oldest.ID) }
	if err := drop(); err != nil || oldest.Topic != "bad" {
		t.Fatalf("%+v: %v", oldest, err)
	}
	if err := drop(); !errors.Is(err, bridge.ErrNotOldest) {
		t.Errorf("a repeated request: %v", err)
	}
	a.awaitStatus(func(s bridge.Status) bool { return s.Queue == 1 && s.Dropped["refused"] == 1 })
	a.reload(x)
	b.expect("good 2")
}

func TestABridgeFallsBackTo311AndTries50Again(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1})
	refusal := []byte{0x20, 2, 0, 1}
	afterTheFirst := func(n int, _ bool) bool { return n > 0 }
	x.Addresses = []config.BridgeAddress{gate(b, refusal, afterTheFirst)}
	a.configure(x)
	a.publish("t", "1", 1)
	b.expect("t 1")
	if s := a.bridges.List()[0]; !s.Fallback || !b.hasBit() {
		t.Errorf("the status is %+v", s)
	}
	b.drop("remote.x")
	a.awaitStatus(func(s bridge.Status) bool { return s.Connections == 2 && !s.Fallback })
}
