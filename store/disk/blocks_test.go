package disk

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// openPlaced opens a database that writes one file for each Flush, with places or without them.
func openPlaced(t *testing.T, fs vfs.FS, hasPlaces bool) *pebble.DB {
	t.Helper()
	o := &pebble.Options{
		FS: fs, Logger: integrity.Silent{}, FormatMajorVersion: SyncAlways.libraryFormat(),
		DisableAutomaticCompactions: true, L0StopWritesThreshold: 1000,
	}
	if hasPlaces {
		indexPlaces(o)
	}
	db, err := pebble.Open("", o)
	mustSucceed(t, err)
	return db
}

// readKeys returns the keys and the sizes of their values, and how many bytes of blocks were read.
func readKeys(t *testing.T, db *pebble.DB, o *pebble.IterOptions) (all []string, loaded uint64) {
	t.Helper()
	it, err := db.NewIter(o)
	mustSucceed(t, err)
	for it.First(); it.Valid(); it.Next() {
		all = append(all, fmt.Sprintf("%x:%d", it.Key(), len(it.Value())))
	}
	loaded = it.Stats().InternalStats.BlockBytes
	mustSucceed(t, it.Close())
	return all, loaded
}

func entriesOf(ref store.Ref) *pebble.IterOptions {
	return inSession(refKey(nil, kindEntry, ref), refKey(nil, kindEntry, ref+1))
}

func TestPlacesAreThoseThatFilesHave(t *testing.T) {
	t.Parallel()
	key := entryKey(nil, kindEntry, store.RefOf(0xAB, 0x07060504030201), 9)
	got, _ := placeMapper{}.MapPointKey(pebble.InternalKey{UserKey: key}, nil)
	if placeProperty != "unio.place" || got.Lower != 0x51AB060504030201 {
		t.Errorf("the place %x needs another name than %s", got.Lower, placeProperty)
	}
}

func TestAReadLoadsNoLargeMessageOfAnotherSession(t *testing.T) {
	t.Parallel()
	db, image := openPlaced(t, vfs.NewMem(), true), make([]byte, 100_000)
	defer db.Close()
	random := testenv.Random(t)
	for i := range image { // It cannot be compressed.
		image[i] = byte(random.Uint32())
	}
	for ordinal := range uint64(3) {
		for number, value := range map[uint64][]byte{1: image, 2: {1}, 3: image} {
			key := entryKey(nil, kindEntry, store.RefOf(5, number), ordinal)
			mustSucceed(t, db.Set(key, value, pebble.NoSync))
		}
		mustSucceed(t, db.Flush())
	}
	for _, o := range []*pebble.IterOptions{entriesOf(store.RefOf(5, 2)), inKind(kindValue)} {
		if _, loaded := readKeys(t, db, o); loaded >= uint64(len(image)) {
			t.Errorf("a read from %x has loaded %d bytes", o.LowerBound, loaded)
		}
	}
}

func TestPlacesHideNoKeyAndNoDeletion(t *testing.T) {
	t.Parallel()
	fs, random := vfs.NewMem(), testenv.Random(t)
	anyRef := func() store.Ref { // Some numbers differ only in the byte that a place lacks.
		return store.RefOf(byte(random.IntN(3)), random.Uint64N(2)<<48|random.Uint64N(4))
	}
	for range 12 {
		db := openPlaced(t, fs, random.IntN(4) > 0)
		for range 60 {
			ref := anyRef()
			key := entryKey(nil, kindEntry, ref, random.Uint64N(5))
			switch n := random.IntN(60); {
			case n == 0:
				shard := wholeShard(ref.Shard())
				mustSucceed(t, db.DeleteRange(shard.LowerBound, shard.UpperBound, nil))
			case n < 20:
				mustSucceed(t, db.Delete(key, nil))
			default:
				mustSucceed(t, db.Set(key, make([]byte, random.IntN(6000)), nil))
			}
		}
		mustSucceed(t, db.Flush())
		for range 10 {
			o := entriesOf(anyRef())
			plain := &pebble.IterOptions{LowerBound: o.LowerBound, UpperBound: o.UpperBound}
			want, _ := readKeys(t, db, plain)
			if got, _ := readKeys(t, db, o); !slices.Equal(got, want) {
				t.Fatalf("a session has %q, want %q", got, want)
			}
		}
		want, _ := readKeys(t, db, nil)
		if got, _ := readKeys(t, db, inKind(kindEntry)); !slices.Equal(got, want) {
			t.Fatalf("the kind has %q, want %q", got, want)
		}
		mustSucceed(t, db.Close())
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
