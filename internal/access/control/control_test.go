package control_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/control"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// bench is a broker with endpoints. It runs in virtual time.
type bench struct {
	t         *testing.T
	endpoints *control.Endpoints
	listener  *memnet.Listener
}

func withEndpoints(t *testing.T, test func(t *testing.T, b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		engine := broker.Make()
		e := control.New(engine)
		if err := engine.Start(broker.Options{Interceptors: []broker.Interceptor{e}}); err != nil {
			t.Fatal(err)
		}
		l := memnet.Listen()
		brokertest.Serve(t, engine, l)
		test(t, &bench{t, e, l})
	})
}

// peer is a connected client.
type peer struct {
	*servertest.Client
	t *testing.T
}

func (b *bench) dial() *servertest.Client {
	b.t.Helper()
	conn, err := b.listener.Dial()
	if err != nil {
		b.t.Fatal(err)
	}
	return servertest.NewClient(b.t, conn, mqtt.V5)
}

func (b *bench) connect(id string, filters ...string) *peer {
	b.t.Helper()
	p := &peer{b.dial(), b.t}
	if ack := p.Connect(mqtt.Connect{ClientID: id, CleanStart: true}); ack.Reason != mqtt.Success {
		b.t.Fatalf("%s is refused: %v", id, ack.Reason)
	}
	for _, f := range filters {
		p.Subscribe(f, 0)
	}
	return p
}

func (p *peer) publish(topic, payload string, qos byte) {
	p.t.Helper()
	m := mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: qos, Retain: true}
	if reason := p.PublishPacket(m); reason != mqtt.Success {
		p.t.Errorf("%s: acknowledged with %v", topic, reason)
	}
	synctest.Wait()
}

// got expects the messages that have arrived, as "TOPIC PAYLOAD", and no others.
func (p *peer) got(want ...string) {
	p.t.Helper()
	var seen []string
	for _, m := range p.Ping() {
		seen = append(seen, describe(m))
	}
	if !slices.Equal(seen, want) {
		p.t.Errorf("got %q, want %q", seen, want)
	}
}

func describe(m *mqtt.Publish) string { return string(m.Topic) + " " + string(m.Payload) }

const endpoint = "$CONTROL/echo/v1"

func echo(c *broker.Client, payload []byte) []byte {
	if len(payload) == 0 {
		return nil
	}
	return []byte(c.ID + " said " + string(payload))
}

func TestOnlyTheRequestingClientGetsTheResponse(t *testing.T) {
	withEndpoints(t, func(t *testing.T, b *bench) {
		b.endpoints.Handle(endpoint, echo)
		asks, listens := b.connect("asks", "$CONTROL/#"), b.connect("listens", "$CONTROL/#", "#")
		deaf := b.connect("deaf")
		for qos := range byte(3) {
			asks.publish(endpoint, "hi", qos)
			asks.got(endpoint + "/response asks said hi")
		}
		asks.publish(endpoint, "", 1)
		asks.got()
		deaf.publish(endpoint, "hi", 1)
		deaf.got()
		listens.got()
	})
}

func TestUnknownEndpointAnswersNotAvailable(t *testing.T) {
	withEndpoints(t, func(t *testing.T, b *bench) {
		b.endpoints.Handle(endpoint, echo)
		b.endpoints.Handle(endpoint, nil)
		c := b.connect("c", "$CONTROL/#")
		for _, topic := range []string{endpoint, "$CONTROL/x"} {
			c.publish(topic, "hi", 1)
			c.got(topic + `/response {"error":"endpoint not available"}`)
		}
	})
}

func TestClientsCannotPublishResponses(t *testing.T) {
	withEndpoints(t, func(t *testing.T, b *bench) {
		reads, writes := b.connect("reads", "$CONTROL/#"), b.connect("writes")
		writes.publish(endpoint+"/response", "forged", 1)
		reads.got()
		bare := b.connect("bare", "$CONTROL")
		writes.publish("$CONTROL", "forged", 1)
		reads.got()
		bare.got()
		b.connect("late bare", "$CONTROL").got()
		b.connect("late", "$CONTROL/#").got() // nothing was retained
		ack, err := b.dial().TryConnect(mqtt.Connect{
			ClientID: "will", CleanStart: true,
			Will: &mqtt.Will{Topic: endpoint + "/response", Payload: []byte("forged")},
		})
		if err == nil && ack.Reason == mqtt.Success {
			t.Error("a will below $CONTROL was accepted")
		}
	})
}

func TestEachSubscriptionGetsTheResponse(t *testing.T) {
	withEndpoints(t, func(t *testing.T, b *bench) {
		b.endpoints.Handle(endpoint, echo)
		c := b.connect("c", "$CONTROL/#", endpoint+"/+")
		// An MQTT 5.0 client gets one copy for each subscription [MQTT-3.3.4-2]
		c.publish(endpoint, "hi", 1)
		c.got(endpoint+"/response c said hi", endpoint+"/response c said hi")
	})
}

func TestClientIsDisconnectedAfterTheResponse(t *testing.T) {
	withEndpoints(t, func(t *testing.T, b *bench) {
		var other *peer
		b.endpoints.HandleThen(endpoint,
			func(c *broker.Client, payload []byte) ([]byte, func() error) {
				return echo(c, payload), func() error {
					if string(payload) == "stay" {
						return nil
					}
					return fmt.Errorf("enough of it: %w", mqtt.AdministrativeAction)
				}
			})
		c := b.connect("c", "$CONTROL/#")
		other = b.connect("other", "$CONTROL/#")
		c.publish(endpoint, "stay", 1)
		c.got(endpoint + "/response c said stay")
		c.publish(endpoint, "go", 1) // the message is still acknowledged
		if got := describe(c.Message()); got != endpoint+"/response c said go" {
			t.Errorf("got %q", got)
		}
		d := servertest.Expect[*mqtt.Disconnect](c.Client)
		if d.Reason != mqtt.AdministrativeAction {
			t.Errorf("ended with %v", d.Reason)
		}
		other.publish(endpoint, "stay", 1)
		other.got(endpoint + "/response other said stay")
	})
}
