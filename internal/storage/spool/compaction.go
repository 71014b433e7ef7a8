package spool

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A compaction is not spooled: it may be large, and Pebble can do without it for a while. After an
// error Pebble removes its output, and begins again at once.
const compaction vfs.DiskWriteCategory = "pebble-compaction"

// compactionPause is the time without compactions after one has failed.
const compactionPause = 10 * time.Second

var errPaused = errors.New("compactions are paused")

// compactions is what an FS knows of them.
type compactions struct {
	err    error     // of the last one; nil: it has succeeded
	next   time.Time // they pause until then
	needed bool      // Pebble takes no writes until one succeeds
}

// stall returns an error if writes wait for a compaction that fails.
func (c *compactions) stall() error {
	if !c.needed || c.err == nil {
		return nil
	}
	return fmt.Errorf("a compaction failed: %w", c.err)
}

func (s *FS) createForCompaction(name string) (vfs.File, error) {
	create := func() (vfs.File, error) { return s.FS.Create(name, compaction) }
	s.mu.Lock()
	last := s.stopped && s.compactions.needed
	paused := s.low != nil || s.Behind() || time.Now().Before(s.compactions.next)
	s.mu.Unlock()
	switch {
	case last: // the write that waits must return, or the database cannot be closed
		return s.openToWrite(name, create)
	case paused:
		time.Sleep(pause)
		return nil, errPaused
	default:
		return create()
	}
}

// listener returns what the FS needs to hear from Pebble.
func (s *FS) listener() pebble.EventListener {
	note := func(change func(*compactions)) {
		s.mu.Lock()
		defer s.mu.Unlock()
		change(&s.compactions)
		s.update()
	}
	return pebble.EventListener{
		WriteStallBegin: func(pebble.WriteStallBeginInfo) {
			note(func(c *compactions) { c.needed = true })
		},
		WriteStallEnd: func() { note(func(c *compactions) { c.needed = false }) },
		CompactionEnd: func(i pebble.CompactionInfo) {
			if i.Err == nil {
				note(func(c *compactions) { c.err = nil })
			}
		},
		BackgroundError: func(err error) {
			// Pebble cancels and repeats a flush or a compaction whose keys an import replaces.
			if errors.Is(err, errPaused) || errors.Is(err, pebble.ErrCancelledCompaction) {
				return
			}
			s.log.Warn(fmt.Sprintf("%s: %v; retrying in %v", s.name, err, compactionPause))
			note(func(c *compactions) { c.err, c.next = err, time.Now().Add(compactionPause) })
		},
	}
}
