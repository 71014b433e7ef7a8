package disk

import (
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// patientSeconds is how long a transaction with store.Tx.Patient may wait for a sync.
const patientSeconds = 15

// lazyWrites knows of the writes for whose sync nobody waits.
type lazyWrites struct {
	// These say what was written in this second. They are set after the write, so that the sync
	// that clears them has it.
	hasOrdinary, hasPatient, hasUrgent atomic.Bool
	// These belong to Store.watch.
	seconds int // An ordinary write may wait so long for its sync.
	syncIn  int // The next sync is due after so many calls of tick. It is 0 if none is needed.
}

// lazyStep is what is to be done for such writes.
type lazyStep uint8

const (
	noStep lazyStep = iota
	handOverStep
	syncStep
)

func (l *lazyWrites) init(delay time.Duration) { l.seconds = max(int(delay/time.Second), 1) }

// tick is called once a second.
func (l *lazyWrites) tick() lazyStep {
	step := noStep
	if l.hasOrdinary.Swap(false) {
		step = handOverStep
		l.syncWithin(l.seconds)
	}
	if l.hasPatient.Swap(false) {
		l.syncWithin(max(l.seconds, patientSeconds))
	}
	if l.hasUrgent.Swap(false) {
		l.syncWithin(1)
	}
	if l.syncIn == 1 {
		step = syncStep
	}
	l.syncIn = max(l.syncIn-1, 0)
	return step
}

func (l *lazyWrites) syncWithin(seconds int) {
	if l.syncIn == 0 || seconds < l.syncIn {
		l.syncIn = seconds
	}
}

// syncLazy is called once a second.
func (s *Store) syncLazy() {
	if s.spool.Behind() || s.failed() != nil {
		return
	}
	switch s.lazy.tick() {
	case handOverStep:
		s.fail(s.handOverLog())
	case syncStep:
		s.fail(s.syncLog())
	case noStep:
	}
}

// handOverLog passes all writes to the system, so that they survive the end of the process. Pebble
// does that only for a sync, so it is asked for one, which the file then leaves out.
func (s *Store) handOverLog() error {
	s.fs.isHandingOver.Store(true)
	defer s.fs.isHandingOver.Store(false)
	return s.db.LogData(nil, pebble.Sync)
}

// syncLog syncs all earlier writes, as far as Options.Sync says.
func (s *Store) syncLog() error {
	return s.fs.await(func() error { return s.db.LogData(nil, pebble.Sync) })
}

// await calls a function that asks Pebble for a sync and relies on it. One sync may serve several
// callers, and handOverLog may be among them.
func (fs *syncFS) await(sync func() error) error {
	fs.awaited.Add(1)
	defer fs.awaited.Add(-1)
	return sync()
}
