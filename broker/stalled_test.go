package broker_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// stalledStore can write nothing while it is full. It counts the commits that it gets then.
type stalledStore struct {
	fullStore
	waiting atomic.Int64
}

func (s *stalledStore) StopWaiting() {}

func (s *stalledStore) Stalled() error {
	if s.Full() {
		return errors.New("no space")
	}
	return nil
}

func (s *stalledStore) Commit(tx *store.Tx) {
	if s.Full() {
		s.waiting.Add(1)
	}
	s.Store.Commit(tx)
}

func TestConnectedClientsGetAMessageAtQoS0ThatCannotBeStored(t *testing.T) {
	for name, o := range map[string]broker.Limits{
		"retained": {}, "queued": {QueueQoS0: true}, "upgraded": {UpgradeOutgoingQoS: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := &fullStore{Store: memory.New()}
			b, l := serve(t, broker.Options{Store: s, Limits: o})
			away, _ := connect(t, l, stored("away"))
			away.subscribe("t")
			away.send(&mqtt.Disconnect{})
			away.read()
			testenv.Until(t, "the client has left", func() bool {
				session, _ := b.Session("away", "")
				return session.Client() == nil
			})
			sub, _ := connect(t, l, stored("sub"))
			sub.subscribe("t")
			pub, _ := connect(t, l, clean("pub"))
			s.full.Store(true)
			pub.send(&mqtt.Publish{
				Topic: []byte("t"), Payload: []byte("x"), Retain: name == "retained",
			}, &mqtt.Pingreq{})
			if m := sub.message(); string(m.Payload) != "x" || m.QoS != 0 {
				t.Errorf("got %+v", m)
			}
			pub.read()
			if n := b.Stats(); n.Dropped[broker.DropStoreFull] != 1 || n.Retained != 0 {
				t.Errorf("%d drops, %d retained", n.Dropped[broker.DropStoreFull], n.Retained)
			}
		})
	}
}

func TestNothingWaitsForAStalledStore(t *testing.T) {
	s := &stalledStore{fullStore: fullStore{Store: memory.New()}}
	b, l := serve(t, broker.Options{Store: s})
	kept, _ := connect(t, l, stored("kept"))
	kept.send(&mqtt.Publish{
		QoS: 1, PacketID: 1, Topic: []byte("r"), Payload: []byte("x"), Retain: true,
	})
	kept.read()
	s.full.Store(true)
	for _, p := range []mqtt.Connect{stored("kept"), clean("kept"), stored("new")} {
		if _, ack := connect(t, l, p); ack.Reason != mqtt.QuotaExceeded {
			t.Errorf("%s, clean start %v: %v", p.ClientID, p.CleanStart, ack.Reason)
		}
	}
	kept.send(&mqtt.Publish{Topic: []byte("r"), Retain: true})
	for _, p := range []*mqtt.Publish{
		{QoS: 1, PacketID: 2, Topic: []byte("r"), Retain: true},
		{QoS: 2, PacketID: 3, Topic: []byte("nobody")},
	} {
		kept.send(p)
		if a, ok := kept.read().(*mqtt.Ack); !ok || a.Reason != mqtt.QuotaExceeded {
			t.Errorf("%+v was answered with %+v", p, a)
		}
	}
	live, _ := connect(t, l, clean("live"))
	live.subscribe("live")
	if code := kept.publish("live", "y"); code != mqtt.Success || live.message() == nil {
		t.Errorf("a message that needs no store: %v", code)
	}
	if n := s.waiting.Load(); n != 0 {
		t.Errorf("%d commits would wait", n)
	}

	// Nobody can refuse a will or a message of the program, so some of them wait.
	m := &store.Message{Topic: "r", Payload: []byte(strings.Repeat("x", 1_000_000)), Retain: true}
	before := b.Stats().Dropped[broker.DropStoreFull]
	for range 10 {
		inject(t, b, m)
	}
	if n, lost := s.waiting.Load(), b.Stats().Dropped[broker.DropStoreFull]-before; n != 4 ||
		lost != 6 {
		t.Errorf("%d commits would wait, and %d messages are dropped; want 4 and 6", n, lost)
	}
}

// handingStore hands its transactions to the test while it is holding.
type handingStore struct {
	fullStore
	isHolding atomic.Bool
	held      chan *store.Tx
}

func (s *handingStore) Commit(tx *store.Tx) {
	if s.isHolding.Load() {
		s.held <- tx
		return
	}
	s.Store.Commit(tx)
}

func TestPublishAndWaitReturnsWhatTheStoreSays(t *testing.T) {
	s := &handingStore{fullStore: fullStore{Store: memory.New()}, held: make(chan *store.Tx)}
	b, _ := serve(t, broker.Options{Store: s})
	m := &store.Message{Topic: "t", Payload: []byte("x"), QoS: 1, Retain: true}
	s.full.Store(true)
	if err := b.PublishAndWait(t.Context(), m); !errors.Is(err, mqtt.ServerUnavailable) {
		t.Errorf("with a full store: %v", err)
	}
	s.full.Store(false)

	s.isHolding.Store(true)
	result := make(chan error, 1)
	go func() { result <- b.PublishAndWait(t.Context(), m) }()
	tx := <-s.held
	s.isHolding.Store(false)
	if !tx.Wait {
		t.Error("the store need not sync the message")
	}
	failure := errors.New("the disk has failed")
	tx.Done(failure)
	if err := <-result; !errors.Is(err, failure) {
		t.Errorf("with a failed commit: %v", err)
	}

	if err := b.PublishAndWait(t.Context(), m); err != nil || b.Stats().Retained != 1 {
		t.Errorf("%d retained, %v", b.Stats().Retained, err)
	}
}
