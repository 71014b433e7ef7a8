package charge

import (
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/fifo"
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

// turns is the use of CPU time by an account.
type turns struct {
	mu sync.Mutex
	// loopPaid is the time at which the account's share has paid for its use of event loops.
	loopPaid time.Time
	running  int64
	waiting  fifo.Queue[chan struct{}]
}

// TakesTurns reports whether the CPU time of the session is limited.
func (m *Meter) TakesTurns() bool { return len(m.limits.Load()[CPUs]) > 0 }

// MayUseLoop reports whether an event loop may begin to work for the session.
func (m *Meter) MayUseLoop(now time.Time) bool {
	for _, l := range m.limits.Load()[CPUs] {
		t := &l.account.turns
		t.mu.Lock()
		debt := t.loopPaid.Sub(now)
		t.mu.Unlock()
		if debt > loopShare*Slice {
			return false
		}
	}
	return true
}

// UsedLoop charges for work of an event loop.
func (m *Meter) UsedLoop(began time.Time, took time.Duration) {
	for _, l := range m.limits.Load()[CPUs] {
		t := &l.account.turns
		t.mu.Lock()
		if t.loopPaid.Before(began) {
			t.loopPaid = began
		}
		t.loopPaid = t.loopPaid.Add(loopShare * took)
		t.mu.Unlock()
	}
}

// A Turn is the right to work for a session in a goroutine. Who has one must not wait for anything,
// and must end it.
type Turn struct{ limits *limits }

// AwaitTurn waits until the goroutines that have asked earlier have had their turns. m may be nil.
func (m *Meter) AwaitTurn() Turn {
	if m == nil {
		return Turn{}
	}
	all := m.limits.Load()
	for _, l := range all[CPUs] {
		l.account.turns.await(l.Max)
	}
	return Turn{all}
}

// End passes the turn on.
func (t Turn) End() {
	if t.limits != nil {
		for _, l := range t.limits[CPUs] {
			l.account.turns.end()
		}
	}
}

// AwaitReaderTurn is AwaitTurn for the goroutine that reads the connection. The Meter keeps the
// turn, so that any function can end it before the reader waits.
func (m *Meter) AwaitReaderTurn() { m.readerTurn.Store(m.AwaitTurn().limits) }

// EndReaderTurn ends the turn of the reader, if it has one. m may be nil.
func (m *Meter) EndReaderTurn() {
	if m != nil {
		Turn{m.readerTurn.Swap(nil)}.End()
	}
}

func (t *turns) await(most int64) {
	t.mu.Lock()
	if t.running < most {
		t.running++
		t.mu.Unlock()
		return
	}
	granted := make(chan struct{})
	t.waiting.Push(granted)
	t.mu.Unlock()
	<-granted
}

func (t *turns) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting.Len() == 0 {
		t.running--
		return
	}
	close(*t.waiting.At(0))
	t.waiting.Pop()
}
