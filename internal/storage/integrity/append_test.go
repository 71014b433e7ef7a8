package integrity

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/spool"
)

// The commits take both ways to the disk: an appender, and ordinary calls if they are large or the
// log needs padding.
func TestProgressHasEachCommitWhenItReturns(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	tracker, err := Track(vfs.Default, dir, nil, log)
	if err != nil {
		t.Fatal(err)
	}
	defer tracker.Close()
	fsys := spool.New(tracker, dir, "test", log)
	db, err := fsys.OpenDB(dir, &pebble.Options{FS: fsys, Logger: Silent{}}, 0,
		func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		fsys.Stop()
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	var size int64
	for n := range 100 {
		value := make([]byte, 700)
		if n%40 == 39 {
			value = make([]byte, 50<<10)
		}
		if err := db.Set(fmt.Append(nil, n), value, pebble.Sync); err != nil {
			t.Fatal(err)
		}
		e := syncedLog(t, dir)
		if e.size < size+int64(len(value)) {
			t.Fatalf("commit %d: PROGRESS has moved from %d to %d", n, size, e.size)
		}
		size = e.size
	}
}

// syncedLog returns what PROGRESS says about the first log, and checks it against the file.
func syncedLog(t *testing.T, dir string) extent {
	t.Helper()
	const name = "000002.log"
	extents, err := readProgress(vfs.Default, dir)
	i := indexOf(extents, name)
	if i < 0 {
		t.Fatalf("PROGRESS has %v: %v", extents, err)
	}
	damage, err := extents[i].check(vfs.Default, filepath.Join(dir, name))
	if err := errors.Join(damage, err); err != nil {
		t.Fatal(err)
	}
	return extents[i]
}
