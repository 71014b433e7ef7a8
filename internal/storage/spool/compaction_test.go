package spool

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestACancelledCompactionIsNoFailure(t *testing.T) {
	t.Parallel()
	s := New(vfs.NewMem(), "store", "store", slog.New(slog.DiscardHandler))
	events := s.listener()
	events.WriteStallBegin(pebble.WriteStallBeginInfo{})
	events.BackgroundError(fmt.Errorf("flush: %w", pebble.ErrCancelledCompaction))
	if err := s.Stalled(); err != nil {
		t.Errorf("the store has stalled: %v", err)
	}
	events.BackgroundError(errors.New("no space"))
	if s.Stalled() == nil {
		t.Error("the store has not stalled, although writes wait for a compaction that fails")
	}
}
