package broker_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// TestStatsTellPacketsApart has one client that sends a message to itself at QoS 2, and others
// whose connections end in several ways.
func TestStatsTellPacketsApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testStats)
}

func testStats(t *testing.T) {
	b, l := serve(t, broker.Options{
		Authenticator: passwords{"good": "yes"},
		Authorizer:    authorizer(func(a broker.Access) bool { return string(a.Topic) != "no" }),
	})
	c, _ := connect(t, l, as("c", "good", "yes"))
	c.subscribe("a")
	c.send(&mqtt.Publish{QoS: 2, PacketID: 1, Topic: []byte("a"), Payload: []byte("four")})
	m := c.message()
	c.read() // PUBREC
	if n := b.Stats().InFlight; n != 1 {
		t.Errorf("%d messages in flight; want 1", n)
	}
	c.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: 1})
	c.read() // PUBCOMP
	c.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: m.PacketID})
	c.read() // PUBREL
	c.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: m.PacketID})
	if code := c.publish("no", ""); code != mqtt.NotAuthorized {
		t.Errorf("publishing to no: %v", code)
	}
	put(t, c, "nobody", "")

	gone, _ := connect(t, l, as("gone", "good", "yes"))
	_ = gone.nc.Close()
	connect(t, l, as("refused", "good", "no"))
	c.send(&mqtt.Disconnect{})
	synctest.Wait()

	s := b.Stats()
	for _, n := range []struct {
		name      string
		got, want int64
	}{
		{"CONNECT", s.PacketsReceivedByType[mqtt.CONNECT], 3},
		{"PUBLISH received", s.PacketsReceivedByType[mqtt.PUBLISH], 3},
		{"PUBREL received", s.PacketsReceivedByType[mqtt.PUBREL], 1},
		{"CONNACK", s.PacketsSentByType[mqtt.CONNACK], 3},
		{"PUBREL sent", s.PacketsSentByType[mqtt.PUBREL], 1},
		{"received at QoS 1", s.ReceivedByQoS[1], 2},
		{"received at QoS 2", s.ReceivedByQoS[2], 1},
		{"sent at QoS 2", s.SentByQoS[2], 1},
		{"sent", s.Sent, 1},
		{"payloads sent", s.PublishBytesSent, 4},
		{"unrouted", s.Unrouted, 1},
		{"in flight", s.InFlight, 0},
		{"publish allowed", s.Allowed[broker.ActionPublish], 2},
		{"publish denied", s.Denied[broker.ActionPublish], 1},
		{"authenticated", s.Authenticated[broker.AuthenticationAccepted], 2},
		{"not authenticated", s.Authenticated[broker.AuthenticationRefused], 1},
		{"ended by DISCONNECT", s.EndedBy[broker.EndDisconnect], 1},
		{"ended without DISCONNECT", s.EndedBy[broker.EndClosed], 1},
		{"latencies of authentications", sum(s.Latencies[broker.AuthenticationLatency]), 3},
	} {
		if n.got != n.want {
			t.Errorf("%s: %d; want %d", n.name, n.got, n.want)
		}
	}
}

func TestAQuietBrokerMeasuresTheLatencyOfEachMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		sensor, _ := connect(t, l, clean("sensor"))
		hub, _ := connect(t, l, clean("hub"))
		hub.subscribe("a")
		const messages = 40
		for range messages {
			<-time.After(time.Second)
			put(t, sensor, "a", "21.5")
			hub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: hub.message().PacketID})
		}
		synctest.Wait()
		measured := b.Stats().Latencies
		deliveries, acks := sum(measured[broker.DeliveryLatency]), sum(measured[broker.AckLatency])
		if deliveries != messages || acks != messages {
			t.Errorf("%d deliveries and %d acknowledgements are measured; want %d of each",
				deliveries, acks, messages)
		}
	})
}

func TestTheLatencyOfAMessageFromAnotherNodeIsMeasured(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		hub, _ := connect(t, l, clean("hub"))
		hub.subscribe("a")
		arrive := func(topic string, flusher *broker.Flusher) {
			message := &store.Message{Topic: topic, Payload: []byte("21.5")}
			b.Deliver(&broker.Arrival{Message: message, Here: true, Flusher: flusher}, nil)
		}
		var flusher broker.Flusher
		arrive("unsubscribed", nil)
		arrive("a", nil)
		hub.message()
		arrive("a", &flusher)
		<-time.After(time.Second)
		flusher.Flush()
		hub.message()
		measured := b.Stats().Latencies[broker.DeliveryLatency]
		if sum(measured) != 2 || measured.Sum != time.Second {
			t.Errorf("%d deliveries of %v are measured; want 2 of 1s", sum(measured), measured.Sum)
		}
	})
}

// as returns a CONNECT with a user name and a password.
func as(id, name, password string) mqtt.Connect {
	p := clean(id)
	p.HasUsername, p.Username, p.HasPassword, p.Password = true, name, true, []byte(password)
	return p
}

func sum(h broker.Histogram) (n int64) {
	for _, bucket := range h.Buckets {
		n += bucket
	}
	return n
}

func TestListenerStatsTellVersionsApart(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	connect(t, l, clean("a"))
	connect(t, l, mqtt.Connect{Version: mqtt.V311, ClientID: "b", CleanStart: true})
	connect(t, l, mqtt.Connect{Version: mqtt.V311, ClientID: "c", CleanStart: true})
	if all := b.ListenerStats(); len(all) != 1 || all[0].Clients != [...]int64{0, 2, 1} {
		t.Errorf("got %+v", all)
	}
}

func TestEndsHaveNames(t *testing.T) {
	t.Parallel()
	by := map[string]int{}
	names := map[string]bool{}
	for e := range broker.EndCause(broker.EndCauses) {
		by[e.By()]++
		names[e.String()] = true
	}
	if len(by) != 3 || len(names) != broker.EndCauses {
		t.Errorf("the causes are %v, by %v", names, by)
	}
	if e := broker.EndCauseOf(mqtt.SessionTakenOver); e != broker.EndTakenOver {
		t.Errorf("got %v", e)
	}
	if e := broker.EndCauseOf(context.Canceled); e != broker.EndFailed {
		t.Errorf("got %v", e)
	}
}
