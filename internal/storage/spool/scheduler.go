package spool

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// scheduler runs one compaction at a time, which is Pebble's default. Pebble's own scheduler polls
// ten times a second for a change of that limit, also in an idle database.
//
// After a refusal Pebble does not ask again until Schedule has found nothing to do. So the slot is
// freed only after such a call, and only if nothing was refused meanwhile.
type scheduler struct {
	db       pebble.DBForCompaction
	granting sync.WaitGroup // calls of db.Schedule

	mu      sync.Mutex // ordered after the locks of db
	taken   bool       // the slot
	waiting bool       // db may have a compaction that waits for the slot
	closed  bool
}

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister implements pebble.CompactionScheduler.
func (s *scheduler) Unregister() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.granting.Wait()
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken || s.closed {
		s.waiting = true
		return false, nil
	}
	s.taken = true
	return true, s
}

// Done implements pebble.CompactionGrantHandle. It passes the slot on, or frees it.
func (s *scheduler) Done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.waiting = true; s.waiting && !s.closed; {
		s.waiting = false
		s.granting.Add(1)
		s.mu.Unlock()
		passed := s.db.Schedule(s)
		s.granting.Done()
		s.mu.Lock()
		if passed {
			return
		}
	}
	s.taken = false
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (*scheduler) UpdateGetAllowedWithoutPermission() {}

// Started implements pebble.CompactionGrantHandle.
func (*scheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}
