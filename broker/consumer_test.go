package broker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// consume opens a Consumer that a test uses in one goroutine.
func consume(t *testing.T, b *broker.Broker, o broker.MailboxOptions) *broker.Consumer {
	t.Helper()
	c, err := b.Consume(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// next waits for n deliveries, and returns them with their payloads.
func next(t *testing.T, c *broker.Consumer, n int) (all []store.Delivery, payloads string) {
	t.Helper()
	for all = c.Next(make([]store.Delivery, 0, n)); len(all) < n; all = c.Next(all) {
		<-c.Ready()
	}
	for _, d := range all {
		payloads += string(d.Message.Payload) + " "
	}
	return all, strings.TrimSpace(payloads)
}

// commit waits until a Unit is durable.
func commit(t *testing.T, c *broker.Consumer, u broker.Unit) {
	t.Helper()
	done := make(chan error, 1)
	if err := c.Commit(u, func(err error) { done <- err }); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func toGet(qos byte, all ...string) (list []store.Subscription) {
	for _, f := range all {
		list = append(list, store.Subscription{Filter: f, Options: qos})
	}
	return list
}

func TestAConsumerGetsWhatItHasNotSettled(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	o := broker.MailboxOptions{ID: "$flow/a", Stored: true, Filters: toGet(2, "in/#")}
	c := consume(t, b, o)
	if _, err := b.Consume(t.Context(), o); !errors.Is(err, broker.ErrMailboxInUse) {
		t.Errorf("a second Consumer: %v", err)
	}
	s := join(t, l)
	for i, payload := range []string{"a", "b", "c", "d"} {
		s.publish("in/x", payload, byte(i%3)) // a and d are at QoS 0
	}
	s.expect("in/x a", "in/x b", "in/x c", "in/x d")
	ds, got := next(t, c, 4)
	if got != "b c a d" { // the stored ones first
		t.Errorf("got %s", got)
	}
	commit(t, c, broker.Unit{
		Settle: ds[:1], Publish: []*store.Message{{Topic: "out", Payload: []byte("B"), QoS: 1}},
	})
	s.expect("out B")
	if n := c.Waiting(); n != 1 {
		t.Errorf("%d wait; want 1", n)
	}
	c.Close(false)
	s.publish("in/x", "e", 1) // for the next one
	c = consume(t, b, o)
	ds, got = next(t, c, 2)
	if got != "c e" {
		t.Errorf("after a break: %s", got)
	}
	commit(t, c, broker.Unit{
		Settle: ds, Put: []store.Value{{Table: "totals", Key: "x", Data: []byte("5")}},
	})
	data, found, err := b.Store().Get("totals", "x")
	if string(data) != "5" || !found || err != nil {
		t.Errorf("the value is %q, %v, %v", data, found, err)
	}
	commit(t, c, broker.Unit{Delete: []store.Value{{Table: "totals", Key: "x"}}})
	if _, found, err := b.Store().Get("totals", "x"); found || err != nil {
		t.Errorf("after Delete: %v, %v", found, err)
	}
	bad := broker.Unit{
		Put: []store.Value{{Table: "totals"}}, Publish: []*store.Message{{Topic: "never"}},
	}
	if err := c.Commit(bad, nil); !errors.Is(err, store.ErrNoKey) {
		t.Errorf("a value without a key: %v", err)
	}
	c.Close(true)
	c = consume(t, b, o)
	if ds := c.Next(make([]store.Delivery, 0, 1)); len(ds) > 0 || c.Waiting() != 0 {
		t.Errorf("a new mailbox has %v", ds)
	}
	c.Close(true)
}

func TestASecondCloseDoesNotTouchTheNextConsumer(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	o := broker.MailboxOptions{ID: "a", Stored: true, Filters: toGet(1, "in")}
	old := consume(t, b, o)
	old.Close(false)
	c := consume(t, b, o)
	old.Close(false)
	old.Close(true)
	if _, err := b.Consume(t.Context(), o); !errors.Is(err, broker.ErrMailboxInUse) {
		t.Errorf("a second Consumer: %v", err)
	}
	inject(t, b, &store.Message{Topic: "in", QoS: 1, Payload: []byte("x")})
	if _, got := next(t, c, 1); got != "x" {
		t.Errorf("got %s", got)
	}
	c.Close(true)
}

func TestAConsumerInMemoryIsBounded(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	c := consume(t, b, broker.MailboxOptions{ID: "tap", Filters: toGet(0, "#"), MaxMessages: 2})
	s := join(t, l)
	for _, payload := range []string{"a", "b", "c"} {
		s.publish("x", payload, 1)
	}
	if _, got := next(t, c, 2); got != "a b" {
		t.Errorf("got %s", got)
	}
	if n := b.Stats().Dropped[broker.DropQueueFull]; n != 1 {
		t.Errorf("%d were dropped; want 1", n)
	}
	c.Close(false)
	if n := b.Stats().Sessions; n != 1 {
		t.Errorf("%d sessions; want that of the client", n)
	}
}

func TestAFullMailboxRefusesTheMessage(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	c := consume(t, b, broker.MailboxOptions{
		ID: "a", Stored: true, Filters: toGet(1, "in"), MaxMessages: 2, Refuse: true,
		Match: func(m *store.Message, _ *broker.Memo) bool {
			return string(m.Payload) != "no" && m.Topic == "in"
		},
	})
	s, _ := connect(t, l, clean("s"))
	publish := func(payload string, want mqtt.ReasonCode) {
		t.Helper()
		if code := s.publish("in", payload); code != want {
			t.Errorf("%s: %v; want %v", payload, code, want)
		}
	}
	publish("no", mqtt.Success)
	publish("a", mqtt.Success)
	publish("b", mqtt.Success)
	publish("c", mqtt.QuotaExceeded)
	publish("no", mqtt.Success) // it would not go to the mailbox
	message := &store.Message{Topic: "in", Payload: []byte("c"), QoS: 1}
	if err := b.Publish(message); !errors.Is(err, mqtt.QuotaExceeded) {
		t.Errorf("the program publishes: %v", err)
	}
	ds, got := next(t, c, 2)
	if got != "a b" {
		t.Errorf("got %s", got)
	}
	unit := broker.Unit{Settle: ds[:1], Publish: []*store.Message{message}}
	if err := c.Commit(unit, nil); !errors.Is(err, mqtt.QuotaExceeded) {
		t.Errorf("a unit: %v", err)
	}
	commit(t, c, broker.Unit{Settle: ds[:1]})
	publish("d", mqtt.Success)
	if _, got := next(t, c, 1); got != "d" {
		t.Errorf("got %s", got)
	}
	c.Close(true)
}

func TestClientsCannotUseTheIDsOfTheProgram(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	c := consume(t, b, broker.MailboxOptions{ID: "local.bridge", Filters: toGet(0, "x")})
	for _, id := range []string{"$flow/x", "$bridge/", "local.bridge"} {
		if _, ack := connect(t, l, clean(id)); ack.Reason != mqtt.ClientIdentifierNotValid {
			t.Errorf("%s: %v", id, ack.Reason)
		}
	}
	c.Close(false)
	if _, ack := connect(t, l, clean("local.bridge")); ack.Reason != mqtt.Success {
		t.Errorf("after the end: %v", ack.Reason)
	}
	for _, o := range []broker.MailboxOptions{
		{}, {ID: "a\x00"}, {ID: "a", Filters: toGet(0, "a/#/b")},
	} {
		if _, err := b.Consume(t.Context(), o); err == nil {
			t.Errorf("%+v was accepted", o)
		}
	}
}

// TestAFullConsumerRefusesMessages has the same limit for the next Consumer with the same ID, and
// for a shared subscription without another member.
func TestAFullConsumerRefusesMessages(t *testing.T) {
	t.Parallel()
	for _, filter := range []string{"in", "$share/g/in"} {
		b, l := serve(t, broker.Options{})
		o := broker.MailboxOptions{
			ID: "a", Stored: true, Filters: toGet(1, filter), MaxMessages: 2, Refuse: true,
		}
		c := consume(t, b, o)
		s, _ := connect(t, l, clean("s"))
		for i, want := range []mqtt.ReasonCode{0, 0, mqtt.QuotaExceeded} {
			if code := s.publish("in", "x"); code != want {
				t.Errorf("%s: message %d: %v; want %v", filter, i, code, want)
			}
		}
		c.Close(false)
		c = consume(t, b, o)
		if code := s.publish("in", "x"); code != mqtt.QuotaExceeded {
			t.Errorf("%s: the next Consumer: %v", filter, code)
		}
		if n := c.Waiting(); n != 2 {
			t.Errorf("%s: %d wait", filter, n)
		}
		c.Close(true)
		if code := s.publish("in", "x"); code != mqtt.NoMatchingSubscribers {
			t.Errorf("%s: without a Consumer: %v", filter, code)
		}
	}
}

// Before v5 a refused message gets no acknowledgement, and only a new connection repeats it.
func TestARefusedOldClientIsDisconnectedWhenThereIsRoom(t *testing.T) {
	t.Parallel()
	message := func(id uint16, payload string) *mqtt.Publish {
		return &mqtt.Publish{QoS: 1, PacketID: id, Topic: []byte("in"), Payload: []byte(payload)}
	}
	for _, then := range []mqtt.Packet{message(3, "overtakes"), &mqtt.Pingreq{}} {
		b, l := serve(t, broker.Options{})
		c := consume(t, b, broker.MailboxOptions{
			ID: "a", Stored: true, Filters: toGet(1, "in"), MaxMessages: 1, Refuse: true,
		})
		old := mqtt.Connect{Version: mqtt.V311, ClientID: "old"}
		s, _ := connect(t, l, old)
		_ = s.publish("in", "first") // 3.1.1 has no reason code
		s.send(message(2, "refused"))
		s.quiet()
		ds, _ := next(t, c, 1)
		commit(t, c, broker.Unit{Settle: ds})
		s.send(then)
		if s.read() != nil {
			t.Errorf("the connection goes on after %v", then)
		}
		s, _ = connect(t, l, old)
		_ = s.publish("in", "refused")
		if _, got := next(t, c, 1); got != "refused" {
			t.Errorf("got %s", got)
		}
	}
}
