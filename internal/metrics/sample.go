package metrics

import (
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store/disk"
)

// source is where all samples come from.
type source struct {
	Sources
	broker  *broker.Broker
	queues  *queues
	started time.Time
	version string
	heapMax atomic.Int64 // the highest heap of any sample
}

// sample holds all numbers at one moment.
type sample struct {
	broker.Stats
	uptime    int64 // seconds
	heap      int64 // size of the heap in bytes
	heapMax   int64 // the highest heap of any sample
	version   string
	goVersion string

	// only after takeAll
	listeners []broker.ListenerStats
	features  map[any]any // what each Source has said
	store     *disk.Stats // nil: nothing is kept on a disk
	queues    *waiting    // nil: not known yet

	source *source
	memory []metrics.Sample
}

// heapObjects is the memory of all objects in use and of garbage that is not swept yet. Reading it
// does not stop the program.
const heapObjects = "/memory/classes/heap/objects:bytes"

func (s *source) newSample() sample {
	return sample{
		source: s, version: s.version, goVersion: runtime.Version(),
		memory: []metrics.Sample{{Name: heapObjects}},
	}
}

// take reads the numbers that $SYS needs. It allocates nothing.
func (s *sample) take(now time.Time) {
	s.Stats = s.source.broker.Stats()
	s.uptime = int64(now.Sub(s.source.started) / time.Second)
	metrics.Read(s.memory)
	if v := s.memory[0].Value; v.Kind() == metrics.KindUint64 {
		s.heap = int64(v.Uint64())
	}
	peak := &s.source.heapMax
	for s.heapMax = peak.Load(); s.heap > s.heapMax; s.heapMax = peak.Load() {
		peak.CompareAndSwap(s.heapMax, s.heap)
	}
}

// takeAll reads all numbers.
func (s *sample) takeAll(now time.Time) {
	s.take(now)
	from := s.source
	s.listeners = from.broker.ListenerStats()
	s.features, s.store, s.queues = make(map[any]any), nil, from.queues.latest.Load()
	if from.Store != nil {
		if stats, ok := from.Store(); ok {
			s.store = &stats
		}
	}
}

// disconnected returns the number of sessions without a connection. The two numbers are not read at
// the same moment, so the difference could be negative.
func (s *sample) disconnected() int64 { return max(s.Sessions-s.Connections, 0) }

// storeFull returns 1 if the store is full, and else 0.
func (s *sample) storeFull() int64 {
	if s.StoreFull {
		return 1
	}
	return 0
}

// plainSubscriptions returns the number of subscriptions without the shared ones, as Mosquitto's
// topic has it.
func (s *sample) plainSubscriptions() int64 { return max(s.Subscriptions-s.SharedSubscriptions, 0) }

// offlineClients is disconnected without the sessions of bridges and flows.
func (s *sample) offlineClients() int64 {
	return max(s.disconnected()-s.Mailboxes, 0)
}
