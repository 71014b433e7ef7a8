package cluster

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cluster/routing"
)

func TestTheStatusNamesWhatIsSlowOrHasAWrongClock(t *testing.T) {
	slowTo := func(ids ...uint64) *About {
		a := &About{Copies: Groups, Slow: make(map[uint64]time.Duration)}
		for _, id := range ids {
			a.Slow[id] = 800 * time.Millisecond
		}
		return a
	}
	behind := &About{Copies: Groups, IsBehind: true}
	late := &About{Copies: Groups, ClockError: -2 * time.Hour}
	for _, c := range []struct {
		answers [3]*About
		want    string
	}{
		{[3]*About{slowTo(3), slowTo(3), slowTo(1, 2)}, "c is slow, with a round trip of 800ms"},
		{[3]*About{slowTo(3), slowTo(3), nil}, "c is slow"},
		{[3]*About{slowTo(3), slowTo(), slowTo(1)}, "the link between a and c is slow"},
		{[3]*About{slowTo(), slowTo(), behind}, "c has not caught up"},
		{[3]*About{slowTo(), late, slowTo()}, "b has a different clock, which is 2h0m0s behind"},
	} {
		got := (&Health{Quorum: true}).Problems(threeNodes(c.answers))
		if len(got) != 1 || !strings.HasPrefix(got[0], c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// fakeLinks is a mesh with direct links, of which one may be avoided. No greeting is answered.
type fakeLinks struct{ avoided uint64 }

func (*fakeLinks) Via(uint64) uint64       { return 0 }
func (l *fakeLinks) Avoid(id uint64)       { l.avoided = id }
func (l *fakeLinks) Avoids(id uint64) bool { return l.avoided == id }
func (l *fakeLinks) Readmit(uint64)        { l.avoided = 0 }

func (*fakeLinks) ExchangeAddresses(context.Context, string) error { return net.ErrClosed }

func TestOnlyANodeThatStaysSlowAloneIsAvoided(t *testing.T) {
	t.Parallel()
	fast := routing.RoundTrip{Least: time.Millisecond, HasAnswer: true}
	slow := routing.RoundTrip{Least: 2 * time.Second, HasAnswer: true}
	busy := routing.RoundTrip{Least: 2 * time.Second, HasAnswer: true, IsBusy: true}
	for name, c := range map[string]struct {
		trips   map[uint64]routing.RoundTrip
		seconds int
		want    uint64
	}{
		"slow":         {map[uint64]routing.RoundTrip{2: fast, 3: slow}, slowTimeouts, 3},
		"slow briefly": {map[uint64]routing.RoundTrip{2: fast, 3: slow}, slowTimeouts - 1, 0},
		"busy":         {map[uint64]routing.RoundTrip{2: fast, 3: busy}, slowTimeouts, 0},
		"all slow":     {map[uint64]routing.RoundTrip{2: slow, 3: slow}, slowTimeouts, 0},
	} {
		links := new(fakeLinks)
		s := &slowNodes{
			log: slog.New(slog.DiscardHandler), timeouts: &Timeouts{Silence: time.Second},
			spawn: func(func()) {}, members: listOf(3), mesh: links,
			roundTrips: func() map[uint64]routing.RoundTrip { return c.trips },
			periods:    make(map[uint64]slowPeriod),
		}
		began := time.Now()
		for second := range c.seconds + 1 {
			s.check(began.Add(time.Duration(second) * time.Second))
		}
		if links.avoided != c.want {
			t.Errorf("%s: node %d is avoided, want %d", name, links.avoided, c.want)
		}
	}
}
