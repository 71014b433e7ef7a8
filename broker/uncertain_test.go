package broker_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// crashedStore does not know which deliveries have left, as after a crash.
type crashedStore struct{ store.Store }

func (s crashedStore) Next(ref store.Ref, after uint64, dst []store.Delivery) []store.Delivery {
	all := s.Store.Next(ref, after, dst)
	for i := range all {
		all[i].Uncertain = all[i].State == store.Queued
	}
	return all
}

// completeAll answers all that a client gets at QoS 2, and returns the packets with their ids.
func completeAll(c *client) (got []string) {
	for {
		synctest.Wait()
		c.send(&mqtt.Pingreq{})
		var answers []mqtt.Packet
		for p := c.read(); p.Type() != mqtt.PINGRESP; p = c.read() {
			switch p := p.(type) {
			case *mqtt.Publish:
				got = append(got, fmt.Sprint("PUBLISH ", p.PacketID, " dup=", p.Dup))
				answers = append(answers, &mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID})
			case *mqtt.Ack:
				got = append(got, fmt.Sprint(p.Kind, " ", p.PacketID))
				answers = append(answers, &mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
			}
		}
		if len(answers) == 0 {
			slices.Sort(got)
			return got
		}
		c.send(answers...)
	}
}

// TestAMessageThatMayHaveLeftFreesItsPacketIDAlthoughItHasExpired has a window of two. The third
// message at QoS 2 is not sent late, and the one at QoS 1 holds no packet id at the client.
func TestAMessageThatMayHaveLeftFreesItsPacketIDAlthoughItHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{
			Store: crashedStore{memory.New()}, Limits: broker.Limits{MaxInflight: 2},
		})
		c, _ := connect(t, l, stored("sub"))
		c.subscribe("t")
		c.send(new(mqtt.Disconnect))
		synctest.Wait()
		for _, qos := range []byte{2, 2, 2, 1} {
			inject(t, b, &store.Message{
				Topic: "t", QoS: qos, Expires: time.Now().Add(time.Second).UnixMilli(),
			})
		}
		time.Sleep(time.Minute)
		c, _ = connect(t, l, stored("sub"))
		want := []string{
			"PUBLISH 1 dup=true", "PUBLISH 2 dup=true", "PUBREL 1", "PUBREL 2", "PUBREL 3",
		}
		if got := completeAll(c); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if n := b.Stats().Dropped[broker.DropExpired]; n != 2 {
			t.Errorf("%d messages have expired, want 2", n)
		}
	})
}

func TestAMessageThatCannotBeSentAgainFreesItsPacketID(t *testing.T) {
	for _, cause := range []broker.DropCause{broker.DropUnauthorized, broker.DropTooLarge} {
		synctest.Test(t, func(t *testing.T) {
			var isDenied atomic.Bool
			b, l := serve(t, broker.Options{Authorizer: authorizer(func(a broker.Access) bool {
				return a.Action != broker.ActionReceive || !isDenied.Load()
			})})
			p := stored("sub")
			c, _ := connect(t, l, p)
			c.subscribe("t")
			inject(t, b, &store.Message{Topic: "t", QoS: 2, Payload: make([]byte, 200)})
			c.message()
			isDenied.Store(cause == broker.DropUnauthorized)
			if cause == broker.DropTooLarge {
				p.Properties.SetMaximumPacketSize(100)
			}
			for _, want := range [][]string{{"PUBREL 1"}, nil} {
				c, _ = connect(t, l, p)
				if got := completeAll(c); !slices.Equal(got, want) {
					t.Errorf("%v: got %q, want %q", cause, got, want)
				}
			}
			if n := b.Stats().Dropped[cause]; n != 1 {
				t.Errorf("%d drops for %v", n, cause)
			}
		})
	}
}
