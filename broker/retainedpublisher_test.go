package broker_test

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

func TestEachRetainedMessageIsCheckedAgainstItsOwnPublisher(t *testing.T) {
	b, l := serve(t, broker.Options{
		Limits: broker.Limits{CheckRetainSource: true},
		Authorizer: authorizer(func(a broker.Access) bool {
			c := a.Client
			return !a.Source || c.ID == "id" && c.Username == "user" && c.Listener == "listener"
		}),
	})
	allowed := store.Message{ClientID: "id", Username: "user", Listener: "listener"}
	// The messages with odd numbers are denied. Each differs from its neighbours in one field.
	messages := []store.Message{
		allowed,
		{ClientID: "other", Username: "user", Listener: "listener"},
		allowed,
		{ClientID: "id", Username: "other", Listener: "listener"},
		allowed,
		{ClientID: "id", Username: "user", Listener: "other"},
		allowed,
	}
	for i, m := range messages {
		m.Topic, m.Payload, m.Retain = fmt.Sprint("t/", i), []byte("x"), true
		inject(t, b, &m)
	}
	c, _ := connect(t, l, clean("c"))
	c.subscribe("t/#")
	for i := 0; i < len(messages); i += 2 {
		if got := string(c.message().Topic); got != fmt.Sprint("t/", i) {
			t.Fatalf("got %s, want t/%d", got, i)
		}
	}
	c.quiet()
}
