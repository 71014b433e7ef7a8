package broker

import (
	"slices"
	"sync"

	"github.com/uniomq/unio/store"
)

// When a session ends, some messages from its shared subscriptions go to other members of the same
// groups [MQTT 5.0, 4.8.2]. These are the messages that were not sent, and those at QoS 1 that the
// client has not acknowledged. A message at QoS 2 that was sent goes to no other member. If a group
// has no other member, its messages are lost. Such messages are called orphans here.
//
// One goroutine passes on all orphans, a few at a time, so that no other work waits for a long
// queue. A message is passed on once each time a session ends, so it cannot go round in a loop.

// orphanQueue holds the orphans that wait to be passed on.
type orphanQueue struct {
	mu        sync.Mutex
	leftovers []leftover
	kick      chan struct{} // wakes runOrphans when leftovers has grown
}

// leftover holds the deliveries that one session had when it ended.
type leftover struct {
	ref        store.Ref        // zero: the session was not stored
	deliveries []store.Delivery // also those that are not of a shared subscription
	done       func()           // called after all deliveries were handled
}

func (h *orphanQueue) init() { h.kick = make(chan struct{}, 1) }

func (h *orphanQueue) take() (e leftover, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.leftovers) == 0 {
		return e, false
	}
	e, h.leftovers[0] = h.leftovers[0], leftover{}
	h.leftovers = h.leftovers[1:]
	return e, true
}

// passOnLater makes runOrphans pass on the deliveries, and call done afterwards. It does not wait.
// If there are no deliveries, it calls done at once.
func (b *Broker) passOnLater(ref store.Ref, ds []store.Delivery, done func()) {
	if len(ds) == 0 {
		done()
		return
	}
	h := &b.orphanQueue
	h.mu.Lock()
	h.leftovers = append(h.leftovers, leftover{ref, ds, done})
	h.mu.Unlock()
	select {
	case h.kick <- struct{}{}:
	default:
	}
}

func (b *Broker) runOrphans() {
	defer b.wg.Done()
	for {
		select {
		case <-b.orphanQueue.kick:
			b.passOnAll()
		case <-b.ctx.Done():
			return
		}
	}
}

// passedAtOnce is how many messages are passed on in one transaction.
const passedAtOnce = 64

// passOnAll passes on everything in the queue.
func (b *Broker) passOnAll() {
	for e, ok := b.orphanQueue.take(); ok; e, ok = b.orphanQueue.take() {
		for part := range slices.Chunk(e.deliveries, passedAtOnce) {
			b.passOn(e.ref, part)
		}
		e.done()
	}
}

// passOn passes on deliveries of a session that has ended. In the same transaction it removes them
// from that session.
func (b *Broker) passOn(ref store.Ref, ds []store.Delivery) {
	bt := b.newBatch()
	defer bt.finish(nil)
	for i := range ds {
		b.passOnOne(bt, ref, &ds[i])
		if ref != 0 {
			bt.stage().Forget(ref, ds[i].Ordinal)
		}
	}
}

// passOnOne passes on one delivery to another member of its group, if the rules above allow that.
// [MQTT-4.8.2-5]
func (b *Broker) passOnOne(bt *batch, ref store.Ref, d *store.Delivery) {
	unsent := d.State == store.Queued && !d.Uncertain
	if !isShared(d) || d.QoS == 0 || d.QoS == 2 && !unsent {
		return
	}
	defer func() { // a hook may panic
		if v := recover(); v != nil {
			b.panicked(&Client{ID: d.Message.ClientID, Partial: true}, v, nil)
		}
	}()
	if b.calendar.HasExpired(d.Message, bt.date) {
		tenant, _ := SplitTenant(d.Message.Topic)
		loseFrom(b, store.Key("", TenantPrefix(tenant)), DropExpired, d.Message.Topic,
			d.Message.ClientID)
		return
	}
	b.mode.passOn(bt, ref, d)
}

func (alone) passOn(bt *batch, _ store.Ref, d *store.Delivery) {
	b := bt.b
	g := b.index.Group(d.Group)
	if g == nil {
		return
	}
	bt.resetRouting()
	bt.use(d.Message)
	b.share(bt, g)
}

// orphans returns the messages from shared subscriptions that are left on a connection that has
// ended. It is for sessions that are not stored.
func (c *conn) orphans() []store.Delivery {
	c.Lock()
	defer c.Unlock()
	return c.sess.Orphans()
}
