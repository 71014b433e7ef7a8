package auth

import (
	"context"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
)

// together lets 20 hashes wait at a gate, and returns how many run at the same time at most. Each
// takes a tenth of spareAfter, and needs this much memory, in KiB.
func together(t *testing.T, g *Gate, memory uint32) (most int64) {
	var running atomic.Int64
	var done sync.WaitGroup
	for range 20 {
		done.Go(func() {
			leave, err := g.enter(context.Background(), named("joe"), memory)
			if err != nil {
				t.Error(err)
				return
			}
			running.Add(1)
			<-time.After(spareAfter / 10)
			running.Add(-1)
			leave()
		})
	}
	for range 20 {
		synctest.Wait()
		most = max(most, running.Load())
		<-time.After(spareAfter / 10)
	}
	done.Wait()
	return most
}

func TestHashesShareMemoryAndProcessors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name             string
		processors       int
		bytes, heapLimit int64
		memory           uint32
		matched          bool
		want             int64
	}{
		{"by default", 16, 0, 0, newMemory, true, 4},
		{"larger than the limit", 16, 0, 0, 47104, true, 1},
		{"a large memory_limit", 16, 0, 1 << 30, newMemory, true, 4},
		{"a small memory_limit", 16, 0, 128 << 20, newMemory, true, 2},
		{"a tiny memory_limit", 16, 0, 1, newMemory, true, 1},
		{"auth_hash_memory", 16, 70 << 20, 128 << 20, newMemory, true, 10},
		{"no memory", 16, 0, 0, 0, false, 15},
		{"guesses leave a processor free", 2, 0, 0, newMemory, false, 1},
		{"right passwords that wait take it", 2, 0, 0, newMemory, true, 2},
		{"one processor", 1, 0, 0, newMemory, true, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGate(c.processors)
			g.SetMemory(c.bytes, c.heapLimit)
			g.matched.Store(c.matched)
			if got := together(t, g, c.memory); got != c.want {
				t.Errorf("%s: %d hashes at the same time, want %d", c.name, got, c.want)
			}
		})
	}
}

// The test is not parallel, because it measures the heap of the process.
func TestHashesLeaveNoGarbage(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	runtime.GC()
	g, before := NewGate(), heap()
	h, err := g.NewHash(t.Context(), named("joe"), Argon2id, []byte("right"))
	if err != nil {
		t.Fatal(err)
	}
	for _, password := range []string{"wrong", "right"} {
		ok, err := g.Matches(t.Context(), &Request{named("joe"), []byte(password)}, h)
		if err != nil || ok != (password == "right") || g.matched.Load() != ok {
			t.Errorf("%s: %v, %v", password, ok, err)
		}
	}
	done := g.compute(new(broker.Client), 8)
	during := g.Held()
	if done(); during != 8<<10 || g.Held() != 0 {
		t.Errorf("%d bytes are held during a hash, and %d after it", during, g.Held())
	}
	if after := heap(); after > before+newMemory<<10/2 {
		t.Errorf("the heap has grown from %d to %d bytes", before, after)
	}
}
