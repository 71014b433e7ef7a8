package broker

import (
	"sync/atomic"
	"time"
)

// Latency is a duration that the broker measures. Two clock reads for each message would be too
// expensive, so a busy broker measures one of 32 reads from sockets. A broker with up to 32 reads
// in a second measures them all. Authentications are always measured.
type Latency uint8

// The latencies.
const (
	// from a PUBLISH to the write to its subscribers; without messages that go through the store
	DeliveryLatency       Latency = iota
	AckLatency                    // from a PUBLISH to its PUBACK or PUBREC
	CommitLatency                 // of a transaction of the store
	AuthenticationLatency         // until the Authenticator has decided, with all AUTH
	latencies
)

// Latencies is the number of latencies. Each is less than it.
const Latencies = int(latencies)

// timedBatches decides which uses of a pooled batch measure latencies: so many at the beginning of
// each second, and then one in so many.
const timedBatches = 32

// LatencyBounds are the upper bounds of the buckets of a Histogram. The last bucket has none.
var LatencyBounds = [...]time.Duration{
	25 * time.Microsecond, 50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond,
	500 * time.Microsecond, time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
	10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond,
	250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2500 * time.Millisecond,
	5 * time.Second, 10 * time.Second,
}

// Histogram has the number of measured durations for each bucket of LatencyBounds.
type Histogram struct {
	Buckets [len(LatencyBounds) + 1]int64 // a duration is in one bucket only
	Sum     time.Duration
}

type histogram struct {
	buckets [len(LatencyBounds) + 1]atomic.Int64
	sum     atomic.Int64
}

// observe adds the time since the beginning of something.
func (n *counters) observe(l Latency, since time.Time) {
	d, i := time.Since(since), 0
	for i < len(LatencyBounds) && d > LatencyBounds[i] {
		i++
	}
	n.latencies[l].buckets[i].Add(1)
	n.latencies[l].sum.Add(int64(d))
}

func (h *histogram) read(into *Histogram) {
	load(into.Buckets[:], h.buckets[:])
	into.Sum = time.Duration(h.sum.Load())
}

// timesAcks reports whether the acknowledgements of the batch are to be measured: it is one of the
// sampled batches, and has received a PUBLISH at QoS 1 or 2.
func (bt *batch) timesAcks() bool { return bt.timed && bt.has(publishReceived+1, 2) }
