package memlimit

import (
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestGoMemoryLimitIsSetOnlyIfThePartOwnsTheProcess restores the limit, because other tests run in
// the same process.
func TestGoMemoryLimitIsSetOnlyIfThePartOwnsTheProcess(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	for _, c := range []struct {
		name  string
		owns  bool
		limit int64
		want  int64 // the limit of Go's runtime
	}{
		{"a library", false, 1, before},
		{"the command", true, 1 << 40, growthLimit(1 << 40)},
	} {
		log := &testenv.Buffer{}
		all := slog.New(mosqlog.New(log, config.Log{Types: config.LogAll}))
		m := New(all, broker.Make(), nothing, func() bool { return c.owns })
		p, err := m.Prepare(&config.Config{MemoryLimit: c.limit})
		if err != nil {
			t.Fatal(err)
		}
		p.Use()
		if err := m.Start(); err != nil {
			t.Fatal(err)
		}
		// The limit for "a library" is reached at once. The message in the log shows that the heap
		// was measured.
		seen := func() bool { return strings.Contains(log.String(), "is reached") }
		if c.owns {
			seen = func() bool { return debug.SetMemoryLimit(-1) != before }
		}
		testenv.Until(t, c.name+" looks at the memory", seen)
		if err := m.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if got := debug.SetMemoryLimit(-1); got != c.want {
			t.Errorf("%s: Go's memory limit is %d, want %d", c.name, got, c.want)
		}
	}
}

func TestGarbageIsCollectedOnlyInAnIdleProcess(t *testing.T) {
	t.Parallel()
	const mb = 1 << 20
	var y idleCollector
	now, allocated := time.Now(), uint64(100*mb)
	for _, step := range []struct {
		name                   string
		after                  time.Duration
		heap, live, free, more uint64 // more: bytes allocated since the last step
		want                   bool
	}{
		{"at the start nothing is known yet", 0, 40 * mb, 20 * mb, 0, 0, false},
		{"busy", tidyInterval, 40 * mb, 20 * mb, 0, 10 * mb, false},
		{"quiet, too early", tidyInterval / 2, 40 * mb, 20 * mb, 0, 0, false},
		{"quiet", tidyInterval / 2, 40 * mb, 20 * mb, 0, tidyQuiet / 2, true},
		{"quiet, but there is little", tidyInterval, 21 * mb, 20 * mb, 0, 0, false},
		{"quiet, and there is much again", tidyInterval, 30 * mb, 20 * mb, 0, 0, true},
		{"quiet, and much is free", tidyInterval, 21 * mb, 20 * mb, 5 * mb, 0, true},
	} {
		now, allocated = now.Add(step.after), allocated+step.more
		if got := y.due(now, step.heap, step.live, step.free, allocated); got != step.want {
			t.Errorf("%s: %v", step.name, got)
		}
	}
}

func TestRoomLeavesMemoryForNewClients(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ limit, heap, want int64 }{
		{0, 1000, -1}, // no limit
		{1600, 400, 1000},
		{1600, 1390, 100}, // near the limit, but some of the heap may be garbage
		{1600, 1401, 0},   // the rest is for new clients
		{1600, 2000, 0},
	} {
		if got := room(c.limit, c.heap); got != c.want {
			t.Errorf("limit %d, heap %d: %d, want %d", c.limit, c.heap, got, c.want)
		}
	}
}

// An idle process allocates nothing, so Go itself would keep the garbage for two minutes.
func TestRefusingEndsWhenTheMemoryIsGarbage(t *testing.T) {
	const size = 64 << 20
	held := make([]byte, size)
	m := New(slog.New(slog.DiscardHandler), broker.Make(), nothing, library)
	m.limit.Store(size)
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close(t.Context()) }()
	testenv.Until(t, "the limit is reached", func() bool { return m.Short() != nil })
	runtime.KeepAlive(held)
	testenv.Until(t, "the limit is no longer reached", func() bool { return m.Short() == nil })
}

func TestRefusingMessagesBelowTheLimitIsShown(t *testing.T) {
	const size = 128 << 20
	held := make([]byte, size*7/8)
	log := &testenv.Buffer{}
	m := New(slog.New(slog.NewTextHandler(log, nil)), broker.Make(), nothing, library)
	m.limit.Store(size)
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close(t.Context()) }()
	testenv.Until(t, "it is shown", func() bool {
		return fmt.Sprint(m.Short()) == nearText && strings.Contains(log.String(), nearText)
	})
	runtime.KeepAlive(held)
	testenv.Until(t, "it is over", func() bool { return m.Short() == nil })
}

func TestRefusingIsShownInThePauseAfterACollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 128 << 20
		var exempt atomic.Int64
		m := New(slog.New(slog.DiscardHandler), broker.Make(), exempt.Load, library)
		m.limit.Store(size)
		held := make([]byte, size*7/8)
		if err := m.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = m.Close(t.Context()) }()
		time.Sleep(limitInterval / 2)
		for _, refuses := range []bool{true, false, true} {
			if exempt.Store(size); refuses {
				exempt.Store(0)
			}
			time.Sleep(limitInterval)
			if err := m.Short(); err != nil != refuses {
				t.Fatalf("refuses: %v, shown: %v", refuses, err)
			}
		}
		runtime.KeepAlive(held)
	})
}

func nothing() int64 { return 0 }
func library() bool  { return false }

func TestARunningHashDoesNotCount(t *testing.T) {
	hash := make([]byte, 46<<20)
	m := New(slog.New(slog.DiscardHandler), broker.Make(), func() int64 { return 46 << 20 },
		library)
	sample := memorySamples()
	if got, all := m.measure(sample), sample[heapBytes].Value.Uint64(); got != all-46<<20 {
		t.Errorf("%d of %d bytes count", got, all)
	}
	runtime.KeepAlive(hash)
}

func TestWhatIsAllocatedDuringACollectionIsJudgedByTheNext(t *testing.T) {
	const limit = 128 << 20
	m := New(slog.New(slog.DiscardHandler), broker.Make(), nothing, func() bool { return true })
	sample := memorySamples()
	counted := func() int64 { return int64(m.withoutGarbage(m.measure(sample), sample, limit)) }
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	counted()
	held := make([]byte, limit)
	runtime.GC()
	if got := counted(); got > growthLimit(limit) {
		t.Errorf("after one collection, %d bytes count", got)
	}
	runtime.GC()
	if got := counted(); got < limit {
		t.Errorf("after two collections, only %d bytes count", got)
	}
	runtime.KeepAlive(held)
}
