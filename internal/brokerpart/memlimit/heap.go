// Package memlimit implements memory_limit. It measures the heap of the process, and makes the
// engine refuse work that would make the heap too large.
package memlimit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/part"
)

// The values that are read from Go's runtime, in the order of memorySamples.
const (
	// bytes of all objects, including garbage that is not collected yet; memory_limit applies to it
	heapBytes      = iota
	liveBytes      // bytes of the objects that were in use at the last garbage collection
	allocatedBytes // bytes that were ever allocated
	freeBytes      // free bytes that were not returned to the operating system
	collections    // garbage collections that have ended
)

func memorySamples() []metrics.Sample {
	return []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
	}
}

// floatingGarbage estimates by how much liveBytes is too large. The collector counts as live all
// that is allocated while it runs, and near the limit it runs all the time. Without this amount,
// liveBytes is what was in use when the last collection began.
type floatingGarbage struct {
	bytes                  uint64
	allocated, collections uint64 // These are the totals at the last update.
}

// update sets bytes to what was allocated for each collection since the last update.
func (f *floatingGarbage) update(allocated, collections uint64) {
	f.bytes = (allocated - f.allocated) / max(collections-f.collections, 1)
	f.allocated, f.collections = allocated, collections
}

// idleCollector decides when to collect garbage in an idle process. Go itself waits until there is
// as much garbage as memory in use, or for two minutes, and returns memory to the operating system
// slowly. So without the idleCollector, an idle broker would keep the garbage from the handshakes
// of its clients for a long time.
type idleCollector struct {
	next      time.Time
	allocated uint64
}

const (
	tidyInterval = 5 * time.Second
	// a process is idle if it allocates fewer bytes than this in an interval
	tidyQuiet = 256 << 10
	// with fewer bytes of garbage and free memory than this, a collection is not worth it
	tidyWorth = 1 << 20
)

// due reports whether garbage should be collected now.
func (y *idleCollector) due(now time.Time, heap, live, free, allocated uint64) bool {
	if now.Before(y.next) {
		return false
	}
	quiet := allocated-y.allocated < tidyQuiet && !y.next.IsZero()
	y.next, y.allocated = now.Add(tidyInterval), allocated
	return quiet && heap+free > live+live/16+tidyWorth
}

// The time between two measurements of the heap, without memory_limit and with it.
const (
	memoryInterval = time.Second
	limitInterval  = 100 * time.Millisecond
)

// Watch is the part of a server that implements memory_limit.
type Watch struct {
	// Users, if it is set before Start, returns what holds memory.
	Users func() []part.MemoryUser

	log         *slog.Logger
	broker      *broker.Broker
	exempt      func() int64
	ownsProcess func() bool

	limit   atomic.Int64
	short   atomic.Bool   // the limit is reached
	near    atomic.Bool   // see setNear
	done    chan struct{} // closed by Close
	running sync.WaitGroup

	floating floatingGarbage // Only the goroutine of watch uses it.
}

// New returns a Watch that makes b refuse work when the heap of the process is too large. exempt
// returns the bytes that do not count, because they have a bound of their own and are free soon.
// ownsProcess reports, from Start on, whether the process contains only the broker. Watch then sets
// the limit of Go's runtime, too, and collects garbage when the process is idle.
func New(log *slog.Logger, b *broker.Broker, exempt func() int64, ownsProcess func() bool) *Watch {
	return &Watch{
		log: log, broker: b, exempt: exempt, ownsProcess: ownsProcess, done: make(chan struct{}),
	}
}

// Prepare implements part.Part.
func (m *Watch) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() { m.limit.Store(cfg.MemoryLimit) }}, nil
}

// Start implements part.Part.
func (m *Watch) Start() error {
	m.running.Go(m.watch)
	return nil
}

// Close implements part.Part.
func (m *Watch) Close(context.Context) error {
	close(m.done)
	m.running.Wait()
	return nil
}

// watch measures the heap, compares it with memory_limit, and collects garbage, until Close.
func (m *Watch) watch() {
	t := time.NewTimer(limitInterval)
	defer t.Stop()
	sample := memorySamples()
	var tidy idleCollector
	limit := int64(-1)      // not read yet
	var collected time.Time // when the pause after a collection ends
	for {
		select {
		case <-t.C:
		case <-m.done:
			return
		}
		heap := m.measure(sample)
		if m.ownsProcess() && tidy.due(time.Now(), heap, sample[liveBytes].Value.Uint64(),
			sample[freeBytes].Value.Uint64(), sample[allocatedBytes].Value.Uint64()) {
			debug.FreeOSMemory() // the next measurement shows the smaller heap
		}
		if now := m.limit.Load(); now != limit {
			limit = now
			if m.ownsProcess() {
				setMemoryLimit(limit)
			}
		}
		interval := memoryInterval
		if limit > 0 {
			interval = limitInterval
		}
		t.Reset(clock.UntilBeat(time.Now(), interval))
		heap = m.withoutGarbage(heap, sample, limit)
		m.broker.SetRoom(room(limit, int64(heap)))
		if limit > 0 && int64(heap) > growthLimit(limit) && time.Now().After(collected) {
			collected = collect()
			heap = m.withoutGarbage(m.measure(sample), sample, limit)
			m.broker.SetRoom(room(limit, int64(heap)))
		}
		m.setNear(room(limit, int64(heap)) == 0)
		short := limit > 0 && heap > uint64(limit)
		if m.short.Swap(short) == short {
			continue
		}
		m.broker.SetShort(short)
		if short {
			m.log.Error(m.withUsers(fmt.Errorf("memory_limit of %d bytes is reached: new clients, "+
				"and messages that would have to be stored, are refused", limit)).Error())
		} else {
			m.log.Warn(fmt.Sprintf("memory_limit of %d bytes is no longer reached", limit))
		}
	}
}

const nearText = "seven eighths of memory_limit are in use, so messages that must be stored and " +
	"large packets are refused"

// setNear notes whether the heap is beyond growthLimit.
func (m *Watch) setNear(near bool) {
	switch {
	case m.near.Swap(near) == near:
	case near:
		m.log.Error(m.withUsers(errors.New(nearText)).Error() + "; raise the limit, or free memory")
	default:
		m.log.Warn("memory_limit leaves room for messages again")
	}
}

// measure reads the samples, and returns the size of the heap without what is exempt.
func (m *Watch) measure(sample []metrics.Sample) uint64 {
	exempt := m.exempt()
	metrics.Read(sample)
	m.floating.update(sample[allocatedBytes].Value.Uint64(), sample[collections].Value.Uint64())
	heap := sample[heapBytes].Value.Uint64()
	return heap - min(heap, uint64(max(exempt, m.exempt())))
}

// withoutGarbage corrects a size of the heap that is beyond growthLimit only by garbage. Otherwise
// one client that makes much garbage would get all others refused. Go's own limit keeps the
// collector running at this size, so its last result is recent. If the heap grows by half the limit
// nevertheless, the garbage counts.
func (m *Watch) withoutGarbage(heap uint64, sample []metrics.Sample, limit int64) uint64 {
	if limit <= 0 || !m.ownsProcess() || int64(heap) > limit+limit/2 {
		return heap
	}
	exempt := sample[heapBytes].Value.Uint64() - heap
	live := sample[liveBytes].Value.Uint64()
	live -= min(live, exempt+m.floating.bytes)
	return min(heap, max(live, uint64(growthLimit(limit))))
}

// collect collects garbage, and returns when that may be done again. A broker that refuses work
// allocates little, so Go itself might keep the garbage for minutes.
func collect() (next time.Time) {
	began := time.Now()
	runtime.GC()
	return time.Now().Add(max(time.Second, 10*time.Since(began)))
}

// Short returns an error while work is refused because of memory_limit.
func (m *Watch) Short() error {
	switch {
	case m.short.Load():
		return m.withUsers(fmt.Errorf(
			"memory_limit of %d bytes is reached, so new clients are refused", m.limit.Load()))
	case m.near.Load():
		return m.withUsers(errors.New(nearText))
	}
	return nil
}

func (m *Watch) withUsers(short error) error {
	if m.Users == nil {
		return short
	}
	return WithUsers(short, m.Users())
}

// growthLimit returns the size of the heap up to which queues and similar data may grow. The rest
// is for new clients.
func growthLimit(limit int64) int64 { return limit - limit/8 }

// room returns how many bytes queues and similar data may grow until the next measurement; negative
// if there is no limit. Below growthLimit much of the heap may be garbage, so there is always some
// room left.
func room(limit, heap int64) int64 {
	left := growthLimit(limit) - heap
	switch {
	case limit <= 0:
		return -1
	case left < 0:
		return 0
	default:
		return max(left, limit/16)
	}
}

// setMemoryLimit makes Go collect garbage more often when the heap gets near growthLimit. Otherwise
// work might be refused only because of garbage. Without a limit, GOMEMLIMIT stays in force.
// Without either, garbage must not fill the cgroup.
func setMemoryLimit(limit int64) {
	container := resources.Container()
	switch {
	case limit > 0:
		debug.SetMemoryLimit(growthLimit(limit))
	case container != resources.Unlimited && os.Getenv("GOMEMLIMIT") == "":
		debug.SetMemoryLimit(int64(container / 4 * 3))
	}
}
