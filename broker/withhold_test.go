package broker_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// delayLimit lets no delayed message wait while isFull is set.
type delayLimit struct {
	isFull   atomic.Bool
	admitted atomic.Int64
}

func (d *delayLimit) admit(broker.DelayRequest) error {
	if d.isFull.Load() {
		return &resources.NoRoomError{Err: mqtt.QuotaExceeded, Lasts: d.isFull.Load}
	}
	d.admitted.Add(1)
	return nil
}

func TestALinkKeepsADelayedMessageUntilThereIsRoom(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		synctest.Test(t, func(t *testing.T) {
			var limit delayLimit
			limit.isFull.Store(true)
			b, _ := serve(t, broker.Options{Delay: &broker.DelayOptions{Admit: limit.admit}})
			remote, there := serve(t, broker.Options{})
			link, err := b.OpenLink(t.Context(), broker.MailboxOptions{ID: "local", Stored: true})
			if err != nil {
				t.Fatal(err)
			}
			l := &linked{t: t, link: link, to: there, peer: broker.Peer{
				Connect:   mqtt.Connect{Version: v, ClientID: "remote", KeepAlive: 60},
				Subscribe: []mqtt.Subscription{{Filter: "$delayed/#", Options: 1}},
			}}
			l.peer.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
			l.connect()
			defer l.disconnect()
			inject(t, remote, &store.Message{Topic: "$delayed/5/a", Payload: []byte("x"), QoS: 1})
			for _, want := range []int64{0, 1} {
				time.Sleep(2 * time.Minute)
				admitted, inFlight := limit.admitted.Load(), remote.Stats().InFlight
				if admitted != want || inFlight != 1-want {
					t.Errorf("%v: %d admitted and %d in flight, want %d admitted", v, admitted,
						inFlight, want)
				}
				limit.isFull.Store(false)
			}
		})
	}
}

func TestAnOldClientKeepsADelayedMessageWhoseLogIsNotOpenYet(t *testing.T) {
	t.Parallel()
	_, l := serve(t, broker.Options{
		Delay:    &broker.DelayOptions{Admit: new(delayLimit).admit},
		Audience: func([]byte) string { return broker.DelayedLog },
	})
	c, _ := connect(t, l, mqtt.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
	c.send(&mqtt.Publish{QoS: 1, PacketID: 1, Topic: []byte("$delayed/5/a")}, &mqtt.Pingreq{})
	if got := c.read(); got != nil {
		t.Errorf("got %+v, want the end of the connection", got)
	}
}
