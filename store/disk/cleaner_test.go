package disk

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store"
)

// openDatabase returns an empty database in memory.
func openDatabase(t *testing.T, fs vfs.FS) *pebble.DB {
	t.Helper()
	db, err := pebble.Open("store", &pebble.Options{FS: fs, Logger: integrity.Silent{}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

func TestTheCleanerDeletesOnlyTheKeysOfTheEndedSession(t *testing.T) {
	t.Parallel()
	c := cleaner{db: openDatabase(t, vfs.NewMem()), shrunk: new(shrinkage)}
	ended, next := store.RefOf(3, 1), store.RefOf(3, 2)
	stays := map[string]bool{
		string(refKey(nil, kindGarbage, ended)): false,
		string(subscriptionKey(nil, next, "a")): true,
	}
	for i := range cleanKeys() + 1 { // They need two steps.
		stays[string(subscriptionKey(nil, ended, fmt.Sprint(i)))] = false
	}
	var err error
	for key := range stays {
		err = errors.Join(err, c.db.Set([]byte(key), []byte{0}, pebble.NoSync))
	}
	if err := errors.Join(err, c.cleanSession(&remains{ref: ended})); err != nil {
		t.Fatal(err)
	}
	for key, want := range stays {
		if value, err := get(c.db, []byte(key)); err != nil || (value != nil) != want {
			t.Errorf("key %x has %x, %v", key, value, err)
		}
	}
	if c.shrunk[3].Load() == 0 {
		t.Error("the deleted bytes are not counted")
	}
}

func TestOrphansStayForTheNextOwnerIfTheShardIsLost(t *testing.T) {
	t.Parallel()
	c := cleaner{
		orphaned: func(_ store.Ref, _ []store.Delivery, done func()) { done() },
		commit:   func(tx *store.Tx) { tx.Done(store.ErrNotOwner) },
	}
	r := remains{orphans: []store.Delivery{{Ordinal: 4}, {Ordinal: 9}}}
	if err := c.handOver(&r); err != nil || r.kept != 9 {
		t.Errorf("the deliveries up to %d are kept: %v", r.kept, err)
	}
}
