package broker_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// noise returns payload number i, of up to 1 MiB.
func noise(i int) []byte {
	source := rand.NewChaCha8([32]byte{byte(i)})
	p := make([]byte, 1+rand.New(source).IntN(1<<(10+i%11)))
	_, _ = source.Read(p)
	return p
}

// Each kind of receiver takes its messages only after all have passed through the pool, whose
// buffers are poisoned under the race detector.
func TestWaitingPayloadsSurviveTheReuseOfBuffers(t *testing.T) {
	t.Parallel()
	const n = 66
	onSockets(t, plainOptions, func(t *testing.T, b *broker.Broker, dial func() *client) {
		join := func(p mqtt.Connect, filter string, qos mqtt.SubscribeOptions) *servertest.Client {
			c := servertest.NewClient(t, dial().nc, mqtt.V5)
			c.Connect(p)
			c.Subscribe(filter, qos)
			return c
		}
		expect := func(c *servertest.Client, who string, i int) {
			m := c.Message()
			if !bytes.Equal(m.Payload, noise(i)) {
				t.Fatalf("%s: message %d is damaged", who, i)
			}
			c.Acknowledge(m)
		}
		aliased := clean("aliased")
		aliased.Properties.SetTopicAliasMaximum(4)
		fast := join(clean("fast"), "#", 0)
		slow := map[string]*servertest.Client{
			"output": join(clean("output"), "#", 0), "aliased": join(aliased, "#", 0),
			"queue": join(clean("queue"), "0/#", 1), "store": join(stored("store"), "0/#", 1),
			"shared": join(clean("shared"), "$share/g/0/#", 1),
		}
		flow, err := b.Consume(t.Context(), broker.MailboxOptions{
			ID: "$flow/f", Filters: []store.Subscription{{Filter: "#", Options: 1}},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer flow.Close(true)
		pub := join(clean("pub"), "none", 0)
		for i := range n {
			_ = pub.PublishPacket(mqtt.Publish{
				QoS: 1, PacketID: 1, Retain: i == 10, Topic: fmt.Appendf(nil, "%d/%d", i%2, i),
				Payload: noise(i),
			})
			expect(fast, "fast", i)
		}
		for who, c := range slow {
			for i := range n {
				if i%2 == 0 || who == "output" || who == "aliased" {
					expect(c, who, i)
				}
			}
		}
		expect(join(clean("late"), "#", 0), "retained", 10)
		for i := range n {
			got := flow.Next(make([]store.Delivery, 0, 1))
			if len(got) != 1 || !bytes.Equal(got[0].Message.Payload, noise(i)) {
				t.Fatalf("flow: message %d is missing or damaged", i)
			}
		}
	})
}
