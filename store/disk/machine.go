package disk

import (
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// machine has the sessions of all shards, and changes their keys. It reads no clock and makes no
// random choice, so the same commands in the same order give the same keys. Only then can several
// processes have the same shard. Only the committer uses it.
//
// Two things may differ between processes with the same shard: how much the cleaner has already
// deleted of sessions that have ended, and whether a body is deleted that no queue needs any more.
//
// resolve and applyAttach are outside that rule. Only the owner of a shard calls them, and they use
// what only it has: the windows.
type machine struct {
	db           *pebble.DB
	isReplicated bool // A Replicator decides who owns a shard.
	entryLevel   int  // This is the level of the entry that is being applied, or 0.

	shards   [store.Shards]shard
	changed  []byte // the shards whose states the group has changed
	bodies   bodies
	cache    cache
	lengths  lengths              // Any goroutine may read them.
	shrunk   shrinkage            // The cleaner and the reclaimer use it, too.
	spread   [store.Shards]spread // of the message that is being written
	scratch  [2][]byte
	commands [24]store.Command // memory for those of other nodes

	aheadFrom  int // size of a batch from which large messages are written ahead; 0: never
	aheadBytes int // that were written ahead of the current group
}

// session returns a session, or nil if it has ended.
func (m *machine) session(ref store.Ref) *session { return m.shards[ref.Shard()].byRef[ref] }

// change notes that the state of a shard must be written.
func (m *machine) change(n byte) *shard {
	sh := &m.shards[n]
	if !sh.changed {
		sh.changed = true
		m.changed = append(m.changed, n)
	}
	return sh
}

// newID returns a Ref, the id of a body, or that of a parcel. It never returns the same twice,
// because the group that uses it also writes the counter of the shard: see writeStates.
func (m *machine) newID(n byte) store.Ref {
	sh := m.change(n)
	sh.state.counter++
	return store.RefOf(n, sh.state.counter)
}

// writeStates writes the states of the shards that a group has changed, once for each shard.
func (m *machine) writeStates(b *pebble.Batch) error {
	if m.cache.bytes > m.cache.limit {
		m.changeAll()
	}
	m.cache.written = append(m.cache.written, m.changed...)
	for _, n := range m.changed {
		if err := m.writeBack(b, n); err != nil {
			return err
		}
		sh := &m.shards[n]
		sh.changed = false
		m.scratch[1] = sh.state.append(m.scratch[1][:0])
		if err := b.Set(stateKey(n), m.scratch[1], nil); err != nil {
			return err
		}
	}
	m.changed = m.changed[:0]
	return nil
}

// attach gives the session to the caller, as the request says. It returns nil if there is no
// session.
func (m *machine) attach(g *group, a *store.Attach, at *store.Attached) (*session, error) {
	key := store.Key(a.ClientID, a.MountPoint)
	n := store.ShardOf(key)
	sh := &m.shards[n]
	sess := sh.byKey[key]
	if sess != nil && (a.Clean || sess.expired(a.Now)) {
		g.sync = true
		if err := m.remove(g, sess); err != nil {
			return nil, err
		}
		sess = nil
	}
	switch {
	case sess == nil && !a.Keep:
		return nil, nil
	case sess == nil:
		sess = &session{key: key, ref: m.newID(n), queue: new(queue)}
		sh.add(sess)
	default:
		if err := m.load(sess); err != nil {
			return nil, err
		}
		at.Present, at.Received = true, maps.Clone(sess.received)
		at.Newest, at.Sent = sess.queue.last.ordinal, sess.queue.sent.ordinal
	}
	at.Ref = sess.ref
	sess.attached, sess.epoch, sess.expires, sess.expiry, sess.will =
		true, sh.state.epoch, time.Time{}, a.Expiry, a.Will
	sess.awaySince, sess.hasLeft = 0, false
	sess.setUser(a.Username, a.KnowsUser)
	g.sync = true
	return sess, m.writeSession(g.batch, sess)
}

func (m *machine) writeSession(b *pebble.Batch, sess *session) error {
	m.scratch[0] = refKey(m.scratch[0], kindSession, sess.ref)
	m.scratch[1] = appendSession(m.scratch[1][:0], sess)
	return b.Set(m.scratch[0], m.scratch[1], nil)
}

// apply applies one command that is not Enqueue. The command says all that is needed: the owner
// of the shard has completed it with machine.resolve.
func (m *machine) apply(g *group, c *store.Command) error {
	b, key := g.batch, m.scratch[0]
	switch c.Op {
	case store.Retain:
		return m.retain(b, c.Delivery.Message)
	case store.Put, store.Delete:
		return m.put(b, c)
	case store.Forget:
		return m.forget(b, c)
	case store.Send:
		c.Ordinal = m.newID(c.Ref.Shard()).Number()
		return b.Set(numberedKey(key, kindParcel, c.Ref, c.Ordinal), c.Value.Data, nil)
	case store.Unsend:
		return b.Delete(numberedKey(key, kindParcel, c.Ref, c.Ordinal), nil)
	case store.Begin:
		m.begin(c)
		return nil
	default:
	}
	sess := m.session(c.Ref)
	if sess == nil {
		return nil
	}
	switch c.Op {
	case store.SetSent:
		return m.setSent(b, sess, c)
	case store.SetReleased:
		return b.Set(entryKey(key, kindReleased, sess.ref, c.Ordinal), nil, nil)
	case store.Unrelease:
		return b.SingleDelete(entryKey(key, kindReleased, sess.ref, c.Ordinal), nil)
	case store.Settle:
		return m.settle(b, sess, c)
	case store.Receive:
		if sess.received == nil {
			sess.received = make(map[uint16]uint64)
		}
		sess.received[c.PacketID] = c.Digest
		var digest [8]byte
		return b.Set(receivedKey(key, sess.ref, c.PacketID),
			binary.BigEndian.AppendUint64(digest[:0], c.Digest), nil)
	case store.Release:
		delete(sess.received, c.PacketID)
		return b.Delete(receivedKey(key, sess.ref, c.PacketID), nil)
	case store.Subscribe:
		sess.mayHaveKeys = true
		m.scratch[1] = wire.AppendSubscription(m.scratch[1][:0], c.Subscription)
		return b.Set(subscriptionKey(key, sess.ref, c.Subscription.Filter), m.scratch[1], nil)
	case store.Unsubscribe:
		return b.Delete(subscriptionKey(key, sess.ref, c.Subscription.Filter), nil)
	case store.Detach:
		return m.detach(g, sess, c)
	case store.ClearWill:
		if err := m.touch(b, sess); err != nil {
			return err
		}
		sess.will = nil
		return m.writeSession(b, sess)
	case store.Remove:
		return m.remove(g, sess)
	default:
		return nil
	}
}

// put executes Put and Delete.
func (m *machine) put(b *pebble.Batch, c *store.Command) error {
	m.scratch[0] = valueKey(m.scratch[0], c.Shard(), c.Value.Table, c.Value.Key)
	m.cache.drop(m.scratch[0])
	if c.Op == store.Delete {
		return errors.Join(m.noteDeletion(m.scratch[0]), b.Delete(m.scratch[0], nil))
	}
	return m.writeKey(b, m.scratch[0], cachedKey{data: c.Value.Data})
}

// begin begins a new epoch of a shard. All its sessions that were attached are detached now.
//
// Each epoch has numbers of its own. If most machines of a cluster are lost for ever, the others
// may not know the last numbers that were given out. But other shards remember those of parcels,
// and would ignore a new parcel with such a number: see store.Once.
func (m *machine) begin(c *store.Command) {
	sh := m.change(c.Ref.Shard())
	sh.state.epoch, sh.state.since = c.Ordinal, c.At
	sh.state.counter = max(sh.state.counter, store.Ref(c.Ordinal<<epochShift).Number())
	for _, sess := range sh.byRef {
		if sess.attached || sess.crashed {
			sess.abandon(c.At)
		}
	}
}

// epochShift is where the epoch begins in the numbers that a shard gives out.
const epochShift = 32

// once makes the commands after the first one void if Once says that they were applied before.
func (m *machine) once(b *pebble.Batch, cs []store.Command) error {
	c := &cs[0]
	sh := &m.shards[c.Ref.Shard()]
	if c.Ordinal <= sh.sources[c.Source] {
		for i := range cs {
			if cs[i].Shard() == c.Ref.Shard() {
				cs[i].Void = true
			}
		}
		return nil
	}
	if sh.sources == nil {
		sh.sources = make(map[uint64]uint64)
	}
	sh.sources[c.Source] = c.Ordinal
	if m.cache.source(c.Ref.Shard(), c.Source) {
		return nil
	}
	return m.writeSource(b, c.Ref.Shard(), c.Source)
}

func (m *machine) writeSource(b *pebble.Batch, n byte, source uint64) error {
	m.scratch[1] = binary.AppendUvarint(m.scratch[1][:0], m.shards[n].sources[source])
	key := numberedKey(m.scratch[0], kindSource, store.RefOf(n, 0), source)
	return b.Set(key, m.scratch[1], nil)
}

func (m *machine) detach(g *group, sess *session, c *store.Command) error {
	if err := m.touch(g.batch, sess); err != nil {
		return err
	}
	sess.attached, sess.expiry, sess.expires = false, c.Expiry, time.Time{}
	if c.Expiry != store.ExpiryNever {
		sess.expires = c.At.Add(seconds(c.Expiry))
	} else if sess.awaySince == 0 && c.At.UnixMilli() > 0 &&
		(!m.isReplicated || m.entryLevel >= clusterlevel.Departures) {
		sess.awaySince, sess.hasLeft = c.At.UnixMilli(), true
	}
	switch {
	case c.WillAt.IsZero():
		sess.will = nil
	case sess.will != nil:
		w := *sess.will
		w.At = c.WillAt
		sess.will = &w
	}
	g.detached(sess)
	return m.writeSession(g.batch, sess)
}

// remove ends a session and deletes its record. If the session may have other keys, the same batch
// has a note for the cleaner, which deletes them.
func (m *machine) remove(g *group, sess *session) error {
	if err := m.writeQueue(g.batch, sess); err != nil { // before a Forget of its entries
		return err
	}
	m.shards[sess.ref.Shard()].remove(sess)
	m.lengths.remove(sess.ref)
	g.detached(sess)
	if sess.mayHaveKeys || sess.queue == nil || len(sess.received) > 0 {
		uncertain := sess.uncertain
		if sess.crashed {
			uncertain = math.MaxUint64 // all deliveries
		}
		m.scratch[1] = binary.AppendUvarint(m.scratch[1][:0], uncertain)
		err := g.batch.Set(refKey(m.scratch[0], kindGarbage, sess.ref), m.scratch[1], nil)
		if err != nil {
			return err
		}
		g.garbage = true
	}
	return g.batch.Delete(refKey(m.scratch[0], kindSession, sess.ref), nil)
}
