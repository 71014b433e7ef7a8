package disk_test

import (
	"errors"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// Close waits for a Scan, and the function of the Scan reads meanwhile. Nobody may wait for ever.
func TestCloseEndsAScan(t *testing.T) {
	t.Parallel()
	s := open(t, vfs.NewMem())
	startStore(t, s, store.Recovery{})
	committed(t, s, func(tx *store.Tx) {
		for _, key := range []string{"a", "b"} {
			if err := tx.Put("t", key, nil); err != nil {
				t.Error(err)
			}
		}
	})
	closed := make(chan error, 1)
	seen := 0
	err := s.Scan(store.Range{Table: "t"}, func(key string, _ []byte) bool {
		seen++
		go func() { closed <- s.Close() }()
		for err := error(nil); !errors.Is(err, store.ErrClosed); {
			_, _, err = s.Get("t", key)
		}
		return true
	})
	if !errors.Is(err, store.ErrClosed) || seen != 1 {
		t.Errorf("Scan returned %v after %d keys, want ErrClosed after one", err, seen)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

func TestStoreWithOnlyValuesIsNotEmpty(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	c := &disk.Content{Values: []store.Value{{Table: "t", Key: "k"}}}
	if err := disk.Import(dir, c, disk.NewFolder{}); err != nil {
		t.Fatal(err)
	}
	if err := disk.CheckEmpty(dir); !errors.Is(err, disk.ErrNotEmpty) {
		t.Errorf("got %v, want ErrNotEmpty", err)
	}
}

func TestAStoreWithBloomFiltersOpensWithoutManyValues(t *testing.T) {
	t.Parallel()
	fs, keys := vfs.NewMem(), []string{"a", "b", "c"}
	for i, many := range []bool{true, false, true} {
		s := openWith(t, "store", disk.Options{FS: fs, ManyValues: many})
		startStore(t, s, store.Recovery{})
		err := <-putLater(t, s, keys[i])
		if err := errors.Join(err, s.Purge(t.Context(), "t", keys[i])); err != nil { // into a file
			t.Fatal(err)
		}
		for j, key := range keys {
			if _, found, err := s.Get("t", key); err != nil || found != (j <= i) {
				t.Errorf("run %d, key %s: %v, %v", i, key, found, err)
			}
		}
		closed(t, s)
	}
}

func TestAScanSeesNoHalfOfADeletedValue(t *testing.T) {
	t.Parallel()
	s := open(t, vfs.NewMem())
	startStore(t, s, store.Recovery{})
	defer closed(t, s)
	var done atomic.Bool
	var scanning sync.WaitGroup
	defer scanning.Wait()
	defer done.Store(true)
	scanning.Go(func() {
		for !done.Load() {
			if err := s.Scan(store.Range{Table: "t"}, func(key string, data []byte) bool {
				if string(data) != "x" {
					t.Errorf("%q has %q", key, data)
				}
				return true
			}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for i := 0; i < 1000 && !t.Failed(); i++ {
		committed(t, s, func(tx *store.Tx) {
			for k := range 20 {
				if key := strconv.Itoa(k); i%2 == 1 {
					tx.Delete("t", key)
				} else if err := tx.Put("t", key, []byte("x")); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
