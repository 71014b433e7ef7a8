package broker_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

func TestWillsWaitBeyondTheLimitOfAQueueAndTakeNoRoomFromOthers(t *testing.T) {
	t.Parallel()
	const limit, wills, others = 5, 40, 8
	for name, login := range map[string]mqtt.Connect{
		"stored": stored("slow"),
		"clean":  {Version: mqtt.V5, ClientID: "slow", CleanStart: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, l := serve(t, broker.Options{
				Limits: broker.Limits{MaxQueuedMessages: limit, MaxInflight: 1},
			})
			slow, _ := connect(t, l, login)
			slow.send(&mqtt.Subscribe{
				PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t", Options: 1}},
			})
			slow.read()
			waiting := func() int {
				session, _ := b.Session("slow", "")
				queue, _ := session.Queue()
				return queue.Messages
			}
			for n := range wills {
				device, _ := connect(t, l, mqtt.Connect{
					Version: mqtt.V5, ClientID: fmt.Sprint(n), CleanStart: true,
					Will: &mqtt.Will{Topic: "t", Payload: []byte("will"), QoS: 1},
				})
				device.send(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
			}
			testenv.Until(t, "all wills wait", func() bool { return waiting() == wills-1 })
			for range others {
				if err := b.Publish(&store.Message{Topic: "t", QoS: 1}); err != nil {
					t.Fatal(err)
				}
			}
			if dropped := b.Stats().Dropped[broker.DropQueueFull]; dropped != others-limit {
				t.Errorf("%d messages are dropped, want %d", dropped, others-limit)
			}
			for n := range wills + limit {
				p := slow.read().(*mqtt.Publish)
				if isWill := len(p.Payload) > 0; isWill != (n < wills) {
					t.Fatalf("message %d is %q", n, p.Payload)
				}
				slow.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
			}
		})
	}
}

// laggingStore leaves it to the test to commit the transactions that add to a queue.
type laggingStore struct {
	store.Store
	held chan *store.Tx
}

func (s *laggingStore) Commit(tx *store.Tx) {
	enqueues := func(c store.Command) bool { return c.Op == store.Enqueue }
	if slices.ContainsFunc(tx.Commands, enqueues) {
		s.held <- tx
		return
	}
	s.Store.Commit(tx)
}

func TestTheRoomForWillsIsBoundedWhileTheStoreLags(t *testing.T) {
	t.Parallel()
	const limit, wills, size = 5, 1200, 64_000
	s := &laggingStore{Store: memory.New(), held: make(chan *store.Tx, wills)}
	b, l := serve(t, broker.Options{
		Store: s, Limits: broker.Limits{MaxQueuedMessages: limit, MaxInflight: 1},
	})
	slow, _ := connect(t, l, stored("slow"))
	slow.send(&mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t", Options: 1}},
	})
	slow.read()
	for n := range wills {
		device, _ := connect(t, l, mqtt.Connect{
			Version: mqtt.V5, ClientID: fmt.Sprint(n), CleanStart: true,
			Will: &mqtt.Will{Topic: "t", Payload: make([]byte, size), QoS: 1},
		})
		device.send(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
	}
	testenv.Until(t, "all wills are staged", func() bool { return len(s.held) == wills })
	for range wills {
		s.Store.Commit(<-s.held)
	}
	const room = 64 << 20 / size
	if dropped := b.Stats().Dropped[broker.DropQueueFull]; dropped < wills-room-2*limit {
		t.Errorf("%d of %d wills are dropped, with room for %d", dropped, wills, room)
	}
}
