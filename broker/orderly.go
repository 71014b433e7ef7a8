package broker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// orderly is a Cluster that can give clients the order of a single broker: see ADR 87. Its methods
// must not wait.
type orderly interface {
	// Relayed calls done when all places have a Parcel of an outbox, or when that takes too long.
	// After an error the shard has another owner. Relay may come later.
	Relayed(shard byte, number uint64, done func(error))
	// Retaining says that a retained message is about to be routed. Until end is called,
	// announcements wait: the subscriptions that the message misses then get it as a retained one.
	Retaining() (end func())
	// AnnouncedToMost is Announced for a stored session, or for a subscription that is promised. It
	// fails if too few brokers answer.
	AnnouncedToMost(done func(error))
}

// outboxPacer is a Cluster that can slow down a program with a backlog.
type outboxPacer interface {
	// PaceOutbox says that the program is about to put a part of a backlog into the outbox of a
	// shard. Relayed then also waits while the subscribers of those messages have much to take.
	PaceOutbox(shard byte)
}

// paceOutbox makes a commit wait for the subscribers on other brokers, if there is a cluster.
func (m *member) paceOutbox(cm *commit, shard byte) {
	if m.mode.inCluster() {
		m.PaceOutbox(shard)
		cm.paced = true
	}
}

// order records the connection that has published bt.message, and chooses its way: directly to the
// other brokers, or through the outbox, the stored queue of Parcels in the session's shard. At QoS
// 0 it is called only for a retained message, and marks the client for EndUnretained.
func (*member) order(c *conn, bt *batch, p *mqtt.Publish) {
	bt.author = author{c.sub.key, c.claim()}
	if p.QoS == 0 {
		c.marks.Or(markRetains)
	} else if c.usesOutbox(bt, p) {
		bt.message.outbox = c.sub.Ref()
	}
}

// committed makes the acknowledgements of a durable commit wait until the Parcels that it has put
// into outboxes have arrived.
func (m *member) committed(cm *commit) {
	m.awaitOutbox(cm, &cm.events, cm.clusterAnswered)
}

// usesOutbox reports whether a message at QoS 1 or 2 goes through the outbox of the session. One at
// QoS 2 must arrive once, and a retained one must be the last in the end. Others follow them while
// they are not acknowledged, so that they do not overtake [MQTT-4.6.0-6].
func (c *conn) usesOutbox(bt *batch, p *mqtt.Publish) bool {
	switch {
	case p.QoS == 2 || p.Retain:
		c.extra.usesOutbox = c.sub.Ref() != 0
	case c.extra.usesOutbox && len(bt.acks) == 0:
		c.Lock()
		// A connection that is closing has forgotten its commits, but may still handle its input.
		c.extra.usesOutbox = c.pending() > 0 || c.phase >= session.Closing
		c.Unlock()
	}
	return c.extra.usesOutbox
}

// awaitDirect makes the first message for the outbox of a session wait until the client's earlier
// messages are acknowledged. These take the direct way, and may fail while the outbox goes on.
// Their retries would then come after it. It returns as throttle does.
func awaitDirect(c *conn, bt *batch) (hold bool, err error) {
	if c.extra.usesOutbox || c.sub.Ref() == 0 || int(c.owedPubacks.Load())+bt.owedPubacks == 0 {
		return false, nil
	}
	if !bt.readyToWait(c) {
		return true, nil
	}
	c.beginWait()
	defer c.endWait()
	c.pause(func() bool { return c.owedPubacks.Load() > 0 })
	if c.owedPubacks.Load() > 0 {
		return false, c.closeCause()
	}
	return false, nil
}

// awaitOutbox adds one to left for each Parcel that a durable commit has put into an outbox, and
// calls arrived for it later.
func (m *member) awaitOutbox(cm *commit, left *atomic.Int32, arrived func(error)) {
	for i := range cm.tx.Commands {
		if c := &cm.tx.Commands[i]; c.Op == store.Send && !c.Void {
			left.Add(1)
			m.Relayed(c.Ref.Shard(), c.Ordinal, arrived)
		}
	}
}

// beginRetaining makes announcements of new subscriptions wait for the commit, so that those which
// miss bt.message get it as a retained message. It is called before the message is matched.
func (m *member) beginRetaining(bt *batch) {
	if bt.message.qos == 0 {
		return
	}
	bt.stage()
	if bt.commit.retaining == nil {
		bt.commit.retaining = m.Retaining()
	}
}

func (cm *commit) endRetaining() {
	if end := cm.retaining; end != nil {
		cm.retaining = nil
		end()
	}
}

// Crowded reports whether a client that an Arrival is for takes its messages, or is about to, and
// still has half of its queue to take. A Cluster then holds back the rest of a backlog.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) Crowded(a *Arrival) bool {
	return b.crowdedBy(a, a.Message) || slices.ContainsFunc(a.more(), func(m *store.Message) bool {
		return m.Topic != a.Message.Topic && b.crowdedBy(a, m)
	})
}

// crowdedBy is Crowded for one message of the Arrival.
func (b *Broker) crowdedBy(a *Arrival, m *store.Message) bool {
	bt := b.newBatch()
	defer bt.finish(nil)
	bt.loadStored(m)
	bt.arrival = a
	defer func() { bt.arrival = nil }()
	b.router.match(bt)
	subs := bt.matches.Subs
	if g := b.router.Group(a.Group); g != nil {
		subs = g.Members()
	}
	return slices.ContainsFunc(subs, func(s match) bool {
		// a client whose deliveries are limited must not slow down the publishers
		if a := s.Key.limits.Load(); bt.Excludes(s.Key) || a != nil && a.caps[CapDeliveries] > 0 {
			return false
		}
		c := s.Key.conn.Load()
		return s.Key.isCongested(bt) && (c == nil || !c.isStuck(bt.now))
	})
}

// maxSilence is how long a backlog waits for a client that sends nothing.
const maxSilence = time.Second

// isStuck reports whether a client with much to take has been silent for too long to hold up
// others. Silence counts from the first call after its last packet: until then it may have been
// idle, with nothing to acknowledge.
func (c *conn) isStuck(now time.Time) bool {
	c.Lock()
	defer c.Unlock()
	w := c.withWaits()
	if w.awaitedSince.Before(c.seenAt()) {
		w.awaitedSince = now
	}
	return now.Sub(w.awaitedSince) >= maxSilence
}

// fillsWhileAway reports whether the queue of a stored session is half full but not full, and its
// client may be about to connect again.
func (s *subscriber) fillsWhileAway(bt *batch) bool {
	if s.Ref() == 0 || !bt.env.expectsReturn(s, bt.now) {
		return false
	}
	limit := s.clientBound(bt.o).assured()
	w := s.beyondRoom(s.waitingIn(bt.env.store))
	return exceeds(w, limit, 2) && !exceeds(w, limit, 1)
}

// reconnectTime is how long a backlog waits for a client that has left, or whose session has moved.
const reconnectTime = 3 * time.Second

// expectsReturn reports whether the client of a session may be about to connect again.
func (e *environment) expectsReturn(sub *subscriber, now time.Time) bool {
	left := e.restoredAt.Load()
	if a := sub.away.Load(); a != nil && !a.since.IsZero() {
		left = &a.since
	}
	return left != nil && now.Sub(*left) < reconnectTime
}

// waiting returns what the client has yet to take.
func (c *conn) waiting() store.Waiting {
	if ref := c.sub.Ref(); ref != 0 {
		w, _ := c.b.store.Waiting(ref) // after an error the connection ends
		return w
	}
	c.Lock()
	defer c.Unlock()
	return c.waitingInMemory()
}

// exceeds reports whether w has reached the nth part of a limit.
func exceeds(w store.Waiting, limit store.Limit, n int) bool {
	return limit.Messages > 0 && n*w.Messages >= limit.Messages ||
		limit.Bytes > 0 && int64(n)*w.Bytes >= limit.Bytes
}

// errGap ends the connections that EndGaps is for.
var errGap = fmt.Errorf("this node was cut off from its cluster, so the session may have missed "+
	"messages: %w", mqtt.ServerBusy)

// promised reports whether a subscription must get the messages that other brokers acknowledge.
func promised(filter string, o mqtt.SubscribeOptions) bool {
	return o.QoS() > 0 && !systopic.IsSys([]byte(filter)) && !isFeedSubscription(byte(o))
}

// EndGaps disconnects the clients that have subscribed at QoS 1 or 2 without a stored session, and
// returns their number. A Cluster calls it if other brokers may have acknowledged messages without
// this one.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) EndGaps() int {
	return b.sessions.endClean(errGap, func(c *conn) bool {
		return slices.ContainsFunc(c.sub.filters.All(), func(filter string) bool {
			s, ok := b.router.Find(c.sub, filter)
			return ok && promised(filter, mqtt.SubscribeOptions(s.Options))
		})
	})
}

var errUnretained = fmt.Errorf("this node was cut off from its cluster, so the client's retained "+
	"messages at QoS 0 may be lost: %w", mqtt.ServerBusy)

// EndUnretained disconnects the clients without a stored session that publish retained messages at
// QoS 0, and returns their number. A Cluster calls it when this broker is no longer cut off.
// Devices then publish their state again.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) EndUnretained() int {
	return b.sessions.endClean(errUnretained,
		func(c *conn) bool { return c.marks.Load()&markRetains != 0 })
}

// endClean disconnects some of the clients without a stored session. It counts each one once, also
// if a second call comes before the connection has ended.
func (st *sessionTable) endClean(why error, which func(*conn) bool) (n int) {
	for _, sub := range st.Part(nil, 0, 1) {
		if c := sub.conn.Load(); c != nil && sub.Ref() == 0 && which(c) {
			c.Close(why)
			if c.marks.Or(markEnded)&markEnded == 0 {
				n++
			}
		}
	}
	return n
}
