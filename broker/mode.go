package broker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A mode is what a broker does differently when it is alone, and when it is a member of a cluster.
type mode interface {
	sessionMode
	routingMode
}

// sessionMode has the steps of a connection, in their order.
type sessionMode interface {
	// delegate passes on a client whose session another broker has: see conn.delegate.
	delegate(ctx context.Context, c *conn, p *mqtt.Connect, frame []byte, in *handshakeReader) error
	// claim gives c its client id. It may wait long, so the session is not held yet.
	claim(ctx context.Context, c *conn, in *handshakeReader) error
	// accept is the last step before CONNACK, and attached the first one after it.
	accept(ctx context.Context, c *conn, sub *subscriber)
	attached(c *conn, sub *subscriber)
	// release says that c needs its client id no more.
	release(c *conn)

	// owns reports whether this broker may change a stored session.
	owns(sub *subscriber) bool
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
	// retained says whether a topic has a retained message now.
	retained(name string, has bool)
	// route is the rest of Broker.route.
	route(bt *batch) int
	// passOn passes on a delivery that an ended session has left in a shared subscription.
	passOn(bt *batch, ref store.Ref, d *store.Delivery)
}

// alone is the mode of a broker without a cluster.
type alone struct{}

func (alone) delegate(context.Context, *conn, *mqtt.Connect, []byte, *handshakeReader) error {
	return nil
}
func (alone) claim(context.Context, *conn, *handshakeReader) error { return nil }
func (alone) accept(context.Context, *conn, *subscriber)           {}
func (alone) attached(*conn, *subscriber)                          {}
func (alone) release(*conn)                                        {}
func (alone) owns(*subscriber) bool                                { return true }
func (alone) awake(context.Context)                                {}
func (alone) reference(Door) string                                { return "" }
func (alone) subscribed(*subscriber, string)                       {}
func (alone) unsubscribed(*subscriber, string)                     {}
func (alone) attendance(*subscriber)                               {}
func (alone) retained(string, bool)                                {}

// member is the mode of a broker in a cluster, with the state that only such a broker has.
type member struct {
	Cluster
	orderly orderly    // the Cluster, if it has these methods
	keeper  willKeeper // the same

	shards   shardsHere
	names    namesByShard
	loading  loading
	obsolete refs                      // sessions in a shard that is being gained, which must end
	gained   atomic.Pointer[time.Time] // when a shard has come for the last time
}

// join makes the broker a member of a cluster, and r tell it of its shards.
func (b *Broker) join(c Cluster, r *store.Recovery) {
	m := &b.cluster
	b.mode, b.clustered, m.Cluster = m, true, c
	m.orderly, _ = c.(orderly)
	m.keeper, _ = c.(willKeeper)
	r.RetainedOf, r.Parcel = b.loadRetained, b.feedParcel
	r.Gained, r.Lost = b.gainShard, b.loseShard
}

// memberBatch is what a batch needs in a cluster.
type memberBatch struct {
	arrival   *Arrival       // what Deliver delivers; nil: the message was accepted here
	numbered  store.ShardSet // for which the number of the arrival is staged
	parcel    *Parcel        // collects where bt.message must go; nil: nowhere else
	parcels   []*Parcel      // that must have arrived before the acknowledgements are sent
	announces bool           // others must know new subscriptions before that
	promises  bool           // one of them is at QoS 1 or 2, so most others must know it
}

func (*member) delegate(
	ctx context.Context, c *conn, p *mqtt.Connect, frame []byte, in *handshakeReader,
) error {
	return c.delegate(ctx, p, frame, in)
}

func (m *member) claim(ctx context.Context, c *conn, in *handshakeReader) error {
	if err := c.remains(ctx); err != nil {
		return err
	}
	c.withExtra().claim = m.Claim(ctx, c.sessionKey(), c.expiry > 0, in.stays)
	if !c.holdsClaim() {
		return errSuperseded
	}
	return nil
}

func (m *member) attached(c *conn, sub *subscriber) {
	switch {
	case !c.holdsClaim():
		c.Close(mqtt.SessionTakenOver)
	case sub.ref() != 0 && !m.owns(sub):
		c.b.forgetSession(sub) // loseShard may not have seen that it is stored
	}
}

func (m *member) release(c *conn) {
	if c.claim() != 0 {
		m.Release(c.sessionKey(), c.claim())
	}
}

func (m *member) owns(sub *subscriber) bool  { return m.shards.has(sub.ref().Shard()) }
func (m *member) awake(ctx context.Context)  { m.Awake(ctx) }
func (m *member) reference(from Door) string { return m.Reference(0, from) }

func (m *member) subscribed(sub *subscriber, filter string) {
	m.Subscribed(filter, sub.ref() != 0, sub.ref().Shard())
}

func (m *member) unsubscribed(sub *subscriber, filter string) {
	m.Unsubscribed(filter, sub.ref() != 0, sub.ref().Shard())
}

func (m *member) attendance(sub *subscriber) {
	if _, shared := sub.filters.count(); shared > 0 {
		for _, filter := range sub.filters.all() {
			if sharedCount(filter) > 0 {
				m.Attendance(filter)
			}
		}
	}
}

func (m *member) retained(name string, has bool) {
	if !isSys([]byte(name)) {
		m.names.note(name, has)
	}
}

func (*member) route(bt *batch) int { return bt.b.routeParcels(bt) }

func (m *member) passOn(bt *batch, ref store.Ref, d *store.Delivery) {
	if p := m.Member(d.Group); p != nil {
		bt.use(d.Message)
		bt.message.outbox = ref
		bt.b.dispatch(bt, p)
	}
}
