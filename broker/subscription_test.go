package broker_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

func TestAFunctionGetsMessagesUntilItUnsubscribes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, err := broker.New(broker.Options{})
		if err != nil {
			t.Fatal(err)
		}
		publish := func(m store.Message) {
			if err := b.Publish(&m); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		publish(store.Message{Topic: "a/retained", Payload: []byte("x"), Retain: true})
		var got []string
		unsubscribe, err := b.Subscribe("a/#", func(m *store.Message) {
			got = append(got, m.Topic)
			if m.Topic == "a/panic" {
				panic("of the program")
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		for qos, name := range []string{"a/panic", "b", "a/2"} {
			publish(store.Message{Topic: name, QoS: byte(qos)})
		}
		unsubscribe()
		publish(store.Message{Topic: "a/late"})
		if want := []string{"a/retained", "a/panic", "a/2"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		for s := range b.Sessions() {
			t.Errorf("the session %s is left", s.ID())
		}
		ignore := func(*store.Message) {}
		if _, err := b.Subscribe("a/#/b", ignore); err == nil {
			t.Error("an invalid filter is accepted")
		}
		if _, err := b.Subscribe("#", ignore); err != nil { // Shutdown must end it.
			t.Error(err)
		}
		if err := b.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if _, err := b.Subscribe("#", ignore); !errors.Is(err, broker.ErrClosed) {
			t.Errorf("after Shutdown: %v", err)
		}
	})
}
