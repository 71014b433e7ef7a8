package broker

import (
	"context"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A mode is what a broker does differently when it is alone, and when it is a member of a cluster.
type mode interface {
	sessionMode
	routingMode
	// inCluster is Broker.InCluster. In a cluster a session may come while the broker runs, dates
	// are from other clocks, and a message is retained after it was routed.
	inCluster() bool
	// ownedShards is Broker.Shards.
	ownedShards() (owned store.ShardSet, version uint64)
	// storeSkips tells the later owners of a shard which dates the cluster's clock has passed over.
	// It may wait for the disk.
	storeSkips(shard byte)
	// runOnOne is Broker.RunOnOne.
	runOnOne(ctx context.Context, id string, run func(context.Context))
}

// sessionMode has the steps of a connection, in their order.
type sessionMode interface {
	// delegate passes on a client whose session another broker has: see member.delegate.
	delegate(ctx context.Context, c *conn, p *mqtt.Connect, frame []byte, in *login) error
	// claim gives c its client id. It may wait long, so the session is not held yet.
	claim(ctx context.Context, c *conn, in *login) error
	// accept is the last step before CONNACK, and attached the first one after it.
	accept(ctx context.Context, c *conn, sub *subscriber) error
	attached(c *conn, sub *subscriber)
	// release says that c needs its client id no more.
	release(c *conn)
	// endWill disposes of the will of a session that ends with c. w is nil if it is discarded.
	endWill(c *conn, sub *subscriber, w *will)
	// beginWill says that a will is about to be published. arrived, if not nil, must be called
	// when it has left the outbox.
	beginWill(clientID string) (arrived func())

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
	// notePresence says that the owner of a session has come or gone.
	notePresence(sub *subscriber)
	// announce makes acknowledgements wait until the batch's subscriptions are known everywhere.
	// It reports whether that takes time. promises is as in memberBatch.
	announce(bt *batch, promises bool) bool
	// mayRoute is called before a PUBLISH at QoS 1 or 2 is handled. It returns as throttle does.
	// needsOutbox says that it is at QoS 2 or retained.
	mayRoute(c *conn, bt *batch, needsOutbox bool) (hold bool, err error)
	// mayRetain is called before a PUBLISH with RETAIN is handled. It returns as throttle does.
	mayRetain(c *conn, bt *batch) (hold bool, err error)
	// order chooses the way of bt.message, which is retained or at QoS 1 or 2.
	order(c *conn, bt *batch, p *mqtt.Publish)
	// sendParcels makes the commit of a batch wait for its Parcels and its announcements.
	sendParcels(bt *batch, c *conn)
	// awaitOutbox adds one to left for each Parcel that a durable commit has put into an outbox,
	// and calls arrived for it later.
	awaitOutbox(cm *commit, left *atomic.Int32, arrived func(error))
	// committed is called when the commit of a client is durable.
	committed(cm *commit)
	// route is the rest of messageRouter.route.
	route(bt *batch) int
	// passOn passes on a delivery that an ended session has left in a shared subscription.
	passOn(bt *batch, ref store.Ref, d *store.Delivery)
}

// alone is the mode of a broker without a cluster.
type alone struct {
	router          *messageRouter
	retained        *retainedMessages
	willRecords     *willRecords
	pendingRemovals sessiontable.Removals
}

func (a *alone) claim(context.Context, *conn, *login) error {
	a.willRecords.awaitLeft()
	return nil
}

func (a *alone) accept(_ context.Context, c *conn, sub *subscriber) error {
	// A stored session has its will in the store already.
	if w := c.will(); w != nil && sub.Ref() == 0 {
		a.willRecords.write(w)
	}
	return nil
}

func (a *alone) endWill(c *conn, sub *subscriber, w *will) {
	if w == nil {
		a.willRecords.discard(c.will())
		return
	}
	c.b.wills.publishWill(w, sub)
}

func (a *alone) removals(string) *sessiontable.Removals { return &a.pendingRemovals }
func (*alone) voidTicket(*subscriber)                   {}
func (*alone) discardStored(store.Ref)                  {}

func (*alone) delegate(context.Context, *conn, *mqtt.Connect, []byte, *login) error {
	return nil
}
func (*alone) attached(*conn, *subscriber)                     {}
func (*alone) release(*conn)                                   {}
func (*alone) owns(*subscriber) bool                           { return true }
func (*alone) termOf(*subscriber) *ownership.Term              { return nil }
func (*alone) awake(context.Context)                           {}
func (*alone) reference(Door) string                           { return "" }
func (*alone) subscribed(*subscriber, string)                  {}
func (*alone) unsubscribed(*subscriber, string)                {}
func (*alone) notePresence(*subscriber)                        {}
func (*alone) inCluster() bool                                 { return false }
func (*alone) ownedShards() (store.ShardSet, uint64)           { return store.AllShards, 0 }
func (*alone) storeSkips(byte)                                 {}
func (*alone) beginWill(string) func()                         { return nil }
func (*alone) announce(*batch, bool) bool                      { return false }
func (*alone) mayRoute(*conn, *batch, bool) (bool, error)      { return false, nil }
func (*alone) mayRetain(*conn, *batch) (bool, error)           { return false, nil }
func (*alone) order(*conn, *batch, *mqtt.Publish)              {}
func (*alone) sendParcels(*batch, *conn)                       {}
func (*alone) awaitOutbox(*commit, *atomic.Int32, func(error)) {}
func (*alone) committed(*commit)                               {}

func (*alone) runOnOne(ctx context.Context, _ string, run func(context.Context)) { run(ctx) }
