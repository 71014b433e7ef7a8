package broker_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
	"github.com/uniomq/unio/store/storetest"
)

// keep makes the payload "x" the retained message of each topic.
func keep(t *testing.T, b *broker.Broker, topics ...string) {
	t.Helper()
	for _, name := range topics {
		inject(t, b, &store.Message{Topic: name, Payload: []byte("x"), Retain: true})
	}
}

// topicsOf returns the topics of the retained messages that a filter matches, after a topic.
func topicsOf(b *broker.Broker, filter, after string) (all []string) {
	for m := range b.Retained().Match(filter, after) {
		all = append(all, m.Topic)
	}
	return all
}

func TestRetainedMessagesAreReadInPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		keep(t, b, "a", "a/b", "a-b", "b", "$SYS/x")
		inject(t, b, &store.Message{
			Topic: "a/gone", Payload: []byte("x"), Retain: true,
			Expires: time.Now().Add(time.Second).UnixMilli(),
		})
		for _, c := range []struct {
			filter, after string
			want          []string
		}{
			{"#", "", []string{"a", "a/b", "a/gone", "a-b", "b"}},
			{"#", "a/b", []string{"a/gone", "a-b", "b"}},
			{"#", "a/zzz", []string{"a-b", "b"}},
			{"a/#", "", []string{"a", "a/b", "a/gone"}},
			{"a/#", "a", []string{"a/b", "a/gone"}},
			{"+", "a", []string{"a-b", "b"}},
			{"b", "", []string{"b"}},
			{"b", "b", nil},
			{"$SYS/#", "", []string{"$SYS/x"}},
		} {
			if got := topicsOf(b, c.filter, c.after); !slices.Equal(got, c.want) {
				t.Errorf("%s after %q: %q, want %q", c.filter, c.after, got, c.want)
			}
		}
		m := b.Retained().Get("a/b")
		if m == nil || string(m.Payload) != "x" || !m.AcceptedAt().Equal(time.Now()) {
			t.Errorf("the message of a/b is %+v", m)
		}
		time.Sleep(time.Second)
		if got := topicsOf(b, "a/#", ""); !slices.Equal(got, []string{"a", "a/b"}) {
			t.Errorf("after the end of one of them: %q", got)
		}
		if b.Retained().Get("a/gone") != nil {
			t.Error("an expired message is returned")
		}
	})
}

func TestTheTreeOfRetainedMessagesOpensLevelByLevel(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	var names []string
	for i := range 200 {
		names = append(names, fmt.Sprintf("a/%03d/x", i))
	}
	keep(t, b, append(names, "a", "b/c")...)
	top := b.Retained().Branches("", "", 10)
	if len(top) != 2 || top[0].Topic != "a" || top[0].Below != 200 || top[0].Message == nil ||
		top[1].Topic != "b" || top[1].Below != 1 || top[1].Message != nil {
		t.Errorf("the first levels are %+v", top)
	}
	all := b.Retained().Branches("a/", "", 1000)
	if len(all) != 200 || all[199].Topic != "a/199" {
		t.Errorf("%d levels below a", len(all))
	}
	if rest := b.Retained().Branches("a/", "a/100/", 150); !slices.Equal(rest, all[101:]) {
		t.Errorf("after a/100 there are %d levels", len(rest))
	}
	if some := b.Retained().Branches("a/", "", 150); !slices.Equal(some, all[:150]) {
		t.Errorf("%d levels, want 150", len(some))
	}
}

func TestDeletingWaitsForTheStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := storetest.NewSlow(memory.New(), func() time.Duration { return time.Second })
		b, l := serve(t, broker.Options{Store: slow})
		keep(t, b, "a/1", "a/2", "a/3")
		synctest.Wait()
		c, _ := connect(t, l, clean("c"))
		c.subscribe("other")
		all := slices.Collect(b.Retained().Match("a/#", ""))
		keep(t, b, "a/2") // newer than the one in all
		begin := time.Now()
		if n, err := b.Retained().Delete(all); n != 2 || err != nil {
			t.Errorf("%d deleted, %v; want 2", n, err)
		}
		if time.Since(begin) < time.Second {
			t.Error("it did not wait")
		}
		if got := topicsOf(b, "a/#", ""); !slices.Equal(got, []string{"a/2"}) {
			t.Errorf("left: %q", got)
		}
		if n := b.Stats().RetainedBytes; n != 1 {
			t.Errorf("%d bytes are left", n)
		}
		if n, err := b.Retained().Restore(all); n != 2 || err != nil {
			t.Errorf("%d restored, %v; want 2", n, err)
		}
		if m := b.Retained().Get("a/2"); m == all[1] {
			t.Error("an old message has replaced a newer one")
		}
		if n, _ := b.Retained().Restore([]*store.Message{{Topic: "a/+"}, {Topic: "new"}}); n != 0 {
			t.Errorf("%d messages that cannot be retained were restored", n)
		}
		c.subscribe("a/#")
		for range 3 {
			if m := c.message(); !m.Retain {
				t.Errorf("got %v", m)
			}
		}
		if n, err := b.Retained().Delete(nil); n != 0 || err != nil {
			t.Error(n, err)
		}
	})
}

func TestNothingIsRestoredWithoutRoom(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	b.SetShort(true)
	_, err := b.Retained().Restore([]*store.Message{{Topic: "a", Payload: []byte("x")}})
	if !errors.Is(err, mqtt.QuotaExceeded) {
		t.Errorf("the error is %v", err)
	}
}

func TestTheSourceOfARetainedMessageIsFound(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	c, _ := connect(t, l, clean("c"))
	c.send(&mqtt.Publish{Topic: []byte("a"), Payload: []byte("x"), Retain: true})
	c.quiet()
	m := b.Retained().Get("a")
	if s, ok := b.Retained().Source(m); !ok || s.ID() != "c" {
		t.Error("the client is not found")
	}
	if err := find(t, b, "c").Remove(t.Context(), mqtt.AdministrativeAction); err != nil {
		t.Fatal(err)
	}
	if _, ok := b.Retained().Source(m); ok {
		t.Error("the client is found after the end of its session")
	}
	keep(t, b, "b")
	if _, ok := b.Retained().Source(b.Retained().Get("b")); ok {
		t.Error("a message of the program has a client")
	}
}
