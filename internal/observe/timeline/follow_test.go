package timeline

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
)

func TestAFollowerGetsWhatHappens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tl := New()
		e := tl.Observe(find, why)
		e.Connected(client("before"))
		w := tl.Follow(Filter{Events: []reason.Event{reason.Dropped}}, 0)
		defer w.Close()
		next := func(want ...string) {
			t.Helper()
			got, lost, err := w.Next(t.Context(), 100)
			if err != nil || lost > 0 {
				t.Errorf("lost %d, error %v", lost, err)
			}
			expect(t, got, want...)
		}
		go func() {
			time.Sleep(time.Hour) // virtual time
			e.Connected(client("a"))
			e.Dropped("a", broker.DropExpired, "x")
			e.Dropped("a", broker.DropExpired, "x")
		}()
		next("a dropped expired x the message expired in the queue x2")
		e.Dropped("b", broker.DropExpired, "x")
		e.Dropped("a", broker.DropExpired, "x")
		next("b dropped expired x the message expired in the queue", "a dropped expired x the message expired in the queue x3")

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := w.Next(ctx, 100); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
		for range 3 {
			e.Dropped("c", broker.DropExpired, "x")
		}
		next("c dropped expired x the message expired in the queue x3")
	})
}

func TestAFollowerResumesAfterAnEvent(t *testing.T) {
	t.Parallel()
	tl := New()
	e := tl.Observe(find, why)
	for i := range 3 {
		e.Connected(client(fmt.Sprint(i)))
	}
	w := tl.Follow(Filter{}, 1)
	defer w.Close()
	for _, want := range []string{"1 connected", "2 connected"} {
		got, _, err := w.Next(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, got, want)
	}
}

func TestASlowFollowerKnowsWhatItHasLost(t *testing.T) {
	t.Parallel()
	tl := newTimeline(limits{events: 10, refused: 10, each: 10, bytes: maxBytes})
	e := tl.Observe(find, why)
	all, one := tl.Follow(Filter{}, 0), tl.Follow(Filter{Client: "7"}, 0)
	defer all.Close()
	for i := range 100 {
		e.Connected(client(fmt.Sprint(i)))
	}
	for _, test := range []struct {
		w    *Follower
		n    int
		lost uint64
	}{{all, 10, 90}, {one, 0, 1}} {
		got, lost, err := test.w.Next(t.Context(), 100)
		if err != nil || len(got) != test.n || lost != test.lost {
			t.Errorf("%d events, %d lost, error %v", len(got), lost, err)
		}
	}
	one.Close()
	if len(tl.readers) != 1 {
		t.Errorf("%d readers", len(tl.readers))
	}
}
