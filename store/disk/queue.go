package disk

import (
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// queue has the totals of a session's queue. They count what was written, whether it is durable or
// not. The deliveries themselves are on the disk, and some of them in the window of the owner.
type queue struct {
	last progress // at the newest delivery ever
	sent progress // at the newest one that was sent
	// length is nil until the queue is changed.
	length *length
}

// exceeds reports whether one more message would exceed the limit.
func (q *queue) exceeds(l store.Limit, size uint64) bool {
	waiting := q.last.ordinal - q.sent.ordinal
	return l.Messages > 0 && waiting >= uint64(l.Messages) ||
		l.Bytes > 0 && waiting > 0 && q.last.total-q.sent.total+size > uint64(l.Bytes)
}

// load reads the totals of a session's queue when they are first needed. If the connection of the
// session ended with its owner, it notes which deliveries may have been sent before that.
func (m *machine) load(sess *session) error {
	if sess.queue == nil {
		sent, last, err := ends(m.db, sess.ref)
		if err != nil {
			return err
		}
		sess.queue, sess.mayHaveKeys = &queue{last: last, sent: sent}, true
	}
	if sess.crashed {
		sess.crashed, sess.uncertain = false, sess.queue.last.ordinal
	}
	return nil
}

// touch is load, before a command changes the session. What load notes must be in the same batch.
func (m *machine) touch(b *pebble.Batch, sess *session) error {
	crashed := sess.crashed
	if sess.queue != nil && !crashed {
		return nil
	}
	if err := m.load(sess); err != nil || !crashed {
		return err
	}
	if sess.expiry == store.ExpiryNever && m.entryLevel >= clusterlevel.AbandonedSessions {
		sess.awaySince = max(m.shards[sess.ref.Shard()].state.since.UnixMilli(), 0)
	}
	return m.writeSession(b, sess)
}

// enqueue puts deliveries into queues. It handles the first command and the commands after it that
// have the same message. If several queues of a shard accept the message, enqueue writes it there
// only once. It returns the number of commands that it has handled.
func (m *machine) enqueue(g *group, cs []store.Command) (n int, err error) {
	msg := cs[0].Delivery.Message
	taken := 0
	size := uint64(msg.Size())
	for n < len(cs) && cs[n].Op == store.Enqueue && cs[n].Delivery.Message == msg {
		c := &cs[n]
		n++
		sess := m.session(c.Ref)
		if sess == nil || c.Void {
			c.Void = true
			continue
		}
		if err := m.touch(g.batch, sess); err != nil {
			return 0, err
		}
		q := sess.queue
		if q.exceeds(c.Limit, size) {
			c.Dropped = true
			continue
		}
		sess.mayHaveKeys = true
		q.last.ordinal++
		q.last.total += size
		m.shrunk.added(sess.ref.Shard(), int64(size))
		c.Ordinal = q.last.ordinal
		if c.Delivery.QoS > 0 {
			q.last.id = sizes.LastPacketID(q.last.id)%math.MaxUint16 + 1
		}
		m.lengths.update(sess)
		taken++
		d := &c.Delivery
		g.effects = append(g.effects, effect{
			kind: arrived, window: sess.window, ref: sess.ref, entry: entry{
				ordinal: q.last.ordinal, total: q.last.total, message: msg, group: d.Group,
				subID: d.SubscriptionID, id: q.last.id, qos: d.QoS, retain: d.Retain,
			},
		})
	}
	err = m.writeEntries(g, g.effects[len(g.effects)-taken:], msg)
	if last := len(g.effects) - 1; taken == 1 && g.effects[last].window == nil {
		g.effects = g.effects[:last] // as on a follower: nobody sees it
	}
	return n, err
}

// spread is how one message spreads over a shard.
type spread struct {
	entries int
	body    store.Ref // 0: not written
}

// writeEntries writes the entries of one message. Each shard with several entries also gets the
// message as a body.
func (m *machine) writeEntries(g *group, effects []effect, msg *store.Message) error {
	if len(effects) > 1 {
		defer clear(m.spread[:])
		for i := range effects {
			m.spread[effects[i].ref.Shard()].entries++
		}
	}
	for i := range effects {
		e, ref := &effects[i].entry, effects[i].ref
		switch in := &m.spread[ref.Shard()]; {
		case in.body != 0:
			e.body = in.body
		case in.entries > 1 || m.writesAhead(g.batch, msg):
			e.body = m.newID(ref.Shard())
			if in.entries > 1 {
				in.body = e.body
			}
			m.bodies.add(e.body, max(in.entries, 1))
			if err := m.writeBody(g.batch, e.body, msg); err != nil {
				return err
			}
		case m.cache.limit > 0 && m.cache.add(m.session(ref), e):
			continue
		}
		if err := m.writeEntry(g.batch, ref, e); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) writeBody(b *pebble.Batch, id store.Ref, msg *store.Message) error {
	if m.writesAhead(b, msg) {
		return m.writeAhead(id, msg)
	}
	m.scratch[1] = wire.AppendMessage(m.scratch[1][:0], msg)
	return b.Set(refKey(m.scratch[0], kindBody, id), m.scratch[1], nil)
}

func (m *machine) writeEntry(b *pebble.Batch, ref store.Ref, e *entry) error {
	m.scratch[0] = entryKey(m.scratch[0], kindEntry, ref, e.ordinal)
	m.scratch[1] = appendEntry(m.scratch[1][:0], e)
	return b.Set(m.scratch[0], m.scratch[1], nil)
}

// setSent records that all deliveries up to that of the command were sent.
func (m *machine) setSent(b *pebble.Batch, sess *session, c *store.Command) error {
	if err := m.touch(b, sess); err != nil || c.Ordinal <= sess.queue.sent.ordinal {
		return err
	}
	// A delivery that was sent is deleted soon, and only here is its size known.
	m.shrunk.deleted(sess.ref.Shard(), int64(c.Total-sess.queue.sent.total))
	sess.queue.sent = progress{ordinal: c.Ordinal, total: c.Total, id: c.PacketID}
	m.lengths.update(sess)
	if q := m.cache.of(sess); q != nil {
		q.sent = true
		return nil
	}
	return m.writeSent(b, sess)
}

func (m *machine) writeSent(b *pebble.Batch, sess *session) error {
	m.scratch[1] = appendProgress(m.scratch[1][:0], sess.queue.sent)
	return b.Set(refKey(m.scratch[0], kindProgress, sess.ref), m.scratch[1], nil)
}

// settle deletes an entry. It also deletes the body if no other entry refers to it.
func (m *machine) settle(b *pebble.Batch, sess *session, c *store.Command) error {
	if err := m.setSent(b, sess, c); err != nil {
		return err
	}
	return m.forget(b, c)
}

// forget deletes an entry, also one of an ended session.
func (m *machine) forget(b *pebble.Batch, c *store.Command) error {
	if m.cache.limit > 0 && c.Body == 0 && m.cache.settle(m.session(c.Ref), c.Ordinal) {
		if c.Delivery.State != store.Released {
			return nil
		}
		return b.SingleDelete(entryKey(m.scratch[0], kindReleased, c.Ref, c.Ordinal), nil)
	}
	if err := deleteEntry(b, c.Ref, c.Ordinal, c.Delivery.State); err != nil {
		return err
	}
	return m.dropBody(b, c.Body, 1)
}

// deleteEntry deletes an entry. Its keys are written only once until they are deleted, so
// SingleDelete is allowed: Pebble then removes both the write and the deletion.
func deleteEntry(b *pebble.Batch, ref store.Ref, ordinal uint64, state store.State) error {
	var key [entrySize]byte
	if state == store.Released {
		if err := b.SingleDelete(entryKey(key[:], kindReleased, ref, ordinal), nil); err != nil {
			return err
		}
	}
	return b.SingleDelete(entryKey(key[:], kindEntry, ref, ordinal), nil)
}
