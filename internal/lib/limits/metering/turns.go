package metering

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/fairpool"
)

// An account with a limit for CPUs gets a small part of the time of the event loops. What it needs
// beyond that is done by goroutines, which take turns so that only a limited number runs at once.
// Nothing is refused for it.

const (
	// Slice is how long a connection is handled at a time, unless a single packet needs longer.
	Slice = 500 * time.Microsecond
	// An account may use one part in loopShare of the time of one event loop.
	loopShare = 4
)

// cpuUse is the use of CPU time by an account.
type cpuUse struct {
	mu sync.Mutex
	// loopPaid is the time at which the account's share has paid for its use of event loops.
	loopPaid time.Time
	// paid is the time at which the account's processors will have paid for all its work so far.
	paid    time.Time
	running []*stopwatch

	slots fairpool.Slots // Each goroutine with a Turn has one.
}

// TakesTurns reports whether the CPU time of the session is limited.
func (m *Meter) TakesTurns() bool { return len(m.limits.Load()[CPUs]) > 0 }

// MayUseLoop reports whether an event loop may begin to work for the session.
func (m *Meter) MayUseLoop(now time.Time) bool {
	for _, l := range m.limits.Load()[CPUs] {
		t := &l.account.cpu
		t.mu.Lock()
		debt := t.loopPaid.Sub(now)
		t.mu.Unlock()
		if debt > loopShare*Slice || t.debt(now) > 0 {
			return false
		}
	}
	return true
}

// UsedLoop charges for work of an event loop.
func (m *Meter) UsedLoop(began time.Time, took time.Duration) {
	for _, l := range m.limits.Load()[CPUs] {
		t := &l.account.cpu
		t.mu.Lock()
		if t.loopPaid.Before(began) {
			t.loopPaid = began
		}
		t.loopPaid = t.loopPaid.Add(loopShare * took)
		t.spend(began.Add(took), took, l.Max)
		t.mu.Unlock()
	}
}

// A Turn is the right to work for a session in a goroutine. Who has one must not wait for anything,
// and must end it.
type Turn struct {
	limits  *limits
	watches []stopwatch // There is one for each limit for CPUs.
}

// AwaitTurn waits until the goroutines that have asked earlier have had their turns, and until the
// accounts have paid for their work. m may be nil.
func (m *Meter) AwaitTurn() Turn {
	if m == nil {
		return Turn{}
	}
	all := m.limits.Load()
	if len(all[CPUs]) == 0 {
		return Turn{}
	}
	for _, l := range all[CPUs] {
		use := &l.account.cpu
		use.slots.SetLimits(int(l.Max), 0)
		// Neither fails, because the context does not end.
		_ = use.slots.Acquire(context.Background(), "")
		_ = use.awaitPayment(context.Background())
	}
	turn, now := Turn{all, make([]stopwatch, len(all[CPUs]))}, time.Now()
	for i, l := range all[CPUs] {
		turn.watches[i] = stopwatch{cpus: l.Max, began: now}
		l.account.cpu.start(&turn.watches[i])
	}
	return turn
}

// End charges for the turn, and passes it on.
func (t Turn) End() {
	if t.limits == nil {
		return
	}
	for i, l := range t.limits[CPUs] {
		l.account.cpu.stop(&t.watches[i])
		l.account.cpu.slots.Release("")
	}
}

// AwaitReaderTurn is AwaitTurn for the goroutine that reads the connection. The Meter keeps the
// turn, so that any function can end it before the reader waits.
func (m *Meter) AwaitReaderTurn() {
	if turn := m.AwaitTurn(); turn.limits != nil {
		m.readerTurn.Store(new(turn))
	}
}

// EndReaderTurn ends the turn of the reader, if it has one. m may be nil.
func (m *Meter) EndReaderTurn() {
	if m == nil {
		return
	}
	if turn := m.readerTurn.Swap(nil); turn != nil {
		turn.End()
	}
}
