package disk_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/testkit/spooltest"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// putLater commits a value. The channel gets the result.
func putLater(t *testing.T, s store.Store, key string) chan error {
	t.Helper()
	done := make(chan error, 1)
	tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
	if err := tx.Put("t", key, []byte("x")); err != nil {
		t.Fatal(err)
	}
	s.Commit(tx)
	return done
}

func TestCommitsWaitOnAFullDiskAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	for _, sync := range []disk.Sync{disk.SyncAlways, disk.SyncNever} {
		synctest.Test(t, func(t *testing.T) { testFullDisk(t, sync) })
	}
}

func testFullDisk(t *testing.T, sync disk.Sync) {
	fs := spooltest.New()
	start := func() *disk.Store {
		s := openWith(t, "store", disk.Options{FS: fs, Sync: sync})
		startStore(t, s, store.Recovery{})
		return s
	}
	s := start()
	if err := <-putLater(t, s, "before"); err != nil {
		t.Fatal(err)
	}
	fs.SetRoom(0)
	done := putLater(t, s, "during")
	time.Sleep(time.Minute)
	if len(done) > 0 || !s.Full() || s.Stalled() == nil {
		t.Errorf("answered: %v, full: %v, stalled by %v", len(done) > 0, s.Full(), s.Stalled())
	}
	if s.Backup(io.Discard) == nil || s.Sync() == nil {
		t.Error("a backup or a sync reports success")
	}
	if err := s.Close(); err != nil || <-done == nil {
		t.Errorf("Close returns %v, or the commit that waited has succeeded", err)
	}

	s = start()
	if _, found, err := s.Get("t", "before"); !found || !s.Full() {
		t.Errorf("found: %v, %v; full: %v", found, err, s.Full())
	}
	done = putLater(t, s, "after")
	fs.SetRoom(-1)
	if err := <-done; err != nil || s.Full() {
		t.Errorf("with room again: %v; full: %v", err, s.Full())
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}

	s = start()
	if _, found, err := s.Get("t", "after"); !found || s.Close() != nil {
		t.Errorf("what was acknowledged after the stall is lost: %v", err)
	}
}

// Without cgo, Pebble's memtables and its cache are part of the heap that memory_limit bounds.
func TestMemtablesAndCacheFollowTheMemoryLimit(t *testing.T) {
	t.Parallel()
	sizes := map[int64]int{
		0: 4 << 20, 48_000_000: 1_500_000, 1 << 40: 16 << 20,
	}
	for limit, memtable := range sizes {
		fs := vfs.NewMem()
		s := openWith(t, "store", disk.Options{FS: fs, MemoryLimit: limit})
		names, err := fs.List("store")
		if err != nil || s.Close() != nil {
			t.Fatal(err)
		}
		var options string
		for _, name := range names {
			if strings.HasPrefix(name, "OPTIONS-") {
				options = string(read(fs, "store/"+name))
			}
		}
		for _, want := range []string{
			fmt.Sprintf(" mem_table_size=%d\n", memtable),
			fmt.Sprintf(" cache_size=%d\n", 4*memtable),
		} {
			if !strings.Contains(options, want) {
				t.Errorf("limit %d: Pebble's options lack %q", limit, want)
			}
		}
	}
}
