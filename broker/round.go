package broker

import "time"

// round is one pass of an event loop over the connections that have data. The loop reads from
// several connections. What they send to the same client is written together at the end of the
// round.
type round struct {
	dirty []target // targets with new output
	bytes int      // received since the last flush

	// when the messages of a timed batch came, and where their latency counts; nil: there is none
	since time.Time
	n     *counters
}

// roundBytes is how many bytes the event loop reads before it writes the outputs, even if more
// connections have data. A larger value would save little, and clients would wait longer.
const roundBytes = 4 << 10

// takeDirty moves the targets that bt must flush to r.
func (r *round) takeDirty(bt *batch) {
	r.dirty = append(r.dirty, bt.dirty...)
	clear(bt.dirty)
	bt.dirty = bt.dirty[:0]
}

// take leaves the flushes of bt to the end of the round, unless that has read enough.
func (r *round) take(bt *batch) {
	r.takeDirty(bt)
	bt.closeMarked() // Close flushes each of them
	if r.bytes >= roundBytes {
		r.Flush()
	}
}

// measure makes Flush measure how long the messages of bt have taken.
func (r *round) measure(bt *batch) {
	if r.n == nil {
		r.since, r.n = bt.now, &bt.env.counters
	}
}

// Flush implements netio.Round. It writes the outputs that were collected. r may be nil.
func (r *round) Flush() {
	if r == nil {
		return
	}
	r.dirty = flushAll(r.dirty)
	r.bytes = 0
	if r.n != nil {
		r.n.observe(DeliveryLatency, r.since)
		r.n = nil
	}
}
