package disk

import (
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// A disk that hangs returns no error, so the watchdog looks at how long the store waits for it. It
// counts its own ticks, so a pause of the whole process is not blamed on the disk.

// defaultDiskTimeout is how long one step may wait for the disk.
const defaultDiskTimeout = 7 * time.Second

// patientReplicator is a Replicator whose cluster has its own limit for that.
type patientReplicator interface{ DiskPatience() time.Duration }

// diskTimeout returns how long one step may wait for the disk. r may be nil.
func diskTimeout(r Replicator) time.Duration {
	if r, ok := r.(patientReplicator); ok {
		return r.DiskPatience()
	}
	return defaultDiskTimeout
}

// overdueError is an os.ErrDeadlineExceeded.
type overdueError struct{}

func (overdueError) Error() string {
	return "the disk does not respond: a write to the store is overdue"
}

func (overdueError) Unwrap() error { return os.ErrDeadlineExceeded }

var errOverdue error = overdueError{}

// A step is the work of one goroutine that waits for the disk.
type step int

const (
	writing step = iota
	completing
	watching
	steps
)

type watchdog struct {
	ticks     atomic.Int64
	began     [steps]atomic.Int64 // Each is 1 plus the tick of a step that is under way, or 0.
	isOverdue atomic.Bool
}

func (w *watchdog) begin(s step) { w.began[s].Store(w.ticks.Load() + 1) }

func (w *watchdog) end(s step) { w.began[s].Store(0) }

// tick counts a second, and reports whether a step has taken longer than timeout.
func (w *watchdog) tick(timeout time.Duration) bool {
	now := w.ticks.Add(1)
	for i := range w.began {
		began := w.began[i].Load()
		if began != 0 && time.Duration(now-began)*time.Second >= timeout {
			return true
		}
	}
	return false
}

// touchFolder asks the file system for a change that it need not write: the removal of a file that
// does not exist. So a store that is idle also waits for a file system that is frozen.
func (s *Store) touchFolder() { _ = s.o.FS.Remove(s.o.FS.PathJoin(s.dir, "no-such-file")) }

// run is the goroutine of the watchdog. It never touches the disk.
func (w *watchdog) run(timeout time.Duration, stop <-chan struct{}, log *slog.Logger, dir string) {
	beat := time.NewTimer(clock.UntilSecond())
	defer beat.Stop()
	for {
		select {
		case <-beat.C:
			beat.Reset(clock.UntilSecond())
		case <-stop:
			return
		}
		switch isOverdue := w.tick(timeout); {
		case w.isOverdue.Swap(isOverdue) == isOverdue:
		case isOverdue:
			log.Error("store: " + dir + ": " + errOverdue.Error() +
				". Everything that needs the disk is refused until it responds.")
		default:
			log.Warn("store: " + dir + ": the disk responds again.")
		}
	}
}
