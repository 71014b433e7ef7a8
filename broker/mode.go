package broker

import (
	"context"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A mode is what a broker does differently when it is alone, and when it is a member of a cluster.
type mode interface {
	sessionMode
	routingMode
	// sharesStore reports whether other brokers write to the store. Then a session may come while
	// the broker runs, dates are from other clocks, and a message is retained after it was routed.
	sharesStore() bool
	// runOnOne is Broker.RunOnOne.
	runOnOne(ctx context.Context, id string, run func(context.Context))
}

// sessionMode has the steps of a connection, in their order.
type sessionMode interface {
	// delegate passes on a client whose session another broker has: see conn.delegate.
	delegate(ctx context.Context, c *conn, p *mqtt.Connect, frame []byte, in *handshakeReader) error
	// claim gives c its client id. It may wait long, so the session is not held yet.
	claim(ctx context.Context, c *conn, in *handshakeReader) error
	// accept is the last step before CONNACK, and attached the first one after it.
	accept(ctx context.Context, c *conn, sub *subscriber) error
	attached(c *conn, sub *subscriber)
	// release says that c needs its client id no more.
	release(c *conn)
	// endWill disposes of the will of a session that ends with c. w is nil if it is discarded.
	endWill(c *conn, sub *subscriber, w *will)
	// beginWill says that a will is about to be published. arrived, if not nil, must be called
	// when it has left the outbox. anyQoS says that the outbox also takes a will at QoS 0.
	beginWill(clientID string) (arrived func(), anyQoS bool)

	// owns reports whether this broker may change a stored session.
	owns(sub *subscriber) bool
	// termOf returns the term in which this broker has a session; nil: it cannot lose the session.
	termOf(sub *subscriber) *ownership.Term
	// removals returns the set that has the pending removal of the session with a key, if any.
	removals(key string) *sessiontable.Removals
	// voidTicket makes sure that no earlier connection of a session can still move here.
	voidTicket(sub *subscriber)
	// discardStored ends a stored session that has come from another broker after its client has
	// begun a new one here.
	discardStored(ref store.Ref)
	// awake returns when this broker knows what has changed while it did not run.
	awake(ctx context.Context)
	// reference returns where a client of a drained broker should go; empty: nowhere.
	reference(from Door) string
}

// routingMode is about subscriptions and messages.
type routingMode interface {
	subscribed(sub *subscriber, filter string)
	unsubscribed(sub *subscriber, filter string)
	// attendance says that the owner of a session has come or gone.
	attendance(sub *subscriber)
	// announce makes acknowledgements wait until the batch's subscriptions are known everywhere.
	// It reports whether that takes time. promises is as in memberBatch.
	announce(bt *batch, promises bool) bool
	// mayRoute is called before a PUBLISH at QoS 1 or 2 is handled. It returns as throttle does.
	// needsOutbox says that it is at QoS 2 or retained.
	mayRoute(c *conn, bt *batch, needsOutbox bool) (hold bool, err error)
	// mayRetain is called before a PUBLISH with RETAIN is handled. It returns as throttle does.
	mayRetain(c *conn, bt *batch, qos0 bool) (hold bool, err error)
	// order chooses the way of bt.message, which is retained or at QoS 1 or 2.
	order(c *conn, bt *batch, p *mqtt.Publish)
	// committed is called when the commit of a client is durable.
	committed(cm *commit)
	// route is the rest of Broker.route.
	route(bt *batch) int
	// passOn passes on a delivery that an ended session has left in a shared subscription.
	passOn(bt *batch, ref store.Ref, d *store.Delivery)
}

// alone is the mode of a broker without a cluster.
type alone struct {
	pendingRemovals *sessiontable.Removals
}

func (a alone) removals(string) *sessiontable.Removals { return a.pendingRemovals }
func (alone) voidTicket(*subscriber)                   {}
func (alone) discardStored(store.Ref)                  {}

func (alone) delegate(context.Context, *conn, *mqtt.Connect, []byte, *handshakeReader) error {
	return nil
}
func (alone) claim(context.Context, *conn, *handshakeReader) error { return nil }
func (alone) accept(context.Context, *conn, *subscriber) error     { return nil }
func (alone) attached(*conn, *subscriber)                          {}
func (alone) release(*conn)                                        {}
func (alone) owns(*subscriber) bool                                { return true }
func (alone) termOf(*subscriber) *ownership.Term                   { return nil }
func (alone) awake(context.Context)                                {}
func (alone) reference(Door) string                                { return "" }
func (alone) subscribed(*subscriber, string)                       {}
func (alone) unsubscribed(*subscriber, string)                     {}
func (alone) attendance(*subscriber)                               {}
func (alone) sharesStore() bool                                    { return false }
func (alone) endWill(c *conn, sub *subscriber, w *will)            { c.b.publishWill(w, sub) }
func (alone) beginWill(string) (func(), bool)                      { return nil, false }
func (alone) announce(*batch, bool) bool                           { return false }
func (alone) mayRoute(*conn, *batch, bool) (bool, error)           { return false, nil }
func (alone) mayRetain(*conn, *batch, bool) (bool, error)          { return false, nil }
func (alone) order(*conn, *batch, *mqtt.Publish)                   {}
func (alone) committed(*commit)                                    {}

func (alone) runOnOne(ctx context.Context, _ string, run func(context.Context)) { run(ctx) }

// member is the mode of a broker in a cluster, with the state that only such a broker has.
type member struct {
	Cluster
	orderly orderly     // the Cluster, if it has these methods
	keeper  willKeeper  // the same
	batcher batcher     // the same
	keyed   keyedRouter // the same
	caller  caller      // the same
	// numberer is nil if the Cluster lacks these methods.
	numberer numberer

	shards   ownership.Shards
	obsolete []store.Ref // sessions in a shard that is being gained, which must end
	stopping atomic.Bool // see HandOver

	admission admission
	moves     moveRecords
}

// join makes the broker a member of a cluster, and r tell it of its shards.
func (b *Broker) join(c Cluster, r *store.Recovery) {
	m := &b.cluster
	b.mode, m.Cluster = m, c
	m.shards.Join()
	for shard := range store.AllShards.All {
		b.ledger.SetOwned(shard, false)
	}
	m.orderly, _ = c.(orderly)
	m.batcher, _ = c.(batcher)
	m.keyed, _ = c.(keyedRouter)
	m.caller, _ = c.(caller)
	b.retained.owners = lookup.New(m.caller)
	m.numberer, _ = c.(numberer)
	m.keeper, _ = c.(willKeeper)
	m.moves.b = b
	m.moves.cluster, _ = c.(ticketChecker)
	m.admission.b = b
	if s, ok := c.(suspendable); ok {
		s.OnSuspend(m.admission.suspend)
	}
	r.RetainedOf, r.Parcel = b.loadRetained, b.feedParcel
	r.Gained, r.Lost = b.gainShard, b.loseShard
}

// memberBatch is what a batch needs in a cluster.
type memberBatch struct {
	arrival   *Arrival       // what Deliver delivers; nil: the message was accepted here
	numbered  store.ShardSet // for which the number of the arrival is staged
	author    author         // It is that of bt.message, if that is a will or from a client.
	parcel    *Parcel        // collects where bt.message must go; nil: nowhere else
	parcels   []*Parcel      // that must have arrived before the acknowledgements are sent
	announces bool           // others must know new subscriptions before that
	promises  bool           // one of them is at QoS 1 or 2, so most others must know it
}

func (m *member) delegate(
	ctx context.Context, c *conn, p *mqtt.Connect, frame []byte, in *handshakeReader,
) error {
	m.number(c)
	return c.delegate(ctx, p, frame, in)
}

func (m *member) claim(ctx context.Context, c *conn, in *handshakeReader) error {
	if err := c.remains(ctx); err != nil {
		return err
	}
	x, key, stored := c.withExtra(), c.sessionKey(), c.expiry > 0
	if stored {
		term := m.shards.Term(store.ShardOf(key))
		if err := term.BeginLogin(ctx); err != nil {
			return err
		}
		in.term = term
	}
	if m.numberer == nil {
		x.claim = m.Claim(ctx, key, stored, in.stays)
	} else {
		x.claim = m.numberer.ClaimAs(ctx, key, x.born, stored, in.stays)
	}
	if !c.holdsClaim() {
		return sessiontable.ErrSuperseded
	}
	if x.will != nil && m.comparesNumbers() {
		x.will.setConnection(x.claim)
	}
	return nil
}

func (m *member) attached(c *conn, sub *subscriber) {
	switch {
	case !c.holdsClaim():
		c.Close(mqtt.SessionTakenOver)
	case sub.Ref() != 0 && !m.owns(sub):
		c.b.sessions.forgetSession(sub) // loseShard may not have seen that it is stored
	}
}

func (m *member) release(c *conn) {
	if c.claim() != 0 {
		m.Release(c.sessionKey(), c.claim())
	}
}

func (*member) announce(bt *batch, promises bool) bool {
	bt.announces, bt.promises = true, bt.promises || promises
	return true
}

func (*member) sharesStore() bool            { return true }
func (m *member) owns(sub *subscriber) bool  { return m.shards.Has(sub.Ref().Shard()) }
func (m *member) awake(ctx context.Context)  { m.Awake(ctx) }
func (m *member) reference(from Door) string { return m.Reference(0, from) }

func (m *member) subscribed(sub *subscriber, filter string) {
	m.Subscribed(filter, sub.Ref() != 0, sub.Ref().Shard())
}

func (m *member) unsubscribed(sub *subscriber, filter string) {
	m.Unsubscribed(filter, sub.Ref() != 0, sub.Ref().Shard())
}

func (m *member) attendance(sub *subscriber) {
	if _, shared := sub.filters.Count(); shared > 0 {
		for _, filter := range sub.filters.All() {
			if filterset.IsShared(filter) {
				m.Attendance(filter)
			}
		}
	}
}

func (*member) route(bt *batch) int { return bt.b.routeParcels(bt) }

func (m *member) passOn(bt *batch, ref store.Ref, d *store.Delivery) {
	if p := m.Member(d.Group); p != nil {
		bt.use(d.Message)
		bt.message.outbox = ref
		bt.b.dispatch(bt, bt.placeByKey(p))
	}
}

func (m *member) removals(key string) *sessiontable.Removals {
	return &m.shards.Term(store.ShardOf(key)).Removals
}

func (m *member) voidTicket(sub *subscriber) { m.moves.delete(sub) }

func (m *member) discardStored(ref store.Ref) { m.obsolete = append(m.obsolete, ref) }
