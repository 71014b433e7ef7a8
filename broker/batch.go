package broker

import (
	"net/netip"
	"sync"
	"time"

	"github.com/uniomq/unio/broker/internal/backlog"
	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/router"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// batch collects the results of one read: the store transaction, the acknowledgements that wait for
// it, and the connections whose output must be written. It also has buffers, so that decoding,
// matching and encoding allocate nothing. Other work that routes messages, such as publishing a
// will, uses a batch, too. Only one goroutine uses a batch.
type batch struct {
	isReplay bool // The packet that is handled is a replay: see linkConn.isReplay.

	env    *environment
	o      *Options
	now    time.Time
	date   int64    // of now, in milliseconds since 1970
	second int64    // of now, by clock.Steady
	dirty  []target // targets with new output; finish or round flushes them
	round  *round   // of the event loop; nil: this is not an event loop

	toClose []toClose // connections that closeMarked closes

	commit      *commit // nil until something is staged
	acks        []ack   // acknowledgements for the client whose packets were read
	owedPubacks int     // number of PUBACKs in acks
	// messages that somebody follows, and whose acknowledgement is not sent yet
	journeys []journey
	passage  Passage // what the Follower gets
	grown    int64   // bytes that this batch has added to queues and outputs, see capacity.go

	message        message       // the message that is being routed
	worksForTenant string        // MailboxOptions.Tenant, while a Consumer commits a Unit
	memo           Memo          // see MailboxOptions.Match
	lent           store.Message // what Match sees of a message that has no copy yet
	address        *netip.Addr   // the last result of addressOf
	attributes     string        // the last result of KeepAttributes
	attributed     *Client       // whose they are
	matches        router.Matches[*subscriber]
	frames         [frameKinds]frame
	delivery       store.Delivery   // what a receiver passes to a target
	deliveries     []store.Delivery // buffer for conn.pullStored
	publisher      publisherCache
	// These are for the searches for retained messages.
	search         backlog.Work
	retainedOutput retainedOutput
	// no member of a shared subscription has room in its output, see conn.takesExtra
	lastResort bool

	source  *conn           // whose input is being handled; may be nil
	buffers []*netio.Buffer // see shared

	handling     []byte       // the packet that is being handled
	publish      mqtt.Publish // the last PUBLISH that was decoded
	ack          mqtt.Ack     // the last acknowledgement that was decoded, or one to encode
	out          mqtt.Publish // the PUBLISH to encode
	forwarded    []byte       // buffer for message.forwarded
	changed      []byte       // buffer for what a DeliveryFunc has made of it
	scratch      []byte       // buffer for a topic
	mounted      []byte       // buffer for a topic with its mount point
	reasonString string       // reason string of the last denial; empty: none
	undecided    bool         // the last refusal by an Interceptor was ErrUndecided

	memberBatch

	traffic
	stripe uint32 // of the counters that the traffic is added to
	turn   uint32 // number of uses of this batch in this second, see timedBatches
	timed  bool   // the latencies of this use are measured
	// writesArrival says that finish writes a message of another node to its subscribers.
	writesArrival bool
}

var batches = sync.Pool{New: func() any {
	return &batch{
		deliveries: make([]store.Delivery, 0, 32),
		search:     backlog.Work{Buffer: make([]*retained.Entry, 0, retainedChunk())},
		stripe:     nextStripe.Add(1),
	}
}}

func (e *environment) newBatch() *batch {
	bt := batches.Get().(*batch)
	bt.env, bt.o, bt.search.Steps = e, e.options.Load(), searchSteps()
	bt.author = author{}
	bt.now, bt.date = e.calendar.Now()
	if second := clock.Steady(bt.now).Unix(); second != bt.second {
		bt.second, bt.turn = second, 0
	}
	bt.timed = bt.turn < timedBatches || bt.turn%timedBatches == 0
	bt.turn++
	return bt
}

// finish ends the batch: it commits the transaction, sends the acknowledgements, and writes the
// outputs. If the transaction is not durable yet, the acknowledgements follow later, see
// commit.release. c is the connection whose packets were read, or nil. The batch must not be used
// after finish.
func (bt *batch) finish(c *conn) {
	for bt.commitNow(c); bt.commit != nil; {
		// acknowledgements can make room for more messages, which stage more
		bt.commitNow(nil)
	}
	// The 3 stands for the counters of QoS 0, 1 and 2, which follow each other.
	if bt.has(publishReceived, 3) {
		c.countReceived(bt)
	}
	hasReceived := bt.writesArrival || bt.has(publishReceived, 3)
	delivers := bt.timed && hasReceived && bt.has(publishSent, 3)
	bt.writesArrival = false
	bt.env.counters.add(&bt.traffic, bt.stripe) // before a client can see the packets
	if bt.grown > 0 {
		// What the batch has added to queues and outputs is taken from the memory budget.
		bt.useMemory(c)
	}
	if bt.round != nil {
		if delivers {
			bt.round.measure(bt)
		}
		bt.round.take(bt)
	} else {
		bt.flush()
		if delivers {
			bt.env.counters.observe(DeliveryLatency, bt.now)
		}
	}
	bt.message, bt.delivery, bt.handling, bt.reasonString = message{}, store.Delivery{}, nil, ""
	bt.publisher = publisherCache{}
	bt.matches.Reset()
	bt.releaseBuffers()
	bt.publish.Payload, bt.publish.Topic, bt.out.Payload, bt.out.Topic = nil, nil, nil, nil
	bt.env, bt.o, bt.round, bt.attributed = nil, nil, nil, nil
	batches.Put(bt)
}

// flush writes the outputs that the batch has added to, and closes the connections that it has
// marked for that.
func (bt *batch) flush() {
	bt.dirty = flushAll(bt.dirty)
	bt.closeMarked()
}

// flushAll flushes the targets. It returns the list without elements, for reuse.
func flushAll(dirty []target) []target {
	for i, t := range dirty {
		t.Flush()
		dirty[i] = nil
	}
	return dirty[:0]
}

// closeMarked closes the connections that closeAfter has marked.
func (bt *batch) closeMarked() {
	for i, d := range bt.toClose {
		d.c.Close(d.why)
		bt.toClose[i] = toClose{}
	}
	bt.toClose = bt.toClose[:0]
}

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

// append adds a PUBLISH to the output of c. The caller holds the lock of c.
func (bt *batch) append(c *conn, frame []byte) {
	out := c.Output()
	out.Add(frame)
	// Only what exceeds the first block of an output counts as growth of memory.
	if out.Size() > netio.BlockSize {
		bt.grown += int64(len(frame))
	}
	bt.countOutput(c, mqtt.PUBLISH, len(frame))
}

// appendShared adds a PUBLISH to the output of c: a copy of its head, and a reference to the
// payload, which all receivers share. The caller holds the lock of c.
func (bt *batch) appendShared(c *conn, head, payload []byte) {
	out := c.Output()
	out.Add(head)
	bt.addShared(out, payload)
	bt.grown += waitingCost
	bt.countOutput(c, mqtt.PUBLISH, len(head)+len(payload))
}

// packet encodes p into the output of c. If p is larger than the client accepts, packet adds
// nothing and returns false, and the connection is closed when the batch is flushed. The caller
// holds the lock of c. [MQTT-3.1.2-24]
func (bt *batch) packet(c *conn, p mqtt.Packet) bool {
	out := c.Output()
	dst := out.Begin(smallPacket)
	n := len(dst)
	dst = p.Append(dst, c.version)
	size := len(dst) - n
	if size > int(c.maxPacket) {
		out.End(dst[:n])
		bt.closeAfter(c, mqtt.PacketTooLarge)
		return false
	}
	out.End(dst)
	bt.countOutput(c, p.Type(), size)
	c.reportSent(p)
	return true
}

// smallPacket is a size in bytes. Few packets except PUBLISH are larger.
const smallPacket = 64

// toClose is a connection to close, with the reason code for its client.
type toClose struct {
	c   *conn
	why mqtt.ReasonCode
}

// closeAfter marks c: it is closed when the batch is flushed. The caller holds the lock of c.
func (bt *batch) closeAfter(c *conn, why mqtt.ReasonCode) {
	bt.toClose = append(bt.toClose, toClose{c, why})
}

// lockAndCloseAfter is closeAfter for a caller that does not hold the lock of c.
func (bt *batch) lockAndCloseAfter(c *conn, why mqtt.ReasonCode) {
	c.Lock()
	defer c.Unlock()
	bt.closeAfter(c, why)
}

// countOutput records that a packet of n bytes was added to the output of c. The caller holds the
// lock of c.
func (bt *batch) countOutput(c *conn, kind mqtt.Type, n int) {
	c.Output().Ended()
	bt.count(bytesSent, int64(n))
	bt.count(packetsSent+metric(kind), 1)
	bt.markDirty(c)
}

// markDirty makes the batch flush c, unless another goroutine is going to do that. The caller holds
// the lock of c.
func (bt *batch) markDirty(c *conn) {
	if c.Mark() {
		bt.dirty = append(bt.dirty, c)
	}
}

// commands returns the number of commands in the transaction of the batch.
func (bt *batch) commands() int {
	if bt.commit == nil {
		return 0
	}
	return len(bt.commit.tx.Commands)
}

// enqueue adds a delivery to the transaction, for the queue of a stored session. options are those
// of the subscription, if there is one.
func (bt *batch) enqueue(sub *subscriber, d store.Delivery, options byte) {
	limit, box := sub.queueLimit(bt.o), sub.mailbox.Load()
	switch {
	// The subscription is that of a feed, or of a mailbox that is closed for now. A client's limit
	// must not drop their messages, so they get the far larger closedLimit.
	case box == nil && options&ownLimit != 0:
		limit = closedLimit
	case box == nil:
		limit = bt.widenStored(sub, d.Message, limit)
	case box.o.Exempt != nil && box.o.Exempt(d.Message):
		limit = store.Limit{}
	case box.o.Refuse && bt.arrival == nil: // capacity.overflows has decided already
		limit = store.Limit{}
	case box.o.Refuse: // it may be acknowledged already, so it is too late to refuse it
		limit = closedLimit
	default:
		limit = bt.widenStored(sub, d.Message, box.limit(bt.o))
	}
	bt.enqueueWithin(sub, d, limit)
	bt.commit.mailboxes = bt.commit.mailboxes || box != nil
}

// enqueueWithin adds a delivery to the transaction, which the store drops if the queue has reached
// a limit.
func (bt *batch) enqueueWithin(sub *subscriber, d store.Delivery, limit store.Limit) {
	bt.stageArrivalNumber(sub.Ref().Shard())
	bt.stage().Enqueue(sub.Ref(), d, limit)
	// The ledger counts only the messages of tenants, whose topics begin with $tenant/.
	if d.Message.Topic[0] == TenantRoot[0] {
		bt.commit.changesLedger = true
		bt.env.ledger.Staged(sub, d.Message)
	}
	bt.commit.queued = append(bt.commit.queued, sub)
}

// stage returns the transaction of the batch, to add commands to. It begins one if necessary.
func (bt *batch) stage() *store.Tx {
	if bt.commit == nil {
		bt.commit = bt.env.newCommit()
	}
	return &bt.commit.tx
}
