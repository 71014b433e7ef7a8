package broker

import (
	"slices"
	"sync"

	"github.com/uniomq/unio/internal/lib/sizes"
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
	*environment

	mu        sync.Mutex
	leftovers []leftover
	added     chan struct{} // wakes run when leftovers has grown
}

// leftover holds the deliveries that one session had when it ended.
type leftover struct {
	ref        store.Ref        // zero: the session was not stored
	deliveries []store.Delivery // also those that are not of a shared subscription
	done       func()           // called after all deliveries were handled
}

func (q *orphanQueue) take() (e leftover, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.leftovers) == 0 {
		return e, false
	}
	e, q.leftovers[0] = q.leftovers[0], leftover{}
	q.leftovers = q.leftovers[1:]
	return e, true
}

// add makes run pass on the deliveries, and call done afterwards. It does not wait.
// If there are no deliveries, it calls done at once.
func (q *orphanQueue) add(ref store.Ref, ds []store.Delivery, done func()) {
	if len(ds) == 0 {
		done()
		return
	}
	q.mu.Lock()
	q.leftovers = append(q.leftovers, leftover{ref, ds, done})
	q.mu.Unlock()
	select {
	case q.added <- struct{}{}:
	default:
	}
}

func (q *orphanQueue) run() {
	for {
		select {
		case <-q.added:
			q.passOnAll()
		case <-q.ctx.Done():
			return
		}
	}
}

// passedAtOnce is how many messages are passed on in one transaction.
func passedAtOnce() int { return sizes.Choose("passed orphans", 64, 1) }

// passOnAll passes on everything in the queue.
func (q *orphanQueue) passOnAll() {
	for e, ok := q.take(); ok; e, ok = q.take() {
		for part := range slices.Chunk(e.deliveries, passedAtOnce()) {
			q.passOn(e.ref, part)
		}
		e.done()
	}
}

// passOn passes on deliveries of a session that has ended. In the same transaction it removes them
// from that session.
func (q *orphanQueue) passOn(ref store.Ref, ds []store.Delivery) {
	bt := q.newBatch()
	defer bt.finish(nil)
	for i := range ds {
		q.passOnOne(bt, ref, &ds[i])
		if ref != 0 {
			bt.stage().Forget(ref, ds[i].Ordinal)
		}
	}
}

// passOnOne passes on one delivery to another member of its group, if the rules above allow that.
// [MQTT-4.8.2-5]
func (q *orphanQueue) passOnOne(bt *batch, ref store.Ref, d *store.Delivery) {
	unsent := d.State == store.Queued && !d.Uncertain
	if !isShared(d) || d.QoS == 0 || d.QoS == 2 && !unsent {
		return
	}
	defer func() { // a hook may panic
		if v := recover(); v != nil {
			q.reportPanic(&Client{ID: d.Message.ClientID, Partial: true}, v, nil)
		}
	}()
	if q.calendar.HasExpired(d.Message, bt.date) {
		tenant, _ := SplitTenant(d.Message.Topic)
		q.loseFrom(store.Key("", TenantPrefix(tenant)), DropExpired, d.Message.Topic,
			d.Message.ClientID)
		return
	}
	q.mode.passOn(bt, ref, d)
}

// passOn offers a delivery of an ended session to the other members of its shared subscription.
func (a *alone) passOn(bt *batch, _ store.Ref, d *store.Delivery) {
	bt.loadStored(d.Message)
	a.router.offerOnlyToGroup(bt, d.Group)
}

// orphans returns the messages from shared subscriptions that are left on a connection that has
// ended. It is for sessions that are not stored.
func (c *conn) orphans() []store.Delivery {
	c.Lock()
	defer c.Unlock()
	return c.sess.Orphans()
}
