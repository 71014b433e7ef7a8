package broker

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// member is the mode of a broker in a cluster, with the state that only such a broker has.
type member struct {
	*environment
	router   *messageRouter
	sessions *sessionTable
	retained *retainedMessages

	Cluster

	shards    ownership.Shards
	obsolete  []store.Ref // sessions in a shard that is being gained, which must end
	proxies   relay.Table
	redirects relay.Redirects

	admission admission
	moves     moveRecords
}

// join makes the broker a member of a cluster, and r tell it of its shards.
func (m *member) join(c Cluster, r *store.Recovery) {
	m.mode, m.Cluster = m, c
	for shard := range store.AllShards.All {
		m.retained.ledger.SetOwned(shard, false)
	}
	m.retained.owners = lookup.New(c)
	m.moves.environment, m.moves.node = m.environment, c
	c.OnSuspend(m.admission.suspend)
	r.RetainedOf, r.Parcel = m.loadRetained, m.restoreParcel
	r.Gained, r.Lost = m.gainShard, m.loseShard
	r.Dropped = func(key, topic, publisher string) {
		defer m.containPanic(&Client{Partial: true})
		m.loseFrom(key, DropQueueFull, topic, publisher)
	}
}

// memberBatch is what a batch needs in a cluster.
type memberBatch struct {
	arrival         *Arrival       // what Deliver delivers; nil: the message was accepted here
	numbered        store.ShardSet // for which the number of the arrival is staged
	author          author         // It is that of bt.message, if that is a will or from a client.
	parcel          *Parcel        // collects where bt.message must go; nil: nowhere else
	parcelComesHere bool           // one of the places of parcel is this node
	parcels         []*Parcel      // that must have arrived before the acknowledgements are sent
	announces       bool           // others must know new subscriptions before that
	promises        bool           // one of them is at QoS 1 or 2, so most others must know it
}

// claim makes c the one connection of the cluster with its client id. It may wait long, and fails
// if the client has left or has a later connection.
func (m *member) claim(ctx context.Context, c *conn, in *login) error {
	if err := c.checkCurrent(ctx, in); err != nil {
		return err
	}
	x, key, stored := c.withExtra(), c.sessionKey(), c.expiry > 0
	if stored {
		// A move of the shard waits for this login. If one has begun, the login waits instead.
		term := m.shards.Term(store.ShardOf(key))
		if err := term.BeginLogin(ctx); err != nil {
			return err
		}
		in.term = term
	}
	isPresent := func(ctx context.Context) error { return c.checkPresence(ctx, in) }
	x.claim = m.Claim(ctx, key, x.born, stored, isPresent)
	if !c.holdsClaim() {
		return sessiontable.ErrSuperseded
	}
	// The will carries the number of its connection, which orders it against later connections.
	if x.will != nil {
		x.will.setConnection(x.claim)
	}
	return nil
}

// attached checks after CONNACK for what has changed during the login. It closes c if a later
// connection has the client id, and forgets the session if its shard has moved.
func (m *member) attached(c *conn, sub *subscriber) {
	switch {
	case !c.holdsClaim():
		c.Close(mqtt.SessionTakenOver)
	case sub.Ref() != 0 && !m.owns(sub):
		m.sessions.forgetSession(sub) // loseShard skips a session that is not stored yet.
	}
}

// release gives up the claim of c to its client id, if it has made one.
func (m *member) release(c *conn) {
	if c.claim() != 0 {
		m.Release(c.sessionKey(), c.claim())
	}
}

// announce makes the acknowledgements of the batch wait until the other brokers know its new
// subscriptions. promises says that one is at QoS 1 or 2, so that most brokers must confirm it.
func (*member) announce(bt *batch, promises bool) bool {
	bt.announces, bt.promises = true, bt.promises || promises
	return true
}

func (*member) inCluster() bool { return true }

func (m *member) ownedShards() (store.ShardSet, uint64) { return m.shards.Get() }

func (m *member) storeSkips(shard byte) {
	if m.shards.Has(shard) {
		m.calendar.StoreSkips(m.store, shard)
	}
}

func (m *member) owns(sub *subscriber) bool { return m.shards.Has(sub.Ref().Shard()) }

// awake returns when this broker knows what has changed while it did not run, usually at once.
func (m *member) awake(ctx context.Context) { m.Awake(ctx) }

// reference returns the address of another broker for the clients of a listener, or "".
func (m *member) reference(from Door) string { return m.Reference(0, from) }

// subscribed tells the Cluster of a new subscription, so that other brokers route to it.
func (m *member) subscribed(sub *subscriber, filter string) {
	m.Subscribed(filter, sub.Ref() != 0, sub.Ref().Shard())
}

func (m *member) unsubscribed(sub *subscriber, filter string) {
	m.Unsubscribed(filter, sub.Ref() != 0, sub.Ref().Shard())
}

// notePresence tells the Cluster, for each shared subscription of a session, that its client or
// mailbox has come or gone. Other brokers need that to prefer members that are connected.
func (m *member) notePresence(sub *subscriber) {
	if _, shared := sub.filters.Count(); shared > 0 {
		for _, filter := range sub.filters.All() {
			if filterset.IsShared(filter) {
				m.Attendance(filter)
			}
		}
	}
}

// passOn sends a delivery of an ended session to another member of its shared subscription, on any
// broker. If the session was stored, ref is not 0, and the message goes through its shard's outbox.
// Without another member the message is lost.
func (m *member) passOn(bt *batch, ref store.Ref, d *store.Delivery) {
	if p := m.Member(d.Group); p != nil {
		bt.loadStored(d.Message)
		bt.message.outbox = ref
		m.dispatch(bt, m.parcelByKey(bt, p))
	}
}

// removals returns the ended sessions of the key's shard that the store has yet to remove.
func (m *member) removals(key string) *sessiontable.Removals {
	return &m.shards.Term(store.ShardOf(key)).Removals
}

// voidTicket deletes the record that would let an earlier connection of a session move here.
func (m *member) voidTicket(sub *subscriber) { m.moves.delete(sub) }

// discardStored notes a stored session whose client has begun a new one here. gainShard removes it
// from the store when the shard is loaded.
func (m *member) discardStored(ref store.Ref) { m.obsolete = append(m.obsolete, ref) }

func (m *member) runOnOne(ctx context.Context, id string, run func(context.Context)) {
	m.shards.RunWhileOwned(ctx, store.ShardOf(id), run)
}

// termOf returns the term, the period of ownership, in which this broker has the shard of a
// session. It is nil for a session that is not stored, because that never moves.
func (m *member) termOf(sub *subscriber) *ownership.Term {
	if sub.Ref() == 0 {
		return nil
	}
	return m.shards.Term(sub.Ref().Shard())
}

// gainShard begins to serve a shard that the store has loaded, and starts the timers of its
// sessions. It waits for no session, because who holds one may wait for the store.
func (m *member) gainShard(shard byte, epoch uint64) {
	m.calendar.LearnSkips(m.store, shard)
	m.shards.Gain(shard)
	m.retained.updateLedgerOfShard(shard, true)
	m.restoredAt.Store(new(time.Now()))
	m.Gained(shard, epoch)
	m.retained.shards.EndLoading(shard)
	// The clients of these stored sessions have begun new ones here.
	if left := m.obsolete; len(left) > 0 {
		m.obsolete = nil
		bt := m.newBatch()
		for _, ref := range left {
			bt.stage().Remove(ref)
		}
		bt.finish(nil)
	}
	m.sessions.timers.Gain(shard)
}

// loseShard is the function Lost of store.Recovery. It forgets the sessions of a shard, and changes
// nothing in the store: another broker continues with them.
func (m *member) loseShard(shard byte) {
	m.retained.shards.EndLoading(shard)
	// Sessions may be forgotten once the shard is not here, and the Cluster needs their filters.
	m.Lost(shard)
	m.shards.Lose(shard)
	m.retained.updateLedgerOfShard(shard, false)
	for _, sub := range m.sessions.Part(nil, int(shard), store.Shards) {
		if sub.Ref() == 0 {
			continue
		}
		if c := sub.conn.Load(); c != nil { // its end may let go of the session
			c.Close(ownership.ErrMoved)
		}
		if m.sessions.Hold(sub) {
			m.sessions.forgetSession(sub)
			m.sessions.Release(sub)
		}
	}
}

// restoreParcel has the Cluster send a Parcel that the store has found in a shard's outbox.
func (m *member) restoreParcel(shard byte, number uint64, data []byte) error {
	p, err := DecodeParcel(data)
	if err == nil {
		m.Relay(shard, number, p)
	}
	return err
}
