package retained

import (
	"fmt"
	"slices"
	"testing"

	"github.com/uniomq/unio/store"
)

func message(name, payload string) *store.Message {
	return &store.Message{Topic: name, Payload: []byte(payload)}
}

func TestTheObserverSeesEachChangeAndNothingElse(t *testing.T) {
	t.Parallel()
	var seen []string
	payloadOf := func(e *Entry) string {
		if e == nil {
			return ""
		}
		return string(e.Message.Payload)
	}
	s := NewSet(func(name string, old, fresh *Entry) {
		if old != nil && !old.IsStale() || fresh != nil && fresh.IsStale() {
			t.Errorf("%s: the wrong entry is stale", name)
		}
		seen = append(seen, name+":"+payloadOf(old)+">"+payloadOf(fresh))
	})
	first, second := message("a", "1"), message("a", "2")
	s.Put(message("a", ""))
	s.Put(first)
	s.Add(second)
	s.Put(second)
	s.Remove(first)
	s.Remove(second)
	s.Add(first)
	s.Put(message("a", ""))
	if want := []string{"a:>1", "a:1>2", "a:2>", "a:>1", "a:1>"}; !slices.Equal(seen, want) {
		t.Errorf("got %q, want %q", seen, want)
	}
}

func TestEachFindsTopicsThatBeginWithADollar(t *testing.T) {
	t.Parallel()
	s := NewSet(func(string, *Entry, *Entry) {})
	for i := range 100 {
		s.Put(message(fmt.Sprintf("$%d/a", i), "x"))
		s.Put(message(fmt.Sprint(i), "x"))
	}
	s.Each(func(e *Entry) { s.Remove(e.Message) })
	if s.Len() != 0 {
		t.Errorf("%d messages were not found", s.Len())
	}
}

func TestOnlyAnEarlierExpiryWakesTheSweeper(t *testing.T) {
	t.Parallel()
	s := NewSet(func(string, *Entry, *Entry) {})
	for _, c := range []struct {
		expires, next int64
		wakes         bool
	}{{20, 20, true}, {30, 20, false}, {0, 20, false}, {10, 10, true}} {
		m := message("a", "x")
		m.Expires = c.expires
		s.Put(m)
		wakes := len(s.SweeperWakes()) > 0
		if wakes {
			<-s.SweeperWakes()
		}
		if next, _ := s.NextExpiry(); next != c.next || wakes != c.wakes {
			t.Errorf("%+v: the next expiry is %d, woken %t", c, next, wakes)
		}
	}
}
