package lograte

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestLongKeysAreNotKept uses long keys, because a client identifier may have up to 64 KiB.
func TestLongKeysAreNotKept(t *testing.T) {
	const keys, size = 500, 64 << 10
	b := Budget[string]{Each: 1, All: keys, Period: time.Minute}
	now := time.Now()
	long := strings.Repeat("x", size)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for i := range keys {
		key := long + strconv.Itoa(i)
		if ok, _ := b.Take(now, key); !ok {
			t.Fatalf("key %d is refused", i)
		}
		if ok, _ := b.Take(now, key); ok {
			t.Fatalf("key %d is taken twice", i)
		}
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if kept := int64(after.HeapAlloc) - int64(before.HeapAlloc); kept > keys*size/10 {
		t.Errorf("%d keys of %d bytes keep %d bytes", keys, size, kept)
	}
	if ok, refused := b.Take(now.Add(time.Minute), "next"); !ok || refused != 1 {
		t.Errorf("next minute: %v, %d refused", ok, refused)
	}
}

func TestATenantLeavesUnitsForTheOthers(t *testing.T) {
	b := Budget[int]{Each: 1, All: 100, Period: time.Minute}
	now := time.Now()
	for _, c := range []struct {
		tenant string
		want   int
	}{{"greedy", 50}, {"other", 25}, {"", 25}} {
		got := 0
		for key := range 1000 {
			if ok, _ := b.TakeFor(now, c.tenant, key); ok {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%q got %d units, want %d", c.tenant, got, c.want)
		}
	}
}
