package spool

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

type compactor struct {
	pebble.DBForCompaction
	schedule func() bool
}

func (c compactor) Schedule(pebble.CompactionGrantHandle) bool { return c.schedule() }

func TestCompactionRefusedWhileAnotherEndsGetsTheSlot(t *testing.T) {
	t.Parallel()
	var s scheduler
	try := func(want bool) {
		t.Helper()
		if got, _ := s.TrySchedule(); got != want {
			t.Fatalf("granted: %v", got)
		}
	}
	offers := 0
	s.Register(2, compactor{schedule: func() bool {
		if offers++; offers == 1 {
			try(false) // just after the database has found nothing to do
		}
		return offers == 2
	}})
	try(true)
	s.Done()
	try(false)
	s.Done()
	try(true)
	s.Unregister()
	if s.Done(); offers != 3 {
		t.Errorf("%d offers, want 3", offers)
	}
	try(false)
}
