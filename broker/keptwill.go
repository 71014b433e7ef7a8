package broker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// willKeeper is a Cluster that keeps the wills of sessions that are not stored, so that they
// outlive this broker: see ADR 83. Only Accept and Confirm may wait.
type willKeeper interface {
	orderly
	// Accept is called before CONNACK. It waits until the wills of earlier connections have
	// arrived, and until other brokers have w, which may be nil. The Cluster calls end if it has
	// published w while the connection lasts.
	Accept(ctx context.Context, key string, claim uint64, w *store.Will, end func(error))
	// EndWill says that the connection has ended. m is what must be published, or nil. After an
	// error nobody publishes it.
	EndWill(key string, claim uint64, m *store.Message) error
	// Publishing says that a will of a client is on its way until done is called.
	Publishing(clientID string) (done func())
	// WasPaused reports whether this broker has just stood still. Confirm then waits until it knows
	// what has happened meanwhile, and fails if the cluster has ended the connection of a claim.
	WasPaused() bool
	Confirm(ctx context.Context, key string, claim uint64) error
	// HasStaleRoutes reports whether this broker has stood still, and may not know all
	// subscriptions yet. That ends within seconds.
	HasStaleRoutes() bool
}

// beginWill tells the Cluster that a will is about to be published. arrived must be called when the
// will has left the outbox.
func (m *member) beginWill(clientID string) (arrived func()) { return m.Publishing(clientID) }

var errStopping = fmt.Errorf("the node is stopping: %w", mqtt.ServerUnavailable)

// accept is the last step before CONNACK. It waits until the wills of the client's earlier
// connections have arrived. If the session is not stored, it also gives its will to the other
// brokers, which publish it if this one is lost. A stored session has its will in the store.
func (m *member) accept(ctx context.Context, c *conn, sub *subscriber) error {
	w := c.will()
	if w == nil || sub.Ref() != 0 {
		m.Accept(ctx, sub.key, c.claim(), nil, nil)
		return nil
	}
	m.Accept(ctx, sub.key, c.claim(), &w.Will, func(err error) { c.Close(err) })
	if m.proxies.IsStopping() { // the last wills may have been published without this one
		if err := m.EndWill(sub.key, c.claim(), nil); err != nil {
			return err
		}
		return errStopping
	}
	return nil
}

// endWill disposes of the will of a session that ends with c. w is nil if the will is discarded. If
// other brokers hold the will, the Cluster must learn of the end in either case. It then publishes
// the will.
func (m *member) endWill(c *conn, sub *subscriber, w *will) {
	b := c.b
	if sub.Ref() != 0 || c.will() == nil {
		b.wills.publishWill(w, sub)
		return
	}
	end := func() {
		accepted := b.wills.acceptWill(w)
		if m.EndWill(c.sessionKey(), c.claim(), accepted) != nil {
			b.lose(b.sessionOf(accepted), DropStoreFull, accepted.Topic)
		}
	}
	// A hook may wait for this will, and must not hold up the caller.
	if w != nil && b.wills.mayBlockOn(w) {
		b.wg.Go(end)
	} else {
		end()
	}
}

// AcceptWill asks the Authorizer and the Interceptors about the will of a client whose broker is
// lost. It returns the message for [PublishKeptWills], or nil if there is none. It may wait for a
// [Blocking] Interceptor and for Options.HoldTenant. It is for a Cluster.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) AcceptWill(w *store.Will) *store.Message {
	return b.wills.acceptWill(storedWill(w))
}

// A KeptWill is a will that a [Cluster] has kept, and that the hooks have accepted.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type KeptWill struct {
	Message *store.Message
	// Key is the store.Key of the client, and Claim the number of its connection. They may be zero.
	Key   string
	Claim uint64
}

// PublishKeptWills puts wills into the outbox of a shard of this broker, in one transaction with a
// value of this shard. It calls done when that is durable, or with the error of the store. It is
// for a Cluster, which notes in the value that the wills are published.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func PublishKeptWills(b *Broker, wills []KeptWill, v store.Value, done func(error)) {
	bt := b.newBatch()
	defer bt.finish(nil)
	if err := bt.stage().Put(v.Table, v.Key, v.Data); err != nil {
		done(err)
		return
	}
	bt.commit.then = done
	shard := store.ShardOf(v.Key)
	var arrived []func()
	for _, w := range wills {
		bt.author = author{w.Key, w.Claim}
		// Only the shard of the Ref matters: it selects the outbox.
		b.wills.routeWill(bt, nil, nil, w.Message, store.RefOf(shard, 1))
		if done := b.mode.beginWill(w.Message.ClientID); done != nil {
			arrived = append(arrived, done)
		}
	}
	if len(arrived) > 0 {
		bt.afterOutbox(b.cluster.shards.Term(shard), arrived...)
	}
}

// afterOutbox calls each function when all that the batch puts into an outbox has arrived, or has
// failed. t is the term of the shard with the outbox, and may be nil.
//
// A commit that fails because the shard has left may still take effect at the next owner. The
// functions then wait until the Cluster knows of the loss, so that it grants no claim meanwhile.
func (bt *batch) afterOutbox(t *ownership.Term, all ...func()) {
	bt.stage()
	cm, before := bt.commit, bt.commit.then
	var left atomic.Int32
	arrived := func(error) {
		if left.Add(-1) == 0 {
			for _, done := range all {
				done()
			}
		}
	}
	cm.then = func(err error) {
		left.Add(1)
		switch {
		case err == nil:
			cm.env.mode.awaitOutbox(cm, &left, arrived)
		case errors.Is(err, ownership.ErrMoved):
			left.Add(1)
			t.AfterEnd(func() { arrived(err) })
		}
		arrived(nil)
		if before != nil {
			before(err)
		}
	}
}
