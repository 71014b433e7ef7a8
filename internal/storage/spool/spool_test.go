package spool_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/spool"
	"github.com/uniomq/unio/internal/testkit/spooltest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// database is Pebble with memtables of 256 KiB, on a disk in memory.
type database struct {
	*pebble.DB
	t      *testing.T
	fs     *spool.FS
	log    testenv.Buffer
	failed atomic.Pointer[error]
}

type quiet struct{ pebble.Logger }

func (quiet) Infof(string, ...any) {}

func open(t *testing.T, disk vfs.FS) *database {
	t.Helper()
	d := &database{t: t}
	d.fs = spool.New(disk, "db", "test", slog.New(slog.NewTextHandler(&d.log, nil)))
	var err error
	d.DB, err = d.fs.OpenDB("db", &pebble.Options{
		FS: d.fs, Logger: quiet{pebble.DefaultLogger},
		FormatMajorVersion: pebble.FormatValueSeparation,
	}, 1, func(err error) { d.failed.Store(&err) })
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func (d *database) close() {
	d.t.Helper()
	d.fs.Stop()
	if err := d.Close(); err != nil {
		d.t.Error(err)
	}
}

func value(n int) []byte {
	p := make([]byte, 30<<10)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(p) // it never fails
	return p
}

// put writes some keys. Ten of them fill a memtable.
func (d *database) put(from, to int) {
	d.t.Helper()
	for n := from; n < to; n++ {
		if err := d.Set(fmt.Append(nil, n), value(n), pebble.Sync); err != nil {
			d.t.Fatal(err)
		}
	}
}

// count returns how many keys the database has. They must be the first ones that were written.
func (d *database) count() (n int) {
	d.t.Helper()
	for i := range 100 {
		got, closer, err := d.Get(fmt.Append(nil, i))
		if errors.Is(err, pebble.ErrNotFound) {
			continue
		}
		if err != nil || i != n || !bytes.Equal(got, value(i)) || closer.Close() != nil {
			d.t.Fatalf("key %d is wrong after %d others: %v", i, n, err)
		}
		n++
	}
	return n
}

// afterPowerCut returns how many keys the disk has.
func afterPowerCut(t *testing.T, disk *spooltest.Disk) int {
	t.Helper()
	d := open(t, disk.CrashClone(vfs.CrashCloneCfg{}))
	defer d.close()
	return d.count()
}

func TestWritesWaitForRoomInTheirOrder(t *testing.T) {
	t.Parallel()
	// The room ends in the middle of a log or of a table.
	for _, room := range []int64{0, 1000, 150_000, 300_000, 400_000, 600_000} {
		t.Run(fmt.Sprint(room), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testRoom(t, room) })
		})
	}
}

func testRoom(t *testing.T, room int64) {
	disk := spooltest.New()
	d := open(t, disk)
	defer d.close()
	d.put(0, 5)
	disk.SetRoom(room)
	d.put(5, 30)
	waited := make(chan error, 1)
	go func() { waited <- d.fs.Wait() }()
	time.Sleep(time.Minute)
	if err := d.fs.Stalled(); !errors.Is(err, syscall.ENOSPC) || len(waited) > 0 {
		t.Fatalf("stalled by %v; Wait has returned: %v", err, len(waited) > 0)
	}
	if n, there := d.count(), afterPowerCut(t, disk); n != 30 || there < 5 || there == 30 {
		t.Errorf("%d keys can be read, and the disk has %d", n, there)
	}
	if n := disk.Refused(); n > 70 {
		t.Errorf("%d attempts in a minute", n)
	}
	disk.SetRoom(-1)
	if err := errors.Join(<-waited, d.fs.Stalled()); err != nil {
		t.Fatal(err)
	}
	d.put(30, 45)
	if n := afterPowerCut(t, disk); n != 45 {
		t.Errorf("the disk has %d keys, want 45", n)
	}
	if log := d.log.String(); strings.Count(log, "nothing can be written") != 1 ||
		strings.Count(log, "writing works again") != 1 || strings.Count(log, "\n") > 3 {
		t.Errorf("the log has\n%s", log)
	}
}

func TestADatabaseOpensOnAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := spooltest.New()
		d := open(t, disk)
		d.put(0, 15)
		d.close()
		disk.SetRoom(0)
		for range 2 {
			if d = open(t, disk); d.count() != 15 || d.fs.Stalled() == nil {
				t.Errorf("%d keys; stalled by %v", d.count(), d.fs.Stalled())
			}
			d.put(15, 16)
			if d.close(); d.fs.Wait() == nil {
				t.Error("Wait reports no error for a write that was discarded")
			}
		}
		d = open(t, disk)
		defer d.close()
		disk.SetRoom(-1)
		d.put(15, 20)
		if err := d.fs.Wait(); err != nil || afterPowerCut(t, disk) != 20 {
			t.Errorf("%v; the disk has %d keys", err, afterPowerCut(t, disk))
		}
	})
}

func TestWritesAndReadsWaitForDescriptors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := spooltest.New()
		d := open(t, disk)
		defer d.close()
		d.put(0, 30)
		disk.FailOpens(syscall.EMFILE)
		d.put(30, 45)
		if err := d.fs.Stalled(); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("stalled by %v", err)
		}
		time.AfterFunc(time.Minute, func() { disk.FailOpens(nil) })
		if n, err := d.count(), d.fs.Wait(); n != 45 || err != nil || afterPowerCut(t, disk) != 45 {
			t.Errorf("%d keys: %v", n, err)
		}
	})
}

func TestAReadThatWaitsForADescriptorStallsTheStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := spooltest.New()
		d := open(t, disk)
		defer d.close()
		disk.FailOpens(syscall.EMFILE)
		ended := make(chan error)
		go func() {
			_, err := d.fs.Open("missing.sst")
			ended <- err
		}()
		synctest.Wait()
		if err := d.fs.Stalled(); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("while the read waits: stalled by %v", err)
		}
		disk.FailOpens(nil)
		if err := <-ended; errors.Is(err, syscall.EMFILE) || d.fs.Stalled() != nil {
			t.Errorf("the read has ended with %v, and the stall with %v", err, d.fs.Stalled())
		}
	})
}

// noCompactions is a disk that has room for all but the output of compactions.
type noCompactions struct {
	*spooltest.Disk
	attempts atomic.Int64
}

func (d *noCompactions) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == "pebble-compaction" {
		d.attempts.Add(1)
		return nil, syscall.ENOSPC
	}
	return d.Disk.Create(name, c)
}

func TestWritesThatWaitForACompactionStallAndEndWithStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := &noCompactions{Disk: spooltest.New()}
		d := open(t, disk)
		var writer sync.WaitGroup
		writer.Go(func() {
			for d.fs.Stalled() == nil && !d.fs.Behind() {
				d.put(0, 1)
				if err := d.Flush(); err != nil {
					t.Error(err)
				}
			}
		})
		time.Sleep(time.Minute)
		err, n := d.fs.Stalled(), disk.attempts.Load()
		if !errors.Is(err, syscall.ENOSPC) || n > 10 {
			t.Errorf("stalled by %v, after %d attempts", err, n)
		}
		d.fs.Stop()
		writer.Wait()
		d.close()
	})
}

func TestOtherErrorsAreFinalWithoutAPanic(t *testing.T) {
	t.Parallel()
	for want, harm := range map[string]func(*spooltest.Disk){
		syscall.EIO.Error():    func(d *spooltest.Disk) { d.FailOpens(syscall.EIO) },
		syscall.ENOSPC.Error(): func(d *spooltest.Disk) { d.FailSyncs(syscall.ENOSPC) },
		"was removed":          func(d *spooltest.Disk) { _ = d.RemoveAll("db") },
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := spooltest.New()
			d := open(t, disk)
			defer d.close()
			d.put(0, 1)
			harm(disk)
			d.put(1, 12)
			if err := d.failed.Load(); err == nil || !strings.Contains((*err).Error(), want) ||
				d.fs.Wait() == nil {
				t.Errorf("%s is not reported: %v", want, d.fs.Wait())
			}
		})
	}
}

// An open log takes writes although it has no name any more.
func TestNoWriteCountsAfterTheFolderIsRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := spooltest.New()
		d := open(t, disk)
		defer d.close()
		if err := disk.RemoveAll("db"); err != nil {
			t.Fatal(err)
		}
		if d.put(0, 1); d.fs.Wait() == nil || d.failed.Load() == nil {
			t.Error("the write has succeeded")
		}
	})
}

func TestNoWriteCountsAfterTheFolderIsReplacedByACopy(t *testing.T) {
	t.Chdir(t.TempDir())
	d := open(t, vfs.Default)
	defer d.close()
	if err := errors.Join(os.Rename("db", "gone"), os.CopyFS("db", os.DirFS("gone"))); err != nil {
		t.Fatal(err)
	}
	if d.put(0, 1); d.fs.Wait() == nil || d.failed.Load() == nil {
		t.Error("the write has succeeded")
	}
}

func TestNoWriteCountsAfterTheLogIsOverwritten(t *testing.T) {
	t.Chdir(t.TempDir())
	d := open(t, vfs.Default)
	defer d.close()
	d.put(0, 1)
	if err := os.Truncate("db/000002.log", 10); err != nil {
		t.Fatal(err)
	}
	if d.put(1, 2); d.fs.Wait() == nil || d.failed.Load() == nil {
		t.Error("the write has succeeded")
	}
}

func TestWhatAnotherProgramDoesToTheFolderIsNoticed(t *testing.T) {
	t.Parallel()
	for want, harm := range map[string]func(vfs.FS) error{
		"was removed": func(disk vfs.FS) error { return disk.Remove("db/MANIFEST-000001") },
		"copied into": func(disk vfs.FS) error {
			return vfs.Copy(disk, "db/MANIFEST-000001", "db/MANIFEST-000099")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := spooltest.New()
			d := open(t, disk)
			defer d.close()
			for range 3 { // the database makes and removes tables itself
				d.put(0, 10)
				if err := d.Compact(t.Context(), nil, []byte{0xff}, false); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Second)
			}
			if err := harm(disk); err != nil || d.failed.Load() != nil {
				t.Fatal(err, d.failed.Load())
			}
			time.Sleep(2 * time.Second)
			if err := d.failed.Load(); err == nil || !strings.Contains((*err).Error(), want) {
				t.Errorf("nothing says that a file %s", want)
			}
		})
	}
}

func TestARemovedFolderIsNoticedWithoutWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := spooltest.New()
		d := open(t, disk)
		defer d.close()
		if err := disk.RemoveAll("db"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if d.failed.Load() == nil {
			t.Error("nothing is reported")
		}
	})
}
