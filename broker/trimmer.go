package broker

import (
	"math"
	"sync"
	"time"

	"github.com/uniomq/unio/broker/internal/headroom"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// A stored queue that drops its oldest messages accepts new ones beyond its bound, and the trimmer
// settles the oldest soon after. So a replica need not read a queue to apply a command: see ADR 103
// and 167.

const (
	trimPause = 10 * time.Millisecond
	// With DropOldest, the newest message is dropped after all beyond this slack.
	slackMessages, slackBytes = 100_000, 64 << 20
	// maxUnchecked is how many messages a short queue gets between two looks of the trimmer.
	maxUnchecked = 1000
)

// trimChunk is how many messages the trimmer reads at once. It keeps the last one of them.
func trimChunk() int { return sizes.Choose("trimmed messages", 64, 2) }

// trimmer cuts stored queues back to their bounds.
type trimmer struct {
	*environment
	sessions  *sessionTable
	pressures pressures

	mu    sync.Mutex
	grown map[*subscriber]bool
	added chan struct{}
}

// add has the trimmer look at the queue of a session.
func (t *trimmer) add(sub *subscriber) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.grown == nil {
		t.grown = make(map[*subscriber]bool)
		t.added <- struct{}{} // it has room: take follows a receive
	}
	t.grown[sub] = true
}

func (t *trimmer) take() map[*subscriber]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.grown
	t.grown = nil
	return all
}

// addSlack raises the limit of the delivery that was staged last, for a client with DropOldest.
func (bt *batch) addSlack(sub *subscriber) {
	cmd := &bt.commit.tx.Commands[bt.commands()-1]
	l := headroom.Widen(cmd.Limit, store.Waiting{Messages: slackMessages, Bytes: slackBytes})
	cmd.Limit = bt.withinRoom(sub, bt.o.queueFloor, cmd.Delivery.Message, l)
	// The limit may be new since the trimmer has last looked.
	if n := sub.unchecked.Load(); n > 0 && sub.queueLimit(bt.o) != (store.Limit{}) {
		sub.unchecked.CompareAndSwap(n, 0)
	}
}

func (t *trimmer) run() {
	grown := t.pressures.grown
	var paused <-chan time.Time
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-grown:
			grown, paused = nil, time.After(t.relievePressure())
			continue
		case <-paused:
			grown, paused = t.pressures.grown, nil
			continue
		case <-t.added:
		}
		var committed sync.WaitGroup
		watched := len(t.pressures.ofTenants)
		for sub := range t.take() {
			if t.ctx.Err() == nil {
				t.check(sub, math.MaxInt64, &committed)
			}
		}
		committed.Wait() // or the next round would count the same messages
		if len(t.pressures.ofTenants) > watched {
			// A quota may be full before idlePause has ended.
			grown, paused = t.pressures.grown, nil
		}
		clock.Sleep(t.ctx, trimPause)
	}
}

// A cut says how far the trimmer cuts a queue back.
type cut struct {
	sub *subscriber
	// limit is that of a client with DropOldest, or zero.
	limit store.Limit
	// room has no floor unless the queue may lose messages to weigh no more than weight.
	room   queueroom.Room
	weight int64
}

// isDue reports whether a queue that has w must lose its oldest message.
func (c *cut) isDue(w store.Waiting) bool {
	return queueroom.Exceeds(c.sub.beyondRoom(w), c.limit) || c.room.Overflows(w, c.weight)
}

// check looks at the queue of a session, trims it if it must, and decides when to look again.
// Above its ceiling and its floor, the queue keeps at most the weight mostKept. check returns what
// the queue has afterwards.
func (t *trimmer) check(sub *subscriber, mostKept int64, committed *sync.WaitGroup) store.Waiting {
	arrived := max(-int(sub.unchecked.Swap(0)), 0)
	if t.sessions.Find(sub.key) != sub { // The session has ended, or moved.
		t.forget(sub)
		return store.Waiting{}
	}
	o, w := t.options.Load(), sub.waitingIn(t.store)
	bound, c := sub.queueBound(o), cut{sub: sub}
	if o.DropOldest && sub.mailbox.Load() == nil {
		c.limit = bound.limit
	}
	unchecked := uncheckedBelow(bound.floor, w, o)
	if (unchecked == 0 || c.isDue(w)) && t.sessions.router.isClosedMailbox(sub) {
		return w // Its bound is not known until it is opened.
	}
	if unchecked > 0 {
		t.forget(sub)
		if c.limit == (store.Limit{}) {
			sub.unchecked.Add(unchecked)
		}
		return t.trim(&c, w, committed)
	}

	t.sessions.noteAbsence(sub)
	room, long := t.roomOf(sub, o, bound.floor, w), sub.withLongQueue()
	weight := room.Medium.Weight(w)
	if long.backstop.Load() == nil {
		// Another program may have filled the disk, so it keeps what it had before these messages.
		t.keep(long, weight-int64(min(arrived, w.Messages))*(weight/int64(w.Messages)))
	}
	if room.IsOfQuota {
		t.pressures.watchTenant(sub.Tenant())
	}
	c.weight = max(room.Ceiling(w), min(long.kept.Load(), mostKept))
	if !o.DropNewest {
		c.room = room
	}
	left := t.trim(&c, w, committed)
	isStuck := room.Overflows(left, c.weight)
	switch {
	case isStuck && o.DropNewest, t.fillsDiskByDisplacing(room, left):
		t.keep(long, room.Medium.Weight(left))
		long.backstop.Store(&store.Limit{Messages: left.Messages})
	case isStuck: // The next round tries again, and the backstop must not follow the queue.
		t.keep(long, c.weight)
		long.backstop.CompareAndSwap(nil, new(room.Backstop(left)))
	// The queue is at its floor, and larger messages have displaced smaller ones.
	case room.Medium.Weight(left) > c.weight:
		t.keep(long, c.weight)
		backstop := room.Backstop(left)
		backstop.Bytes = max(backstop.Bytes-(room.Medium.Weight(left)-c.weight), 1)
		long.backstop.Store(&backstop)
	default:
		t.keep(long, room.Medium.Weight(left))
		long.backstop.Store(new(room.Backstop(left)))
	}
	return left
}

// fillsDiskByDisplacing reports whether a queue at its floor is so large, and the disk so full,
// that the messages that it displaces would take the last room before a compaction gives it back.
func (t *trimmer) fillsDiskByDisplacing(room queueroom.Room, w store.Waiting) bool {
	if w.Messages != room.Floor.Messages || room.Medium != queueroom.Disk {
		return false
	}
	disk := t.storeRoom(t.options.Load())
	margin := disk.Claimed
	return disk.Free < margin && room.Medium.Weight(w) > margin
}

// keep sets the weight that a queue keeps even without room.
func (t *trimmer) keep(long *longQueue, weight int64) {
	before := long.kept.Swap(weight)
	t.longQueues.weight.Add(weight - before)
	t.longQueues.count.Add(min(weight, 1) - min(before, 1))
}

// forget notes that the queue of a session is not above its floor.
func (t *trimmer) forget(sub *subscriber) {
	if long := sub.long.Load(); long != nil {
		long.backstop.Store(nil)
		t.keep(long, 0)
	}
}

// uncheckedBelow returns how many more messages a queue can get before it may exceed its floor.
func uncheckedBelow(floor store.Limit, w store.Waiting, o *Options) int32 {
	n := int64(maxUnchecked)
	if floor.Messages > 0 {
		n = min(n, int64(floor.Messages-w.Messages))
	}
	if floor.Bytes > 0 && w.Messages > 0 {
		n = min(n, (floor.Bytes-w.Bytes)/int64(o.MaxPacketSize))
	}
	return int32(max(n, 0))
}

// trim drops the oldest unsent messages of a queue that has w, as long as the cut is due. It
// returns what the queue then has. Messages of feeds are never dropped.
func (t *trimmer) trim(c *cut, w store.Waiting, committed *sync.WaitGroup) store.Waiting {
	sub := c.sub
	if !c.isDue(w) || !t.sessions.Hold(sub) {
		return w
	}
	defer t.sessions.Release(sub)
	after, hasBegun := sub.lastTaken(), false
	// Mostly one message must go, and it may be large.
	for size := min(2, trimChunk()); ; size = min(2*size, trimChunk()) {
		// A store reports its own failure.
		page, _ := t.store.Peek(sub.Ref(), after, make([]store.Delivery, 0, size))
		more, n := len(page) == size, 0
		for ; n < len(page)-1; n++ { // the newest message always stays
			d := &page[n]
			if !hasBegun && d.State == store.Queued {
				// This comes after Peek: what is sent meanwhile can only shorten the queue.
				w, hasBegun = sub.waitingIn(t.store), true
			} else if hasBegun && d.Ordinal != after+1 { // the client has overtaken us
				t.add(sub)
				w, more = sub.waitingIn(t.store), false
				break
			}
			if hasBegun && !c.isDue(w) {
				more = false
				break
			}
			after = d.Ordinal
			if hasBegun && !isFromFeed(d) {
				w = queueroom.Without(w, d.Message.Size())
			}
		}
		if !t.dropUnsent(sub, page[:n], committed) {
			return sub.waitingIn(t.store)
		}
		if !more {
			return w
		}
	}
}

// lastTaken returns an ordinal up to which the trimmer has nothing to drop. So it need not search
// through what is deleted already. The caller holds s.
func (s *subscriber) lastTaken() uint64 {
	if c := s.conn.Load(); c != nil {
		c.Lock()
		defer c.Unlock()
		return c.cursor
	}
	trimmedTo := s.withLongQueue().trimmedTo
	if box := s.mailbox.Load(); box != nil && box.consumer != nil {
		return max(box.consumer.cursor.Load(), trimmedTo)
	}
	return trimmedTo
}

// dropUnsent settles those deliveries that were not sent, except those of feeds, whose cursors have
// passed them. The store then counts these as sent, so they no longer use up the limit. It returns
// false if a connected client has yet to get one that stays.
func (t *trimmer) dropUnsent(
	sub *subscriber, all []store.Delivery, committed *sync.WaitGroup,
) bool {
	bt := t.newBatch()
	defer bt.finish(nil)
	defer func() { // an event may panic
		if v := recover(); v != nil {
			t.reportPanic(&Client{ID: sub.clientID(), Partial: true}, v, nil)
		}
	}()
	c, box := sub.conn.Load(), sub.mailbox.Load()
	if c != nil {
		c.Lock()
		defer c.Unlock()
		defer c.pump(bt)
	}
	widestWindow := sync.OnceValue(func() int { return t.sessions.widestWindow(sub, bt.o) })
	for _, d := range all {
		isDroppable := d.State == store.Queued && !isFromFeed(&d)
		switch {
		case c != nil && d.Ordinal <= c.cursor, c == nil && !isDroppable:
			continue
		case !isDroppable:
			return false
		case c != nil:
			c.cursor = d.Ordinal
		case box != nil && box.consumer != nil && !box.consumer.skip(d.Ordinal):
			continue
		}
		// Up to a window may be in flight without a record of it. The client would keep the packet
		// id of such a message, and take the next one with that id for a duplicate.
		long := sub.withLongQueue()
		isInFlight := c == nil && mayHoldPacketID(&d) && (box == nil || box.consumer == nil) &&
			long.spared < widestWindow()
		if isInFlight {
			bt.stage().SetSent(sub.Ref(), d.Ordinal)
		} else {
			bt.stage().Settle(sub.Ref(), d.Ordinal)
		}
		if bt.commit.then == nil {
			committed.Add(1)
			bt.commit.then = func(error) { committed.Done() }
			// A crash may bring the message back, which costs less than a sync. A cluster would
			// hold such a transaction back, and with it the next round.
			bt.commit.isLazy = !t.mode.inCluster()
		}
		if box != nil {
			box.left(d.Ordinal)
		}
		long.trimmedTo = d.Ordinal
		t.ledger.Dequeued(sub, d.Message)
		if isInFlight {
			long.spared++
			continue
		}
		bt.noteDroppedChange(sub, d)
		sub.overflowed(bt.o)
		t.drop(sub, DropQueueFull, d.Message.Topic, d.Message.ClientID)
	}
	return true
}
