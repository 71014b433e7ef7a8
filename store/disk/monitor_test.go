package disk

import (
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// volumeFS is a file system on a volume of 1000 bytes.
type volumeFS struct {
	vfs.FS
	free uint64
}

func (v *volumeFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1000, AvailBytes: v.free}, nil
}

func TestAFullVolumeNeedsAQuarterMoreThanTheReserve(t *testing.T) {
	t.Parallel()
	v := new(volumeFS)
	m := spaceMonitor{fs: v, reserve: 100, log: slog.New(slog.DiscardHandler)}
	for i, step := range []struct {
		free uint64
		full bool
	}{{100, false}, {99, true}, {124, true}, {125, false}, {100, false}} {
		v.free = step.free
		m.check()
		if m.full.Load() != step.full || m.free.Load() != step.free {
			t.Errorf("step %d: full: %v, with %d bytes", i, m.full.Load(), m.free.Load())
		}
	}
}

func TestAVolumeThatStaysAboveItsReserveDoesNotStayFull(t *testing.T) {
	t.Parallel()
	v := &volumeFS{free: 99}
	m := spaceMonitor{fs: v, reserve: 100, log: slog.New(slog.DiscardHandler)}
	m.check()
	v.free = 101
	for i := range patientChecks {
		if !m.full.Load() {
			t.Fatalf("it has room after %d checks", i)
		}
		m.check()
	}
	if m.full.Load() {
		t.Error("it is still full")
	}
}

func TestACompactionMayBorrowHalfOfTheReserve(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		free, borrowed uint64
		full           bool
	}{{70, 30, false}, {70, 29, true}, {50, 80, false}, {49, 80, true}} {
		m := spaceMonitor{
			fs: &volumeFS{free: c.free}, reserve: 100, log: slog.New(slog.DiscardHandler),
			borrowed: func() uint64 { return c.borrowed },
		}
		m.check()
		if m.full.Load() != c.full {
			t.Errorf("%+v: full is %t", c, m.full.Load())
		}
	}
}

func TestOnlyAStepThatIsUnderWayCanBeOverdue(t *testing.T) {
	t.Parallel()
	var w watchdog
	w.begin(writing)
	if w.tick(time.Second) || !w.tick(time.Second) {
		t.Error("a step must be overdue when it has lasted for a whole second")
	}
	w.end(writing)
	if w.tick(time.Second) {
		t.Error("a step that has ended is overdue")
	}
}
