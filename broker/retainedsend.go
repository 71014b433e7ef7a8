package broker

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/uniomq/unio/broker/internal/backlog"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// This file sends what a backlog.Backlog finds to its connection. A long search does not run in an
// event loop: conn.Room continues it in a goroutine.

const (
	// restSteps is how many topic names queueRest examines when a connection ends.
	restSteps = 64 << 10
	// backlogBuffer is a size in bytes. While the output has more, no retained messages are added.
	backlogBuffer = 64 << 10
)

// searchSteps is how many topic names a batch may examine.
func searchSteps() int { return sizes.Choose("steps of a search", 512, 2) }

// retainedChunk is how many messages a search returns, or puts into a queue, at once.
func retainedChunk() int { return sizes.Choose("retained messages", 64, 1) }

// backlog returns the backlog of c, or nil if there is none. The caller holds the lock of c.
func (c *conn) backlog() *backlog.Backlog {
	if c.waits == nil {
		return nil
	}
	return c.waits.backlog
}

// withBacklog is backlog, and makes one if necessary. The caller holds the lock of c.
func (c *conn) withBacklog() *backlog.Backlog {
	w := c.withWaits()
	if w.backlog == nil {
		w.backlog = backlog.New(c.b.retained.shards, &c.b.counters.retainedPending)
	}
	return w.backlog
}

// searchRetained starts the search for the retained messages of a subscription that is not shared.
// The caller holds the lock of c.
func (c *conn) searchRetained(filter string, o mqtt.SubscribeOptions, id uint32) *backlog.Cursor {
	s := backlog.Subscription{Filter: filter, Options: o, ID: id, Serial: c.searchSerial()}
	return c.withBacklog().Add(s)
}

// searchSerial returns the Serial for a search that begins now.
func (c *conn) searchSerial() uint64 {
	if c.b.mode.inCluster() {
		// Another broker may have routed a newer message before it knew the subscription. The
		// client rather gets it twice.
		return math.MaxUint64
	}
	return c.b.retained.Serial()
}

// endSearch ends the search for the retained messages of a filter at once, if there is one.
func (c *conn) endSearch(filter string) {
	c.Lock()
	defer c.Unlock()
	c.backlog().MarkEnding(filter)
	c.backlog().End(filter)
}

// takeBacklog removes the backlog of a connection that has ended, and returns its cursors.
func (c *conn) takeBacklog() (left []*backlog.Cursor) {
	c.Lock()
	defer c.Unlock()
	if bl := c.backlog(); bl != nil {
		left, c.waits.backlog = bl.Close(), nil
	}
	return left
}

// sendRetained sends retained messages as far as there is space, and as far as the batch has steps
// for the search. The caller holds the lock of c.
func (c *conn) sendRetained(bt *batch) {
	bl := c.backlog()
	if !bl.IsReady(c.cursor) {
		return
	}
	if bl.AwaitsSuback() && c.b.mode.inCluster() {
		return // Until SUBACK, messages that were routed without the subscription may be retained.
	}
	out := &bt.retainedOutput
	chunk := chunkOf(c.sub.clientBound(bt.o).assured())
	*out = retainedOutput{c: c, bt: bt, maxCommands: bt.commands() + chunk}
	if isDone := bl.Send(out, &bt.search); isDone {
		c.waits.backlog = nil // An idle connection does not keep its memory.
	}
	*out = retainedOutput{}
}

// retainedOutput is the backlog.Output for one connection during one batch. Its methods are called
// with the lock of the connection.
type retainedOutput struct {
	c           *conn
	bt          *batch
	maxCommands int
	delivery    store.Delivery // It escapes to the heap, so all messages share one.
}

func (o *retainedOutput) Commands() int           { return o.bt.commands() }
func (o *retainedOutput) IsTransactionFull() bool { return o.bt.commands() == o.maxCommands }

// Take stores or sends a retained message that a search has found, or skips one that the
// subscription does not get. It returns false if the message must wait.
func (o *retainedOutput) Take(cursor *backlog.Cursor, e *retained.Entry) bool {
	qos, isWanted := o.c.wantsRetained(o.bt, cursor, e)
	if !isWanted {
		return true
	}
	o.delivery = cursor.Delivery(e.Message, qos)
	if o.c.sub.Ref() != 0 && qos > 0 {
		return o.enqueue()
	}
	return o.send()
}

// enqueue puts o.delivery into the stored queue, or returns false if it must wait.
func (o *retainedOutput) enqueue() bool {
	if o.IsTransactionFull() || o.c.Meter != nil && o.c.charges().awaitsStore(o.c) {
		return false
	}
	o.bt.enqueueRetained(o.c.sub, o.delivery)
	return true
}

// send adds o.delivery to the output, or returns false if it must wait.
func (o *retainedOutput) send() bool {
	c, bt, d := o.c, o.bt, &o.delivery
	if c.Load() >= min(backlogBuffer, bt.maxBuffered()) {
		c.WantRoom()
		return false
	}
	if d.QoS > 0 {
		d.PacketID = c.sess.NextID()
	}
	// The message waits for SUBACK, the window, the account's buffers or the rate.
	switch {
	case c.backlog().AwaitsSuback(),
		d.QoS > 0 && !c.sess.CanSend(d.PacketID),
		c.Meter != nil && c.charges().postpones(bt, c),
		c.isOverRate(bt, len(d.Message.Payload)):
		return false
	}
	c.sendKept(bt, d)
	return true
}

func (o *retainedOutput) AwaitCommit(s backlog.Staged) {
	o.bt.commit.staged = append(o.bt.commit.staged, stagedRetained{o.c, s})
}

// ContinueOutsideLoop asks for a call of conn.Room after the flush, which continues a long search.
func (o *retainedOutput) ContinueOutsideLoop() {
	o.c.WantRoom()
	o.bt.markDirty(o.c)
}

// FetchPage gets the next page of a search from other brokers in a goroutine, and then continues to
// send. After an error it waits for lookupRetry first.
func (o *retainedOutput) FetchPage(cursor *backlog.Cursor) {
	c, bl := o.c, o.c.backlog()
	fetch, ok := bl.BeginFetch(cursor)
	if !ok {
		return
	}
	c.b.wg.Go(func() {
		page, err := c.b.retained.find(c.b.ctx, fetch.Request)
		if err != nil {
			c.changeBacklog(bl, func() { bl.Postpone(fetch) })
			clock.Sleep(c.b.ctx, lookupRetry)
		}
		c.changeBacklog(bl, func() { bl.EndFetch(fetch, page, err) })
	})
}

// changeBacklog calls change with the lock of c, unless bl has ended. It then sends what waits.
func (c *conn) changeBacklog(bl *backlog.Backlog, change func()) {
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	if c.backlog() == bl {
		change()
	}
	c.pump(bt)
}

// wantsRetained reports whether a subscription of c gets a retained message, and at which QoS.
func (c *conn) wantsRetained(bt *batch, s *backlog.Cursor, e *retained.Entry) (qos byte, ok bool) {
	m := e.Message
	// A message that is newer than the subscription was routed to it. Below a mount point a leading
	// wildcard does not match what the client sees as a topic with $.
	wasRouted := e.Serial > s.Serial
	if wasRouted || s.Options.NoLocal() && c.b.sessionOf(m) == c.sub.key ||
		mount.Hides(c.ns.MountPoint, s.Filter, m.Topic) {
		return 0, false
	}
	if !c.b.sessions.mayStillPublish(bt, m, c.client) {
		c.b.drop(c.sub, DropUnauthorized, m.Topic, m.ClientID)
		return 0, false
	}
	return bt.o.deliveryQoS(m.QoS, s.Options), true
}

// stagedRetained are retained messages that a transaction puts into the queue of a connection.
type stagedRetained struct {
	c *conn
	backlog.Staged
}

// noteCommitted gives the results of a transaction to the backlogs that have added to it.
func noteCommitted(staged []stagedRetained, tx *store.Tx) {
	for _, s := range staged {
		s.c.Lock()
		s.c.backlog().Committed(s.Staged, tx.Commands)
		s.c.Unlock()
	}
}

// pumpStaged continues to send to the connections that have waited for noteCommitted.
func pumpStaged(bt *batch, staged []stagedRetained) {
	var last *conn
	for _, s := range staged {
		if s.c != last {
			last = s.c
			last.fetch(bt)
		}
	}
}

// queueRest puts the retained messages that were not sent yet into the queue of the session, as far
// as the queue has space. It is called when the connection has ended.
func (c *conn) queueRest(bt *batch, left []*backlog.Cursor) {
	limit := cmp.Or(bt.o.MaxQueuedMessages, restSteps)
	bt.search.Steps = restSteps
	defer func() { bt.search.Steps = searchSteps() }()
	for _, cursor := range left {
		cursor.DropPage() // The queue may have newer messages.
		for more := cursor.Options.QoS() > 0; more; {
			found, goesOn, ok := cursor.Next(c.b.retained.shards, &bt.search)
			more = goesOn && (ok || c.fetchRest(cursor, bt.now.Add(restLookup)))
			c.queueFound(bt, cursor, found)
			if bt.search.Steps <= 0 || bt.commands() >= limit {
				return
			}
		}
	}
}

// queueFound is queueRest for the results of one search.
func (c *conn) queueFound(bt *batch, cursor *backlog.Cursor, found []*retained.Entry) {
	defer clear(found)
	for _, e := range found {
		switch qos, isWanted := c.wantsRetained(bt, cursor, e); {
		case !isWanted || qos == 0:
		// The account's unfinished transactions exceed its limit, and nothing can wait any more.
		case c.Meter != nil && c.Meter.OutrunsStore(1):
			c.b.drop(c.sub, DropQueueFull, e.Message.Topic, e.Message.ClientID)
		default:
			bt.enqueueRetained(c.sub, cursor.Delivery(e.Message, qos))
		}
	}
}

// fetchRest gets a page for queueRest. If it cannot, the rest counts as one dropped message.
func (c *conn) fetchRest(cursor *backlog.Cursor, deadline time.Time) bool {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	page, err := c.b.retained.find(ctx, cursor.PageRequest())
	if err != nil {
		c.b.drop(c.sub, DropStoreFull, cursor.Filter, "")
		return false
	}
	cursor.SetPage(page)
	return true
}

// retainsNothing reports whether a short search shows that no retained message matches a filter.
// Most subscriptions then need no backlog.
func (rm *retainedMessages) retainsNothing(bt *batch, filter string) bool {
	cursor, steps := topic.NewCursor(filter), 4
	found, more := retained.Tree(rm.Set).Next(&cursor, bt.search.Buffer[:0:1], &steps)
	clear(found)
	return len(found) == 0 && !more
}

// chunkOf returns how many retained messages may be put at once into a queue with this limit. If
// the limit is in bytes, it is one message. Otherwise the queue could refuse a large message and
// accept a smaller one after it, and the order would be lost.
func chunkOf(limit store.Limit) int {
	switch {
	case limit.Bytes > 0:
		return 1
	case limit.Messages == 0:
		return retainedChunk()
	}
	return min(retainedChunk(), max(limit.Messages/2, 1))
}

// maxSearches returns how many connections may search in Room at once. The other half of the
// processors is left for all other work.
func maxSearches() int { return max(cores.Count()/2, 1) }

const (
	lookupRetry = 250 * time.Millisecond
	// restLookup is how long queueRest may wait for other brokers.
	restLookup = time.Second
)
