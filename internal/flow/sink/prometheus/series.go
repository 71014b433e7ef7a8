package prometheus

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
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
	onset  *onset // It is nil unless the sample is that of a counter which has just appeared.
}

// seriesTable has the series of one action. Any goroutine may use it.
type seriesTable struct {
	maxSeries  int
	staleAfter time.Duration // Zero means never.
	// counts says that the series are counters. They stay while they are stale, until their room is
	// needed, because another action may have a share in the same series.
	counts bool

	mu        sync.Mutex
	samples   map[string]sample
	bytes     int64
	maxBytes  int64
	lastSweep time.Time
	scrapers  scrapers
}

func newSeriesTable(maxSeries int, staleAfter time.Duration, counts bool) *seriesTable {
	return &seriesTable{
		maxSeries: maxSeries, staleAfter: staleAfter, counts: counts, maxBytes: math.MaxInt64,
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
	awaitsScrape := s.onset != nil && t.scrapers.areExpected(now)
	return t.staleAfter > 0 && now.Sub(s.at) > t.staleAfter && !awaitsScrape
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

// apply sets a gauge to the number of an update, or adds the number to a counter.
func (t *seriesTable) apply(u update, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	before, exists := t.samples[u.key]
	if !exists {
		if err := t.makeRoom(u.key, now); err != nil {
			return err
		}
		t.bytes += sizeOf(u.key)
	}
	next, isCurrent := sample{number: u.number, at: u.at}, exists && !t.isStale(before, now)
	switch {
	case t.counts && math.IsInf(before.number+u.number, 0):
		return errOverflow
	case t.counts:
		next.number, next.onset = before.number+u.number, before.onset
		if !isCurrent && next.onset == nil {
			next.onset = &onset{before: before.number, began: now}
		}
	case isCurrent && t.isStale(next, now): // An old dead letter must not end a current series.
		return nil
	}
	if next.at.Before(before.at) {
		next.at = before.at
	}
	t.samples[u.key] = next
	return nil
}

// inherit takes over the series of another table, as far as the limits allow.
func (t *seriesTable) inherit(old *seriesTable, now time.Time) {
	old.mu.Lock()
	samples, known := maps.Clone(old.samples), slices.Clone(old.scrapers)
	old.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.scrapers = known
	newestFirst := func(a, b string) int { return samples[b].at.Compare(samples[a].at) }
	for _, key := range slices.SortedFunc(maps.Keys(samples), newestFirst) {
		if _, exists := t.samples[key]; !exists && t.makeRoom(key, now) == nil {
			t.samples[key] = samples[key]
			t.bytes += sizeOf(key)
		}
	}
}

// list returns the series for a scrape. scraper names a Prometheus server, and is empty for any
// other reader, which gets the numbers as they are.
func (t *seriesTable) list(scraper string, now time.Time) []Series {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.counts {
		t.removeStale(now)
	}
	seenByAll := t.scrapers.seenByAll(now)
	all := make([]Series, 0, len(t.samples))
	for key, s := range t.samples {
		labels := strings.Split(key, labelEnd)
		one := Series{
			Labels: labels[:len(labels)-1], Value: s.number, Age: now.Sub(s.at),
			Stale: t.isStale(s, now),
		}
		if scraper != "" && s.onset != nil {
			s.onset = s.onset.seenBy(scraper, seenByAll)
			if s.onset != nil {
				one.Value = s.onset.before
			}
			t.samples[key] = s
		}
		all = append(all, one)
	}
	if scraper != "" {
		t.scrapers.note(scraper, now)
	}
	return all
}
