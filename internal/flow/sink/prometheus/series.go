package prometheus

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"time"
)

const (
	// labelEnd follows each label value in the key of a series. UTF-8 never has this byte.
	labelEnd = "\xff"
	// seriesOverhead is about how many bytes a series takes besides its key.
	seriesOverhead = 96
	// sweepPeriod is the shortest time between two searches of a full table for stale series.
	sweepPeriod = time.Second
)

// update is a number for one series.
type update struct {
	key    string
	number float64
	at     time.Time // This is when the broker has accepted the message.
}

type sample struct {
	number float64
	at     time.Time
}

// seriesTable has the series of one action. Any goroutine may use it.
type seriesTable struct {
	maxSeries  int
	staleAfter time.Duration // Zero means never.

	mu        sync.Mutex
	samples   map[string]sample
	bytes     int64
	maxBytes  int64
	lastSweep time.Time
}

func newSeriesTable(maxSeries int, staleAfter time.Duration) *seriesTable {
	return &seriesTable{
		maxSeries: maxSeries, staleAfter: staleAfter, maxBytes: math.MaxInt64,
		samples: make(map[string]sample),
	}
}

func (t *seriesTable) limitBytes(n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxBytes = n
}

func (t *seriesTable) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.samples = make(map[string]sample)
	t.bytes = 0
}

// checkRoom returns an error if a series does not exist, and cannot be added.
func (t *seriesTable) checkRoom(key string, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, exists := t.samples[key]; exists {
		return nil
	}
	return t.makeRoom(key, now)
}

// makeRoom returns an error if a new series does not fit, even without the stale ones. The caller
// holds mu.
func (t *seriesTable) makeRoom(key string, now time.Time) error {
	err := t.checkLimits(key)
	if err == nil || now.Sub(t.lastSweep) < sweepPeriod {
		return err
	}
	t.removeStale(now)
	return t.checkLimits(key)
}

func (t *seriesTable) checkLimits(key string) error {
	if len(t.samples) >= t.maxSeries {
		return fmt.Errorf("the action has max_series (%d) series: use labels with fewer values, "+
			"or raise max_series", t.maxSeries)
	}
	if t.bytes+sizeOf(key) > t.maxBytes {
		return fmt.Errorf("the series of the action take the %d KiB that a tenant may use: use "+
			"labels with fewer or shorter values", t.maxBytes>>10)
	}
	return nil
}

func sizeOf(key string) int64 { return int64(len(key)) + seriesOverhead }

func (t *seriesTable) isStale(s sample, now time.Time) bool {
	return t.staleAfter > 0 && now.Sub(s.at) > t.staleAfter
}

func (t *seriesTable) removeStale(now time.Time) {
	t.lastSweep = now
	for key, s := range t.samples {
		if t.isStale(s, now) {
			delete(t.samples, key)
			t.bytes -= sizeOf(key)
		}
	}
}

var errOverflow = errors.New("value: the counter would overflow")

// apply sets a series to the number of an update, or adds the number to it.
func (t *seriesTable) apply(u update, adds bool, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	before, exists := t.samples[u.key]
	if !exists {
		if err := t.makeRoom(u.key, now); err != nil {
			return err
		}
		t.bytes += sizeOf(u.key)
	}
	next := sample{number: u.number, at: u.at}
	if exists && !t.isStale(before, now) {
		switch {
		case adds && math.IsInf(before.number+u.number, 0):
			return errOverflow
		case adds:
			next.number += before.number
		case t.isStale(next, now): // An old dead letter must not end a series that is current.
			return nil
		}
		if next.at.Before(before.at) {
			next.at = before.at
		}
	}
	t.samples[u.key] = next
	return nil
}

// list removes the stale series, and returns the others.
func (t *seriesTable) list(now time.Time) []update {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeStale(now)
	all := make([]update, 0, len(t.samples))
	for key, s := range t.samples {
		all = append(all, update{key: key, number: s.number, at: s.at})
	}
	return all
}
