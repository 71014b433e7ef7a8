package spool

import (
	"testing"
	"time"
)

func TestOnlyASpellOfSlowSyncsCounts(t *testing.T) {
	t.Parallel()
	const slow, quick = time.Second, time.Millisecond
	type sync struct{ pause, took time.Duration }
	spell := []sync{{0, slow}, {2 * time.Second, slow}, {2 * time.Second, slow}}
	for name, c := range map[string]struct {
		syncs      []sync
		idle, want time.Duration
	}{
		"a spell":           {spell, 0, slow},
		"a short spell":     {spell[:2], 0, 0},
		"one that has hung": {[]sync{{0, time.Minute}}, 0, 0},
		"a quick one since": {append(spell[:3:3], sync{0, quick}), 0, 0},
		"idle for long":     {spell, 2 * time.Minute, 0},
		"far apart":         {[]sync{{0, slow}, {time.Hour, slow}}, 0, 0},
	} {
		var s slowSpell
		now := time.Now()
		for _, next := range c.syncs {
			began := now.Add(next.pause)
			now = began.Add(next.took)
			s.note(began, now)
		}
		if got := s.at(now.Add(c.idle)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
