package broker_test

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// Above the floor, a message displaces older ones when room is short, also acknowledged ones.
func TestSpilledMessagesTakeNoRoomAboveTheFloor(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	c := consume(t, b, broker.MailboxOptions{
		ID: "$flow/a", Stored: true, Filters: toGet(1, "#"),
		MaxMessages: broker.None, Floor: store.Limit{Messages: 2},
	})
	s := join(t, l)
	s.publish("x", "a", 1)
	s.publish("x", "b", 0)
	s.publish("x", "c", 0)
	s.expect("x a", "x b", "x c")
	c.BeginSpilling()
	if !c.Spill(nil) {
		t.Fatal("nothing was stored")
	}
	if _, got := next(t, c, 2); got != "a b" {
		t.Errorf("got %s", got)
	}
	if n := b.Stats().Dropped[broker.DropQueueFull]; n != 1 {
		t.Errorf("%d were dropped; want 1", n)
	}
}
