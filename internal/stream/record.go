package stream

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/coverage"
)

// record has the coverage.Record of an open partition, and keeps the store up to date.
type record struct {
	current atomic.Pointer[coverage.Record] // It is replaced, and never changed.
	save    func(context.Context, coverage.Record) error
	mu      sync.Mutex // It is held from a change until the store has got it.
}

func newRecord(c coverage.Record, save func(context.Context, coverage.Record) error) *record {
	r := &record{save: save}
	r.current.Store(&c)
	return r
}

// change stores what an edit makes of the record, if that reports a change.
func (r *record) change(ctx context.Context, edit func(*coverage.Record) (isChanged bool)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.current.Load().Clone()
	if !edit(&next) {
		return nil
	}
	r.current.Store(&next)
	return r.save(ctx, next)
}

// misses has the latest time in which a partition has missed messages, until its record has that.
// It outlives the opening of the log.
type misses struct {
	began  chan struct{} // It gets a value when a gap begins, or begins to concern each QoS.
	marker *marker

	mu  sync.Mutex
	gap coverage.Gap // It is zero if there is none.
}

// newMisses returns those of a log. marked is the date of its marker from an earlier run, or 0.
func newMisses(folder, id string, marked int64) *misses {
	m := &misses{began: make(chan struct{}, 1), marker: newMarker(folder, id)}
	if marked != 0 {
		m.marker.inherit(marked)
		m.gap = coverage.Gap{From: marked, To: max(clock.Now().UnixMilli(), marked+1), Open: true}
	}
	return m
}

// add notes a message that was missed now. It does not wait.
func (m *misses) add() { m.extend(0, false) }

// addAtQoS0 notes that messages at QoS 0 may have been missed for some time, up to now.
func (m *misses) addAtQoS0(lasting time.Duration) { m.extend(lasting, true) }

func (m *misses) extend(lasting time.Duration, onlyQoS0 bool) {
	now := clock.Now().UnixMilli()
	from := now - lasting.Milliseconds()
	m.mu.Lock()
	defer m.mu.Unlock()
	isNew := !m.gap.Open
	if isNew {
		m.gap = coverage.Gap{From: from, Open: true, OnlyQoS0: onlyQoS0}
		m.marker.set(from)
	}
	if isNew || m.gap.OnlyQoS0 && !onlyQoS0 {
		select {
		case m.began <- struct{}{}:
		default:
		}
	}
	m.gap.From, m.gap.To = min(m.gap.From, from), max(m.gap.To, now+1)
	m.gap.OnlyQoS0 = m.gap.OnlyQoS0 && onlyQoS0
}

func (m *misses) read() coverage.Gap {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.gap
}

// forget forgets a gap, unless it has grown meanwhile.
func (m *misses) forget(gap coverage.Gap) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.gap == gap {
		m.gap = coverage.Gap{}
		m.marker.set(0)
	}
}

// quietGap is for how long a partition must miss nothing until its gap is over.
const quietGap = 10 * time.Second

// recordGaps stores each gap when it begins and when it is over, until ctx ends. It writes nothing
// while canWrite is false.
func (p *partition) recordGaps(ctx context.Context, canWrite func() bool) {
	store := func(gap coverage.Gap, isOpen bool) bool {
		gap.Open = isOpen
		return canWrite() && p.record.change(ctx, func(r *coverage.Record) bool {
			r.AddGap(gap)
			return true
		}) == nil
	}
	for isStored := false; ctx.Err() == nil; {
		gap := p.watch.misses.read()
		if !gap.Open {
			select {
			case <-p.watch.misses.began:
			case <-ctx.Done():
			}
			continue
		}
		if !isStored && store(gap, true) {
			isStored = true
			p.watch.misses.marker.set(0)
		}
		select {
		case <-time.After(quietGap):
		case <-p.watch.misses.began:
			isStored = isStored && p.watch.misses.read().OnlyQoS0 == gap.OnlyQoS0
			continue
		case <-ctx.Done():
			return // The gap stays open, or its marker stays.
		}
		if p.watch.misses.read() == gap && store(gap, false) {
			p.watch.misses.forget(gap)
			isStored = false
		}
	}
}
