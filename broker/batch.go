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

// A batch is the work of one read: a transaction, the message that is being routed, and buffers.
// Other work that routes messages, such as publishing a will, uses a batch, too. Only one goroutine
// uses a batch. It has the environment, but none of the broker's parts.
type batch struct {
	env    *environment
	o      *Options
	now    time.Time
	date   int64  // of now, in milliseconds since 1970
	second int64  // of now, by clock.Steady
	source *conn  // whose input is being handled; may be nil
	round  *round // of the event loop; nil: this is not an event loop

	transaction
	currentMessage
	batchBuffers
	memberBatch

	traffic
	stripe uint32 // of the counters that the traffic is added to
	turn   uint32 // number of uses of this batch in this second, see timedBatches
	timed  bool   // the latencies of this use are measured
	// writesArrival says that finish writes a message of another node to its subscribers.
	writesArrival bool
}

// transaction is what takes effect when a batch is finished.
type transaction struct {
	commit      *commit // nil until something is staged
	acks        []ack   // acknowledgements for the client whose packets were read
	owedPubacks int     // number of PUBACKs in acks
	owedBytes   int     // size of the PUBLISH packets that acks are for
	// messages that somebody follows, and whose acknowledgement is not sent yet
	journeys []journey
	dirty    []target  // targets with new output; finish or round flushes them
	toClose  []toClose // connections that closeMarked closes
	grown    int64     // bytes that this batch has added to queues and outputs, see capacity.go
}

// currentMessage is the message that a batch is routing, and what it has found out about it.
type currentMessage struct {
	handling []byte // the packet that is being handled
	message  message
	matches  router.Matches[*subscriber]
	frames   [frameKinds]frame
	delivery store.Delivery // what a receiver passes to a target
	memo     Memo           // see MailboxOptions.Match
	lent     store.Message  // what Match sees of a message that has no copy yet

	worksForTenant string // MailboxOptions.Tenant, while a Consumer commits a Unit
	reasonString   string // reason string of the last denial; empty: none
	delay          int64  // seconds for which the admitted PUBLISH must wait, or delay.None
	undecided      bool   // the last refusal by an Interceptor was ErrUndecided
	isReplay       bool   // The packet that is handled is a replay: see linkConn.isReplay.
	// no member of a shared subscription has room in its output, see conn.takesExtra
	lastResort bool
}

// batchBuffers keeps memory from one use of a batch to the next, so that decoding, searching and
// encoding allocate nothing.
type batchBuffers struct {
	publish    mqtt.Publish     // the last PUBLISH that was decoded
	ack        mqtt.Ack         // the last acknowledgement that was decoded, or one to encode
	out        mqtt.Publish     // the PUBLISH to encode
	forwarded  []byte           // buffer for message.forwarded
	changed    []byte           // buffer for what a DeliveryFunc has made of it
	scratch    []byte           // buffer for a topic
	mounted    []byte           // buffer for a topic with its mount point
	buffers    []*netio.Buffer  // see shared
	deliveries []store.Delivery // buffer for conn.pullStored
	passage    Passage          // what the Follower gets

	address    *netip.Addr // the last result of addressOf
	attributes string      // the last result of KeepAttributes
	attributed *Client     // whose they are
	publisher  publisherCache

	// These are for the searches for retained messages.
	search         backlog.Work
	retainedOutput retainedOutput
}

var batches = sync.Pool{New: func() any {
	bt := &batch{stripe: nextStripe.Add(1)}
	bt.deliveries = make([]store.Delivery, 0, 32)
	bt.search.Buffer = make([]*retained.Entry, 0, retainedChunk())
	return bt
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
	bt.publisher, bt.owedBytes = publisherCache{}, 0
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

// commands returns the number of commands in the transaction of the batch.
func (bt *batch) commands() int {
	if bt.commit == nil {
		return 0
	}
	return len(bt.commit.tx.Commands)
}

// stage returns the transaction of the batch, to add commands to. It begins one if necessary.
func (bt *batch) stage() *store.Tx {
	if bt.commit == nil {
		bt.commit = bt.env.newCommit()
	}
	return &bt.commit.tx
}
