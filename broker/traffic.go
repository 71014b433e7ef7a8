package broker

import (
	"math/bits"
	"sync/atomic"

	"github.com/uniomq/unio/mqtt"
)

// metric is the index of a number that batches count. Some numbers are groups: then the metric is
// that of the first, and a packet type, a QoS or an Action is added to it.
type metric uint8

const (
	packetsReceived metric = 0                             // by mqtt.Type
	packetsSent            = packetsReceived + PacketTypes // by mqtt.Type
	publishReceived        = packetsSent + PacketTypes     // by QoS
	publishSent            = publishReceived + 3           // by QoS
	bytesReceived          = publishSent + 3
	bytesSent              = bytesReceived + 1
	payloadReceived        = bytesSent + 1
	payloadSent            = payloadReceived + 1
	unrouted               = payloadSent + 1
	inFlight               = unrouted + 1 // can also become smaller
	// what was allowed and what was denied, by 2*Action; no Action is 0
	judgements = inFlight - 1
	metrics    = judgements + 2*metric(Actions)
)

// A bit of traffic.touched stands for each metric. This does not compile if there are too many.
const _ = uint(64 - metrics)

// traffic is what one batch adds to the counters.
type traffic struct {
	n       [64]int64
	touched uint64 // a bit for each n that may differ from 0
}

// count adds n to a number.
func (t *traffic) count(i metric, n int64) {
	t.n[i&63] += n
	t.touched |= 1 << (i & 63)
}

// has reports whether one of several numbers was counted, from i on.
func (t *traffic) has(i metric, several int) bool {
	return t.touched>>i&(1<<several-1) != 0
}

// judged counts an answer of the Authorizer, and returns it.
func (t *traffic) judged(a Action, allowed bool) bool {
	t.count(judgement(a, allowed), 1)
	return allowed
}

// judgement returns the metric of an answer of the Authorizer.
func judgement(a Action, allowed bool) metric {
	i := judgements + 2*metric(a)
	if !allowed {
		i++
	}
	return i
}

// stripes is how many copies of the traffic counters there are. Batches that run at the same time
// mostly use different ones, so that processors do not wait for each other's memory.
const stripes = 8

// stripe is one copy of the counters. Its size is a multiple of a cache line.
type stripe struct{ n [64]atomic.Int64 }

// nextStripe gives each batch its stripe.
var nextStripe atomic.Uint32

// add adds the traffic of a batch to a stripe, and resets it.
func (n *counters) add(t *traffic, stripe uint32) {
	to := &n.traffic[stripe%stripes]
	for rest := t.touched; rest != 0; rest &= rest - 1 {
		i := bits.TrailingZeros64(rest) & 63
		to.n[i].Add(t.n[i])
		t.n[i] = 0
	}
	t.touched = 0
}

// count adds to a number, for those who have no batch.
func (n *counters) count(i metric, by int64) { n.traffic[0].n[i&63].Add(by) }

// judged counts an answer of the Authorizer, and returns it, for those who have no batch.
func (n *counters) judged(a Action, allowed bool) bool {
	n.count(judgement(a, allowed), 1)
	return allowed
}

// packetType returns the type of an encoded packet.
func packetType(frame []byte) metric { return metric(mqtt.Type(frame[0] >> 4)) }
