package broker

import (
	"math"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// With DropOldest, a stored queue accepts messages beyond its limit, and the trimmer settles the
// oldest ones soon after. So a replica need not read a queue to apply a command: see ADR 103.

const (
	trimPause = 100 * time.Millisecond
	// Beyond this slack the newest message is dropped after all.
	slackMessages, slackBytes = 100_000, 64 << 20
)

// trimChunk is how many messages the trimmer reads at once. It keeps the last one of them.
func trimChunk() int { return sizes.Choose("trimmed messages", 64, 2) }

// trimmer cuts stored queues back to their limits.
type trimmer struct {
	*environment
	sessions *sessionTable

	mu    sync.Mutex
	grown map[*subscriber]bool
	added chan struct{}
}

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

// addSlack raises the limit of the delivery that was staged last, and has the trimmer cut the queue
// back after the commit.
func (bt *batch) addSlack(sub *subscriber) {
	l := &bt.commit.tx.Commands[bt.commands()-1].Limit
	if l.Messages > 0 {
		l.Messages += min(slackMessages, math.MaxInt-l.Messages)
	}
	if l.Bytes > 0 {
		l.Bytes += min(slackBytes, math.MaxInt64-l.Bytes)
	}
	bt.commit.trims = append(bt.commit.trims, sub)
}

// queueInMemory adds a delivery to the queue in memory, and reports whether it has. With DropOldest
// it drops old messages to make room, but not for a shared subscription or a Link. The caller holds
// the lock of c.
func (c *conn) queueInMemory(bt *batch, d *store.Delivery) bool {
	room, g := c.sub.makeRoom(bt, d.Message, c.waitingInMemory)
	defer g.end()
	for !c.sess.Push(d, room) {
		if !bt.o.DropOldest || d.Group != "" || !c.ns.hasClients() { // another member may have room
			return false
		}
		m := c.sess.Front().Message
		c.sess.Pop()
		c.b.drop(c.sub, DropQueueFull, m.Topic, m.ClientID)
	}
	return true
}

func (t *trimmer) run() {
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-t.added:
		}
		var committed sync.WaitGroup
		for sub := range t.take() {
			if t.ctx.Err() == nil && t.excess(sub) != (store.Waiting{}) && t.sessions.Hold(sub) {
				t.trim(sub, &committed)
				t.sessions.Release(sub)
			}
		}
		committed.Wait() // or the next round would count the same messages
		clock.Sleep(t.ctx, trimPause)
	}
}

// excess returns by how much a stored queue exceeds its limit.
func (t *trimmer) excess(sub *subscriber) (over store.Waiting) {
	w := sub.beyondRoom(sub.waitingIn(t.store))
	l := sub.queueLimit(t.options.Load())
	if l.Messages > 0 {
		over.Messages = max(w.Messages-l.Messages, 0)
	}
	// The newest message always stays, however large it is.
	if l.Bytes > 0 && w.Messages > 1 {
		over.Bytes = max(w.Bytes-l.Bytes, 0)
	}
	return over
}

// trim drops the excess of a session that the caller holds, beginning at its first unsent message.
// It leaves a mailbox alone. Messages of feeds are never dropped, so they do not lower the excess.
func (t *trimmer) trim(sub *subscriber, committed *sync.WaitGroup) {
	var over *store.Waiting
	page := make([]store.Delivery, 0, trimChunk())
	for after, more := uint64(0), sub.mailbox.Load() == nil; more; {
		page, _ = t.store.Peek(sub.Ref(), after, page[:0]) // A store reports its own failure.
		more = len(page) == trimChunk()
		n := 0
		for ; n < len(page)-1; n++ { // the newest message always stays
			d := &page[n]
			if over == nil && d.State == store.Queued {
				over = new(t.excess(sub)) // after Peek: what is sent meanwhile can only lower it
			} else if over != nil && d.Ordinal != after+1 { // the client has overtaken us
				t.add(sub)
				*over = store.Waiting{}
			}
			after = d.Ordinal
			if over == nil {
				continue
			}
			if over.Messages <= 0 && over.Bytes <= 0 {
				more = false
				break
			}
			if !isFromFeed(d) {
				over.Messages, over.Bytes = over.Messages-1, over.Bytes-d.Message.Size()
			}
		}
		more = t.dropUnsent(sub, page[:n], committed) && more
	}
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
	c := sub.conn.Load()
	if c != nil {
		c.Lock()
		defer c.Unlock()
		defer c.pump(bt)
	}
	for _, d := range all {
		switch {
		case c != nil && d.Ordinal <= c.cursor:
			continue
		case c == nil && (d.State != store.Queued || isFromFeed(&d)):
			continue
		case d.State != store.Queued || isFromFeed(&d):
			return false
		case c != nil:
			c.cursor = d.Ordinal
		}
		bt.stage().Settle(sub.Ref(), d.Ordinal)
		if bt.commit.then == nil {
			committed.Add(1)
			bt.commit.then = func(error) { committed.Done() }
		}
		sub.overflowed(t.options.Load())
		t.ledger.Dequeued(sub, d.Message)
		t.drop(sub, DropQueueFull, d.Message.Topic, d.Message.ClientID)
	}
	return true
}
