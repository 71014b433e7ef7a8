package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/bridge/deadletter"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// refusingHub returns an edge with a bridge that has not started, and a hub that refuses payloads
// of more than two bytes.
func refusingHub(t *testing.T, qos byte) (edge, hub *site, x config.Bridge) {
	t.Helper()
	edge, hub = begin(t), begin(t)
	_ = edge.client.Close() // Nobody reads what it gets.
	hub.broker.Reconfigure(broker.Options{Limits: broker.Limits{MaxMessageSize: 2}})
	return edge, hub, to(hub, "x", 5, config.BridgeTopic{Pattern: "s/#", Out: true, QoS: qos})
}

func (s *site) acceptAll() { s.broker.Reconfigure(broker.Options{}) }

// readings publishes the numbers from the first one to before the second one, with five digits.
func (s *site) readings(qos byte, from, to int) (all []string) {
	s.t.Helper()
	for n := from; n < to; n++ {
		m := &store.Message{Topic: "s/t", Payload: fmt.Appendf(nil, "%05d", n), QoS: qos}
		if err := s.broker.Publish(m); err != nil {
			s.t.Fatal(err)
		}
		all = append(all, "s/t "+string(m.Payload))
	}
	return all
}

func (s *site) awaitLetters(kept int, dropped int64) {
	s.t.Helper()
	s.awaitStatus(func(b bridge.Status) bool {
		return b.Queue == 0 && b.DeadLetters == kept && b.DroppedLetters == dropped
	})
}

func (s *site) takeLetters(id uint64, retry bool, want int) {
	s.t.Helper()
	if n, err := s.bridges.TakeLetters(s.t.Context(), "x", id, retry); n != want || err != nil {
		s.t.Fatalf("%d letters were taken, %v; want %d", n, err, want)
	}
}

func (s *site) letters(after uint64) []bridge.Letter {
	s.t.Helper()
	page, err := s.bridges.Letters("x", after)
	if err != nil {
		s.t.Fatal(err)
	}
	return page
}

func TestRefusedMessagesWaitForARetryAndHoldUpNoOthers(t *testing.T) {
	t.Parallel()
	for _, qos := range []byte{1, 2} {
		edge, hub, x := refusingHub(t, qos)
		edge.configure(x)
		all := edge.readings(qos, 0, 700)
		err := edge.broker.Publish(
			&store.Message{Topic: "s/other", Payload: []byte("ok"), QoS: qos})
		if err != nil {
			t.Fatal(err)
		}
		hub.expect("s/other ok")
		edge.awaitLetters(700, 0)
		edge.takeLetters(0, true, 700) // They are refused again.
		edge.awaitStatus(func(b bridge.Status) bool { return b.Rejected == 1400 })
		edge.awaitLetters(700, 0)

		edge.restart(x)
		edge.awaitLetters(700, 0)
		hub.acceptAll()
		edge.takeLetters(0, true, 700)
		hub.expect(all...)
		edge.awaitLetters(0, 0)
	}
}

func TestNewDeadLettersDisplaceTheOldest(t *testing.T) {
	t.Parallel()
	edge, hub, x := refusingHub(t, 1)
	x.MaxQueuedMessages = 0
	edge.configure(x)
	edge.readings(1, 0, part.MaxDeadLetters+5)
	edge.awaitLetters(part.MaxDeadLetters, 5)
	page := edge.letters(0)
	if len(page) != 20 || string(page[0].Payload) != "00005" ||
		!strings.Contains(page[0].Cause, "payload too large") {
		t.Fatalf("the first page is %+v", page)
	}
	if next := edge.letters(page[19].ID); string(next[0].Payload) != "00025" {
		t.Errorf("the second page begins with %+v", next[0])
	}
	hub.acceptAll()
	edge.takeLetters(page[3].ID, true, 1)
	hub.expect("s/t 00008")
	edge.takeLetters(page[3].ID, true, 0)
	edge.takeLetters(0, false, part.MaxDeadLetters-1)
	if n := deadletter.Count(edge.broker.Store(), x.LocalClientID); n != 0 {
		t.Errorf("the store still has %d letters", n)
	}
}

func TestOtherDeadLettersDoNotDisplaceARetainedValue(t *testing.T) {
	t.Parallel()
	edge, _, x := refusingHub(t, 1)
	x.MaxQueuedMessages = 0
	edge.configure(x)
	edge.retain("s/door closed")
	edge.awaitLetters(1, 0)
	for n := range part.MaxDeadLetters + 5 {
		edge.retain(fmt.Sprintf("s/busy %05d", n))
	}
	edge.awaitLetters(part.MaxDeadLetters, 6)
	if page := edge.letters(0); page[0].Topic != "s/door" || string(page[1].Payload) != "00006" {
		t.Errorf("the first letters are %+v", page[:2])
	}
}

func TestARetryOverwritesNoNewerRetainedValue(t *testing.T) {
	t.Parallel()
	edge, hub, x := refusingHub(t, 1)
	edge.retain("s/before first")
	edge.configure(x)
	edge.awaitLetters(1, 0)
	for _, m := range []string{
		"s/current old", "s/current new", "s/changed old", "s/changed ok", "s/cleared old",
		"s/cleared ",
	} {
		edge.retain(m)
	}
	hub.expect("s/changed ok", "s/cleared ")
	edge.awaitLetters(5, 0)
	hub.acceptAll()
	edge.takeLetters(0, true, 5)
	hub.expect("s/before first", "s/current old", "s/current new", "s/changed old", "s/cleared old")
	var retained []string
	for m := range hub.broker.Retained().Match("s/#", "") {
		retained = append(retained, m.Topic+" "+string(m.Payload))
	}
	slices.Sort(retained)
	if got := strings.Join(retained, ", "); got != "s/before first, s/changed ok, s/current new" {
		t.Errorf("the hub retains %s", got)
	}
}

func TestARetainedValueThatEachConnectSendsIsOneDeadLetter(t *testing.T) {
	t.Parallel()
	edge, _, x := refusingHub(t, 1)
	x.CleanSession = true
	edge.configure(x)
	edge.retain("s/t value")
	edge.awaitLetters(1, 0)
	edge.restart(x)
	edge.awaitStatus(func(b bridge.Status) bool { return b.Rejected == 1 })
	edge.readings(1, 0, 1)
	edge.awaitLetters(2, 0)
	if all := edge.letters(0); len(all) != 2 || string(all[1].Payload) != "00000" {
		t.Errorf("the letters are %+v", all)
	}
}

func TestARetryLeavesRoomForNewMessages(t *testing.T) {
	t.Parallel()
	edge, hub, x := refusingHub(t, 1)
	x.MaxQueuedMessages = 0
	edge.configure(x)
	all := edge.readings(1, 0, 30)
	edge.awaitLetters(30, 0)
	if err := edge.bridges.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	x.MaxQueuedMessages = 10
	edge.startUnconnected(x)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	n, err := edge.bridges.TakeLetters(ended, "x", 0, true)
	if n != 5 || !errors.Is(err, deadletter.ErrUnfinished) {
		t.Fatalf("%d letters were retried: %v", n, err)
	}
	hub.acceptAll()
	edge.reload(x)
	edge.takeLetters(0, true, 25)
	hub.expect(all...)
}

func TestDeadLettersAreDeletedWithTheirBridge(t *testing.T) {
	t.Parallel()
	edge, _, x := refusingHub(t, 1)
	edge.configure(x)
	edge.readings(1, 0, 3)
	edge.awaitLetters(3, 0)
	edge.reload()
	if n := deadletter.Count(edge.broker.Store(), x.LocalClientID); n != 0 {
		t.Errorf("the store still has %d letters", n)
	}
}

func TestABridgeWithACleanSessionCountsRefusedMessagesAsLost(t *testing.T) {
	t.Parallel()
	edge, _, x := refusingHub(t, 1)
	x.LocalCleanSession = true
	edge.configure(x)
	edge.readings(1, 0, 3)
	edge.awaitLetters(0, 3)
	if _, err := edge.bridges.Letters("x", 0); !errors.Is(err, bridge.ErrNoLetters) {
		t.Errorf("got %v", err)
	}
}
