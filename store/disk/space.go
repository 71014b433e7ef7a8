package disk

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// volume is the file system that has a folder, in bytes. It is zero if its size is not known, for
// example with files in memory.
type volume struct{ size, free uint64 }

func measure(fs vfs.FS, dir string) volume {
	u, err := fs.GetDiskUsage(dir)
	if err != nil {
		return volume{}
	}
	return volume{size: u.TotalBytes, free: u.AvailBytes}
}

// reserve returns the default of Options.Reserve. On a small volume it is half of the volume,
// because Pebble may write all tables again before it deletes the old ones.
func (v volume) reserve() uint64 { return v.part(2, 64<<20) }

// memTableSize returns the size of a memory table. Up to four logs of this size exist at a time,
// and about as many tables wait for a compaction. All of these must leave room for queues.
func (v volume) memTableSize() uint64 { return max(v.part(64, 16<<20), 256<<10) }

// baseLevelSize returns how large the level may grow that a compaction of the newest tables
// rewrites as a whole. Its result must fit into the reserve.
func baseLevelSize(reserve uint64) int64 { return int64(min(max(reserve/2, 1<<20), 64<<20)) }

// part returns the nth part of the volume, or most if that is less or if the size is not known.
func (v volume) part(n, most uint64) uint64 {
	if v.size == 0 {
		return most
	}
	return min(v.size/n, most)
}

// CheckSpace returns an error if a store of so many bytes, and with this Options.Reserve, would be
// full from the start. If the folder does not exist, the nearest folder above it counts.
func CheckSpace(dir string, size, reserve uint64) error {
	for parent := filepath.Dir(dir); parent != dir; parent = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			break
		}
		dir = parent
	}
	v := measure(vfs.Default, dir)
	if reserve == 0 {
		reserve = v.reserve()
	}
	if v.size == 0 || v.free >= size+reserve {
		return nil
	}
	if size > 0 {
		return fmt.Errorf("the volume of %s has %s free, and the store needs %s, and %s as "+
			"persistence_reserve", dir, megabytes(v.free), megabytes(size), megabytes(reserve))
	}
	return v.full(reserve)
}

// ErrNoRoom means that a volume is too full for a new store.
var ErrNoRoom = errors.New("there is not enough disk space")

// holds returns an error if the volume has less than size bytes free.
func (v volume) holds(size uint64) error {
	if v.size == 0 || v.free >= size {
		return nil
	}
	return fmt.Errorf("%w: the volume has %s free, and at least %s are needed; free some space, or "+
		"move the store to a larger volume", ErrNoRoom, megabytes(v.free), megabytes(size))
}

// full describes a volume with less free space than the reserve.
func (v volume) full(reserve uint64) error {
	return fmt.Errorf("the volume of %s has %s free, and persistence_reserve is %s",
		megabytes(v.size), megabytes(v.free), megabytes(reserve))
}

func megabytes(n uint64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

// spaceMonitor decides whether the volume of a store is full. Any goroutine may use it.
type spaceMonitor struct {
	fs      vfs.FS
	dir     string
	reserve uint64 // So many bytes must stay free.
	log     *slog.Logger
	// borrowed returns the bytes that a compaction has taken, and that its end gives back. It may
	// be nil.
	borrowed func() uint64

	full atomic.Bool
	free atomic.Uint64 // The volume had so many bytes free at the last check.
	// lasting is the result of lastingFree then.
	lasting atomic.Uint64
	// checksWithRoom counts the checks in a row that have found the reserve free.
	checksWithRoom atomic.Int64
}

// patientChecks is after how many checks with a free reserve a full store has room again.
const patientChecks = 10

// check compares the free space with the reserve. The store is full when less than the reserve
// is free. It has room again when a quarter more is free, or the reserve for about ten seconds. So
// a disk near the limit does not change the state all the time, and a short peak does not block it.
func (m *spaceMonitor) check() {
	v := measure(m.fs, m.dir)
	if v == (volume{}) {
		return // if the disk is full, a write will fail
	}
	lasting := m.lastingFree(v)
	m.lasting.Store(lasting)
	m.free.Store(v.free)
	full := m.full.Load()
	if v.free < m.reserve || !full {
		m.checksWithRoom.Store(0)
	} else {
		m.checksWithRoom.Add(1)
	}
	switch {
	case !full && lasting < m.reserve:
		m.full.Store(true)
		m.log.Error(fmt.Sprintf("store: %s: the disk is full: %v. New sessions, and messages that "+
			"must be stored, are refused until %s are free.",
			m.dir, v.full(m.reserve), megabytes(m.enough())))
	case full && (v.free >= m.enough() || m.checksWithRoom.Load() >= patientChecks):
		m.full.Store(false)
		m.log.Warn(fmt.Sprintf("store: %s: the disk has space again: %s are free.",
			m.dir, megabytes(v.free)))
	}
}

// lastingFree returns what a volume has free when the running compaction has ended. The reserve is
// there for compactions, so one does not make the store full, unless it takes most of the reserve.
func (m *spaceMonitor) lastingFree(v volume) uint64 {
	if m.borrowed == nil || v.free > 3*m.reserve { // With so much room it is not worth asking.
		return v.free
	}
	borrowed := min(m.borrowed(), m.reserve/2)
	// The compaction may have ended since the volume was measured.
	return max(v.free+borrowed, measure(m.fs, m.dir).free)
}

// borrowedByCompactions is spaceMonitor.borrowed for a database.
func borrowedByCompactions(db *pebble.DB) uint64 {
	m := db.Metrics()
	return uint64(max(m.Compact.InProgressBytes, 0)) + m.Table.ObsoleteSize + m.Table.ZombieSize
}

// Space returns the free bytes of the volume at the last look, and those below which the store is
// full. ok is false if the volume does not tell.
func (s *Store) Space() (free, reserve uint64, ok bool) {
	free = s.space.free.Load()
	return free, s.o.Reserve, free > 0 || s.space.full.Load()
}

// QueueRoom returns how many bytes are free above the reserve, and how many of them the store may
// need for what is deleted. ok is false if the volume does not tell.
func (s *Store) QueueRoom() (free, margin int64, ok bool) {
	_, reserve, ok := s.Space()
	return int64(s.space.lasting.Load()) - int64(reserve), int64(s.space.enough() - reserve), ok
}

// isTight reports whether the room of deleted data is needed soon.
func (m *spaceMonitor) isTight() bool { return m.free.Load() > 0 && m.lasting.Load() < m.enough() }

// enough returns the free space with which a full store has room again at once.
func (m *spaceMonitor) enough() uint64 { return m.reserve + m.reserve/4 }

// flushWhileFull frees the room of the log, and of deleted messages that are only there. Pebble
// does this when the memory table is full, which would take too long, because hardly anything is
// written to a full store. flushed is what the last call returned: the size of all logs then.
func (s *Store) flushWhileFull(flushed uint64) uint64 {
	if !s.space.full.Load() || s.failed() != nil {
		return flushed
	}
	m := s.db.Metrics()
	// A flush needs room itself. And if compactions lack room, many flushes stop all writes.
	if m.WAL.BytesIn == flushed || s.Stalled() != nil || s.space.free.Load() < m.WAL.Size ||
		m.Levels[0].Sublevels >= maxSublevels {
		return flushed
	}
	if _, err := s.db.AsyncFlush(); err != nil {
		s.fail(err)
	}
	return m.WAL.BytesIn
}

// maxSublevels is half of Pebble's L0StopWritesThreshold.
const maxSublevels = 6

// Stalled implements store.Staller. The cause is a disk with next to nothing free or one that
// does not respond, or a lack of file descriptors.
func (s *Store) Stalled() error {
	err := s.spool.Stalled()
	if err == nil && s.watchdog.isOverdue.Load() {
		return errOverdue
	}
	return err
}

// SlowSync returns how long the last sync has taken if all have been slow for some seconds, or 0.
func (s *Store) SlowSync() time.Duration { return s.spool.SlowSync() }

// StopWaiting implements store.Staller.
func (s *Store) StopWaiting() { s.spool.Stop() }

// behind returns the error for a call that needs everything on the disk, while some of it waits.
func (s *Store) behind() error {
	return fmt.Errorf("nothing can be written now: %w",
		cmp.Or(s.failed(), s.Stalled(), ErrNoRoom))
}
