package bridge_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

func TestARetainedMessageThatComesAgainIsNoNewsForAFlow(t *testing.T) {
	t.Parallel()
	here, there := begin(t), begin(t)
	news := make(chan string, 100)
	flow, err := here.broker.Consume(t.Context(), broker.MailboxOptions{
		ID: "$flow/f/a", Filters: []store.Subscription{{Filter: "z/#", Options: 1}},
		Match: func(m *store.Message, _ *broker.Memo) bool {
			news <- m.Topic + " " + string(m.Payload)
			return false
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer flow.Close(true)
	retain := func(s *site, message string) {
		name, payload, _ := strings.Cut(message, " ")
		m := &store.Message{Topic: name, Payload: []byte(payload), QoS: 1, Retain: true}
		if err := s.broker.Publish(m); err != nil {
			t.Fatal(err)
		}
		s.expect(message)
	}
	retain(here, "z/1 same")
	retain(here, "z/2 old")
	retain(there, "z/1 same")
	retain(there, "z/2 new")
	here.configure(to(there, "x", 5, config.BridgeTopic{Pattern: "z/#", In: true, QoS: 1}))
	here.expect("z/1 same", "z/2 new")
	retain(there, "z/1 same")
	for _, want := range []string{"z/1 same", "z/2 old", "z/2 new", "z/1 same"} {
		if got := testenv.Receive(t, news); got != want {
			t.Fatalf("the flow gets %q, want %q", got, want)
		}
	}
}
