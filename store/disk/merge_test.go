package disk

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// withRetained returns a database that has the values in one table file, by their topics.
func withRetained(t testing.TB, values map[string][]byte) *pebble.DB {
	t.Helper()
	db, err := pebble.Open("", &pebble.Options{
		FS: vfs.NewMem(), Logger: integrity.Silent{}, MemTableSize: 64 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	for name, value := range values {
		if err := db.Set(retainedKey(nil, name), value, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Flush(); err != nil {
		t.Fatal(err)
	}
	return db
}

func TestAScanOfAllShardsIsInOrderAndHoldsFewBlocks(t *testing.T) {
	t.Parallel()
	random, values := testenv.Random(t), make(map[string][]byte)
	for i := range 20 * store.Shards {
		size := random.IntN(50)
		if random.IntN(100) == 0 {
			size = random.IntN(2 * maxReadAhead)
		}
		values[fmt.Sprint("t", i)] = bytes.Repeat([]byte{byte(i)}, size)
	}
	db := withRetained(t, values)
	var got []string
	err := inOrder(db, kindRetained, nil, nil, func(key, value []byte) error {
		got = append(got, string(key))
		if !bytes.Equal(value, values[string(key)]) {
			t.Errorf("%s has a wrong value of %d bytes", key, len(value))
		}
		if len(got)%1000 != 1 {
			return nil
		}
		if open := db.Metrics().TableIters; open > 4 {
			t.Errorf("%d iterators hold a block each", open)
		}
		return nil
	})
	if err != nil || !slices.Equal(got, slices.Sorted(maps.Keys(values))) {
		t.Errorf("got %d of %d keys, or in a wrong order: %v", len(got), len(values), err)
	}
}

func BenchmarkScanOfAllShards(b *testing.B) {
	values := make(map[string][]byte)
	for i := range 100_000 {
		values[fmt.Sprint("t", i)] = make([]byte, 300)
	}
	db := withRetained(b, values)
	for _, limit := range []int{50, 1000, len(values)} {
		b.Run(fmt.Sprint(limit), func(b *testing.B) {
			for b.Loop() {
				left := limit
				_ = inOrder(db, kindRetained, nil, nil, func(_, _ []byte) error {
					left--
					if left == 0 {
						return errEnough
					}
					return nil
				})
			}
		})
	}
}
