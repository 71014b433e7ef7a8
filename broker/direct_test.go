package broker_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

type directResult struct {
	broker.Receipt
	err error
}

// sendDirect sends d to the client "dev", and returns when the call waits or has ended.
func sendDirect(t *testing.T, b *broker.Broker, d broker.Direct) <-chan directResult {
	t.Helper()
	s, ok := b.Session("dev", "")
	if !ok {
		t.Fatal("there is no session")
	}
	d.Timeout = 5 * time.Second
	done := make(chan directResult, 1)
	go func() {
		receipt, err := s.SendDirect(t.Context(), d)
		done <- directResult{receipt, err}
	}()
	synctest.Wait()
	return done
}

// forEachSession runs a test in virtual time, for a session in memory and for a stored one.
func forEachSession(t *testing.T, test func(*testing.T, mqtt.Connect)) {
	for name, p := range map[string]mqtt.Connect{"clean": clean("dev"), "stored": stored("dev")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, p) })
		})
	}
}

func TestADirectMessageReachesOnlyItsClientAtEachQoS(t *testing.T) {
	forEachSession(t, func(t *testing.T, p mqtt.Connect) {
		b, l := serve(t, broker.Options{})
		dev, _ := connect(t, l, p)
		other, _ := connect(t, l, clean("other"))
		other.subscribe("#")
		for qos := range byte(3) {
			done := sendDirect(t, b, broker.Direct{Topic: "cmd", Payload: []byte("on"), QoS: qos})
			m := dev.message()
			if string(m.Topic) != "cmd" || string(m.Payload) != "on" || m.QoS != qos {
				t.Errorf("got %+v", m)
			}
			if qos > 0 && len(done) > 0 {
				t.Error("the caller has not waited")
			}
			switch qos {
			case 1:
				dev.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
			case 2:
				dev.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: m.PacketID})
				dev.read()
				dev.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: m.PacketID})
			}
			if r := <-done; r.err != nil || !r.Sent || r.Acknowledged != (qos > 0) {
				t.Errorf("QoS %d: %+v", qos, r)
			}
		}
		other.quiet()
	})
}

func TestOnlyTheClientsOwnCorrelatedMessageIsItsAnswer(t *testing.T) {
	forEachSession(t, func(t *testing.T, p mqtt.Connect) {
		b, l := serve(t, broker.Options{})
		dev, _ := connect(t, l, p)
		other, _ := connect(t, l, clean("other"))
		with := func(correlation string) (p mqtt.Properties) {
			p.SetCorrelationData([]byte(correlation))
			return p
		}
		own := with("own")
		done := sendDirect(t, b, broker.Direct{
			Topic: "get", QoS: 1, AnswerTopic: "state", Properties: own.AppendForwarded(nil),
		})
		dev.message()
		_ = other.publish("state", "of another client")  // It may have no subscribers.
		_ = dev.publish("elsewhere", "on another topic") // It may have no subscribers.
		for _, correlation := range []string{"foreign", "own"} {
			dev.send(&mqtt.Publish{
				Topic: []byte("state"), Payload: []byte(correlation), Properties: with(correlation),
			})
		}
		if r := <-done; r.err != nil || r.Answer == nil || string(r.Answer.Payload) != "own" {
			t.Errorf("got %+v", r)
		}
	})
}

func TestADirectMessageThatHasNotLeftExpiresAndHasNoAnswer(t *testing.T) {
	forEachSession(t, func(t *testing.T, p mqtt.Connect) {
		b, l := serve(t, broker.Options{})
		p.Properties.SetReceiveMaximum(1)
		dev, _ := connect(t, l, p)
		first := sendDirect(t, b, broker.Direct{Topic: "first", QoS: 1})
		inFlight := dev.message()
		second := sendDirect(t, b, broker.Direct{Topic: "second", QoS: 1, AnswerTopic: "state"})
		_ = dev.publish("state", "too early") // It may have no subscribers.
		if r := <-first; !errors.Is(r.err, broker.ErrUnconfirmed) || !r.Sent {
			t.Errorf("the first: %+v", r)
		}
		if r := <-second; !errors.Is(r.err, broker.ErrUnconfirmed) || r.Sent || r.Answer != nil {
			t.Errorf("the second: %+v", r)
		}
		<-time.After(time.Second)
		dev.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight.PacketID})
		synctest.Wait()
		dev.quiet()
		if n := b.Stats().Dropped[broker.DropExpired]; n != 1 {
			t.Errorf("%d drops are counted", n)
		}
	})
}

func TestADirectMessageInFlightIsSentAgainButNoneIsQueuedForAnAbsentClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		dev, _ := connect(t, l, stored("dev"))
		done := sendDirect(t, b, broker.Direct{Topic: "first", QoS: 1})
		dev.message()
		dev.send(&mqtt.Disconnect{})
		if r := <-done; !errors.Is(r.err, broker.ErrUnconfirmed) {
			t.Errorf("the first: %+v", r)
		}
		r := <-sendDirect(t, b, broker.Direct{Topic: "second", QoS: 1})
		if !errors.Is(r.err, broker.ErrNotConnected) {
			t.Errorf("the second: %+v", r)
		}
		<-time.After(time.Minute)
		dev, _ = connect(t, l, stored("dev"))
		if m := dev.message(); string(m.Topic) != "first" || !m.Dup {
			t.Errorf("got %+v", m)
		}
		dev.quiet()
	})
}

func TestADirectMessageIsDeniedByTheRulesOrByTheClient(t *testing.T) {
	forEachSession(t, func(t *testing.T, p mqtt.Connect) {
		b, l := serve(t, broker.Options{Authorizer: authorizer(func(a broker.Access) bool {
			return a.Action != broker.ActionReceive || string(a.Topic) != "secret"
		})})
		p.Properties.SetMaximumPacketSize(100)
		dev, _ := connect(t, l, p)
		r := <-sendDirect(t, b, broker.Direct{Topic: "secret", QoS: 1})
		if !errors.Is(r.err, broker.ErrDenied) || r.Sent {
			t.Errorf("by the rules: %+v", r)
		}
		r = <-sendDirect(t, b, broker.Direct{Topic: "large", Payload: make([]byte, 100), QoS: 1})
		if !errors.Is(r.err, mqtt.PacketTooLarge) {
			t.Errorf("too large: %+v", r)
		}
		done := sendDirect(t, b, broker.Direct{Topic: "open", QoS: 1})
		id := dev.message().PacketID
		dev.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: id, Reason: mqtt.PayloadFormatInvalid})
		r = <-done
		if !errors.Is(r.err, broker.ErrDenied) || !errors.Is(r.err, mqtt.PayloadFormatInvalid) {
			t.Errorf("by the client: %+v", r)
		}
	})
}

func TestTheCallersOfOneClientAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		dev, _ := connect(t, l, clean("dev"))
		d := broker.Direct{Topic: "get", AnswerTopic: "state"}
		var waiting []<-chan directResult
		for range 64 {
			waiting = append(waiting, sendDirect(t, b, d))
			dev.message()
		}
		if r := <-sendDirect(t, b, d); !errors.Is(r.err, mqtt.QuotaExceeded) {
			t.Errorf("one more: %+v", r)
		}
		_ = dev.publish("state", "for the oldest") // It may have no subscribers.
		for i, done := range waiting {
			if r := <-done; (r.Answer != nil) != (i == 0) {
				t.Errorf("caller %d: %+v", i, r)
			}
		}
	})
}

func TestADirectMessageThatHasNotLeftEndsWithItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		p := stored("dev")
		p.Properties.SetReceiveMaximum(1)
		dev, _ := connect(t, l, p)
		sendDirect(t, b, broker.Direct{Topic: "first", QoS: 1})
		dev.message()
		second := sendDirect(t, b, broker.Direct{Topic: "second", QoS: 1})
		dev.send(&mqtt.Disconnect{})
		if r := <-second; !errors.Is(r.err, broker.ErrUnconfirmed) || r.Sent {
			t.Errorf("the second: %+v", r)
		}
		dev, _ = connect(t, l, stored("dev"))
		if m := dev.message(); string(m.Topic) != "first" || !m.Dup {
			t.Errorf("got %+v", m)
		}
		dev.quiet()
		if n := b.Stats().Dropped[broker.DropExpired]; n != 1 {
			t.Errorf("%d drops are counted", n)
		}
	})
}

func TestADirectMessageThatHasEndedTakesNoPlaceInTheQueue(t *testing.T) {
	forEachSession(t, func(t *testing.T, p mqtt.Connect) {
		b, l := serve(t, broker.Options{Limits: broker.Limits{MaxQueuedMessages: 2}})
		p.Properties.SetReceiveMaximum(1)
		dev, _ := connect(t, l, p)
		first := sendDirect(t, b, broker.Direct{Topic: "first", QoS: 1})
		inFlight := dev.message()
		<-first
		for i := range 5 {
			r := <-sendDirect(t, b, broker.Direct{Topic: "ended", QoS: 1})
			if !errors.Is(r.err, broker.ErrUnconfirmed) {
				t.Fatalf("caller %d: %+v", i, r)
			}
		}
		last := sendDirect(t, b, broker.Direct{Topic: "last", QoS: 1})
		dev.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight.PacketID})
		m := dev.message()
		dev.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
		if r := <-last; string(m.Topic) != "last" || r.err != nil {
			t.Errorf("the client got %s, and the caller %+v", m.Topic, r)
		}
		if n := b.Stats().Dropped[broker.DropExpired]; n != 5 {
			t.Errorf("%d drops are counted, want 5", n)
		}
	})
}
