package broker

import (
	"context"
	"errors"
	"net"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/store"
)

// A Cluster connects this broker with others: see [Options.Cluster]. Each stored session belongs to
// a shard, and each shard has one owner among the brokers. A client with a stored session must
// connect to the owner. Other clients connect to any broker.
//
// A message at QoS 1 or 2 goes to stored sessions in a [Parcel], also if this broker has them: the
// owner of each shard looks which of its sessions get the message. So the message is in one
// transaction with its effects on a shard, and a shard may change its owner at any time. All other
// messages and sessions need no Parcel within this broker.
//
// A message at QoS 2 from a stored session, the will of one, and what it publishes together with
// what it settles, are in the outbox of its shard first. They leave it when all others have them.
// So they arrive exactly once, even if this broker ends. Its retained messages take that way, too.
//
// A retry of the publisher has no effect, because only the latest connection of a stored session
// changes it: what an earlier one has left unread is never handled, even by a broker that has got
// the shard back. ADR 115 has the whole argument.
//
// The broker calls the methods without locks. They must not wait.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type Cluster interface {
	// Node returns the number of this broker. It is another one after each start.
	Node() uint64

	ShardObserver
	SessionLocator
	ClientRegistry
	SubscriptionObserver
	ParcelRouter
	orderly
	outboxPacer
	willKeeper
	numberer
	batcher
	keyedRouter
	caller
	suspendable
}

// A ShardObserver is the part of a [Cluster] that is told which shards this broker owns.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type ShardObserver interface {
	// Gained and Lost tell which shards this broker owns.
	Gained(shard byte, epoch uint64)
	Lost(shard byte)
	// Relay is called for what the outbox of a shard has under a number, in order: before Gained
	// for what is there, and later for each new Parcel. The Cluster delivers it, and then removes
	// it from the outbox.
	Relay(shard byte, number uint64, p *Parcel)
}

// A SessionLocator is the part of a [Cluster] that finds the broker that has a stored session.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type SessionLocator interface {
	// Awake returns when this broker knows what has changed while it did not run. Usually it
	// returns at once.
	Awake(ctx context.Context)
	// Home returns the node with the stored sessions of a shard. It may wait for one.
	Home(ctx context.Context, shard byte) (node uint64, err error)
	// Forward connects to the broker of another node, which serves the client of this connection by
	// [Broker.AcceptForwarded].
	Forward(ctx context.Context, node uint64, f *Forwarded) (net.Conn, error)
	// Reference returns Door.Reference of the same door of another node; 0: of any other one. It is
	// empty if there is none.
	Reference(node uint64, from Door) string
	// Waits asks the node that has passed on a client whether the client is still there: see
	// [Broker.Waits].
	Waits(ctx context.Context, node, number uint64) bool
}

// A ClientRegistry is the part of a [Cluster] that keeps a client id to one connection.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type ClientRegistry interface {
	// Claim makes sure that no other broker has a connection with a client id, and that none has a
	// stored session of the client if stored is false. It waits for that, unless the others do not
	// answer. It returns the number of the claim. After a later claim, also of this broker, Holds
	// returns false. If it is of another broker, the Cluster calls [Broker.Evict]. Release ends the
	// claim.
	//
	// number is that of the connection, or 0 if it has none. If Claim has to ask again, it calls
	// stays first, which fails if the client has left. The result is 0 then, and if the client has
	// had a later connection.
	Claim(
		ctx context.Context, key string, number uint64, stored bool,
		stays func(context.Context) error,
	) (claim uint64)
	Holds(key string, claim uint64) bool
	Release(key string, claim uint64)
}

// A SubscriptionObserver is the part of a [Cluster] that is told of local subscriptions.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type SubscriptionObserver interface {
	// Subscribed and Unsubscribed tell which filters sessions of this broker have. shard is only
	// for stored sessions.
	Subscribed(filter string, stored bool, shard byte)
	Unsubscribed(filter string, stored bool, shard byte)
	// Attendance says that a member of a shared subscription has come or gone: see [Broker.Absent].
	Attendance(group string)
	// Announced calls done when all brokers know what Subscribed has said before.
	Announced(done func())
}

// A ParcelRouter is the part of a [Cluster] that carries messages to other brokers.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type ParcelRouter interface {
	// Route adds the places of other brokers whose sessions may get a message. If a shard may have
	// changed its owner meanwhile, it adds this shard, too. It returns a Parcel without a message
	// for each shared subscription that matches, also for those of this broker.
	Route(topic []byte, qos byte, p *Parcel) (groups []*Parcel)
	// Member returns a Parcel without a message for a member of a shared subscription, or nil if it
	// has none.
	Member(group string) *Parcel
	// Send delivers a Parcel. It calls done when all places have it, or with an error if that is
	// not possible. done may be nil. At QoS 0 it need not be called.
	Send(p *Parcel, done func(error))
}

// batcher is a Cluster that carries several messages at the cost of one.
type batcher interface {
	// SendAll is Send for each Parcel, all at QoS 1 or 2. It does not keep the slice.
	SendAll(all []*Parcel, done func(error))
}

// Absent returns the shards with members of a shared subscription of which none is connected.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) Absent(group string) (absent store.ShardSet) {
	g := b.router.Group(group)
	if g == nil {
		return absent
	}
	var attended store.ShardSet
	for _, s := range g.Members() {
		switch ref := s.Key.Ref(); {
		case ref == 0: // A session that is not stored has no shard.
		case s.Key.target() != nil:
			attended.Add(ref.Shard())
			absent.Remove(ref.Shard())
		case !attended.Has(ref.Shard()):
			absent.Add(ref.Shard())
		}
	}
	return absent
}

// moved returns ownership.ErrMoved for the store's error with the same meaning, and all other
// errors as they are.
func moved(err error) error {
	if errors.Is(err, store.ErrNotOwner) {
		return ownership.ErrMoved
	}
	return err
}

// InCluster reports whether the broker was started as a member of a cluster. Where its store has
// come from does not matter. Call it only after Start.
func (b *Broker) InCluster() bool { return b.mode.inCluster() }

// Shards returns the shards whose stored sessions this broker has, and a number that grows with
// each change of them. A broker without a cluster has all shards. Call it only after Start.
func (b *Broker) Shards() (owned store.ShardSet, version uint64) { return b.mode.ownedShards() }

// RunOnOne calls run on one broker of a cluster at a time: on the one that has the stored session
// of a client id. There, and only there, run can open the stored mailbox with this ID. If another
// broker gets the session, the context of run ends, and RunOnOne there calls run. So each broker of
// the cluster must call RunOnOne.
//
//	b.RunOnOne(ctx, "$flow/totals", func(ctx context.Context) {
//		c, err := b.Consume(ctx, broker.MailboxOptions{ID: "$flow/totals", Stored: true, ...})
//		...
//	})
//
// A broker may notice late that another one has the session. What a [Consumer] commits then has no
// effect.
//
// RunOnOne returns when ctx ends and run has returned. If run returns earlier, it is called again
// only after another broker had the session. A broker without a cluster calls run once, with ctx.
func (b *Broker) RunOnOne(ctx context.Context, id string, run func(ctx context.Context)) {
	b.mode.runOnOne(ctx, id, run)
}
