package broker

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/mqtt"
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
type Cluster interface {
	// Node returns the number of this broker. It is another one after each start.
	Node() uint64

	ShardObserver
	SessionLocator
	ClientRegistry
	SubscriptionObserver
	ParcelRouter
}

// A ShardObserver is the part of a [Cluster] that is told which shards this broker owns.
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
type SessionLocator interface {
	// Awake returns when this broker knows what has changed while it did not run. Usually it
	// returns at once.
	Awake(ctx context.Context)
	// Home returns the node with the stored sessions of a shard. It may wait for one.
	Home(ctx context.Context, shard byte) (node uint64, err error)
	// Forward connects to the broker of another node, which serves the client of this connection by
	// [Broker.ServeForwarded].
	Forward(ctx context.Context, node uint64, f *Forwarded) (net.Conn, error)
	// Reference returns Door.Reference of the same door of another node; 0: of any other one. It is
	// empty if there is none.
	Reference(node uint64, from Door) string
	// Waits asks the node that has passed on a client whether the client is still there: see
	// [Broker.Waits].
	Waits(ctx context.Context, node, number uint64) bool
}

// A ClientRegistry is the part of a [Cluster] that keeps a client id to one connection.
type ClientRegistry interface {
	// Claim makes sure that no other broker has a connection with a client id, and that none has a
	// stored session of the client if stored is false. It waits for that, unless the others do not
	// answer. It returns the number of the claim. After a later claim, also of this broker, Holds
	// returns false. If it is of another broker, the Cluster calls [Broker.Evict]. Release ends the
	// claim.
	//
	// If Claim has to ask again, it calls stays first. After an error the client has left, and
	// there is no claim.
	Claim(
		ctx context.Context, key string, stored bool, stays func(context.Context) error,
	) (claim uint64)
	Holds(key string, claim uint64) bool
	Release(key string, claim uint64)
}

// A SubscriptionObserver is the part of a [Cluster] that is told of local subscriptions.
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

// isCast reports whether a message is sent at once, and gets no reply. At QoS 0 only a will and a
// delayed message take the outbox, because the next owner of their shard would repeat them.
func (m *message) isCast() bool {
	return m.qos == 0 && (m.outbox == 0 || m.origin != store.OriginWill && !m.wasDelayed)
}

// addsToParcel reports whether a session gets bt.message by a Parcel. Then it adds the session's place.
func (bt *batch) addsToParcel(sub *subscriber) bool {
	m := &bt.message
	switch ref := sub.Ref(); {
	case m.isCast():
		return false
	case ref != 0 && m.qos > 0:
		bt.parcel.Shards.Add(ref.Shard())
	case m.outbox == 0:
		return false
	case len(bt.parcel.Nodes) == 0:
		bt.parcel.Nodes = append(bt.parcel.Nodes, bt.b.cluster.Node())
	}
	return true
}

// route routes bt.message here, and makes the Parcels for the sessions of other brokers and of the
// store. It returns how many subscriptions here and Parcels there are.
func (m *member) route(bt *batch) int {
	msg, p := &bt.message, new(Parcel)
	bt.parcel = p
	m.allowForDoubt(bt)
	_, version := m.shards.Get()
	if bt.retains() {
		if systopic.IsSys(msg.topic) {
			m.retained.retain(bt, msg)
		} else {
			p.Retain = true
			p.Shards.Add(store.ShardOf(string(msg.topic)))
			bt.beginRetaining()
		}
	}
	others := p
	if systopic.StaysOnNode(msg.topic) {
		others = new(Parcel)
		if msg.outbox == 0 {
			// A Parcel would follow a shard to its next owner, and overwrite what that one says.
			bt.parcel = nil
		}
	}
	if p.Retain || msg.origin == store.OriginWill {
		p.Birth = m.birthOf(bt)
	}
	n := m.router.offerToAll(bt, "")
	all := m.Route(msg.topic, msg.qos, others)
	if (len(all) > 0 || p.Served != nil) && bt.audience() != "" {
		all, p.Served = nil, nil // No shared subscription belongs to an audience.
	}
	for i, group := range all {
		all[i] = bt.placeByKey(group)
		all[i].Birth = p.Birth
	}
	all = append(all, p)
	if _, now := m.shards.Get(); now != version && bt.parcel != nil {
		p.Shards = store.AllShards // sessions may have come or gone while the message was matched
	}
	bt.parcel = nil
	return n + m.dispatch(bt, all...)
}

// dispatch sends bt.message to the places of some Parcels, or puts it into the outbox. It returns
// how many Parcels have a place.
func (m *member) dispatch(bt *batch, all ...*Parcel) (n int) {
	msg := &bt.message
	for _, p := range all {
		if p.Empty() {
			continue
		}
		n++
		p.Message = bt.kept()
		switch {
		case msg.isCast():
			m.Send(p, m.countUnretained(p))
		case msg.outbox != 0:
			bt.stage().Send(msg.outbox.Shard(), p.Append(nil))
		default:
			bt.parcels = append(bt.parcels, p)
		}
	}
	return n
}

// countUnretained returns the function done for a Parcel at QoS 0. It counts a retained message
// that the Cluster has given up.
func (m *member) countUnretained(p *Parcel) func(error) {
	if !p.Retain {
		return nil
	}
	msg := p.Message
	return func(err error) {
		if err != nil {
			m.lose(m.sessionOf(msg), DropStoreFull, msg.Topic)
		}
	}
}

// sendParcels makes a commit wait until others have what they must know before its acknowledgements
// are sent. c is as for finish.
func (bt *batch) sendParcels(cm *commit, c *conn) {
	ready := cm.clusterAnswered
	cm.events.Add(int32(len(bt.parcels)))
	// A client or a caller that learns of a failure sends the message again. Otherwise it is lost.
	unattended := c == nil && cm.then == nil
	sentOnce := func(p *Parcel) bool { return unattended || p.Message.Origin == store.OriginWill }
	if all := bt.b.cluster.batcher; all != nil && len(bt.parcels) > 0 &&
		!slices.ContainsFunc(bt.parcels, sentOnce) {
		all.SendAll(bt.parcels, ready)
		bt.parcels = slices.Delete(bt.parcels, 0, len(bt.parcels))
	}
	for i, p := range bt.parcels {
		done := ready
		if m := p.Message; sentOnce(p) {
			done = func(err error) {
				if err != nil {
					cm.b.lose(cm.b.sessionOf(m), DropStoreFull, m.Topic)
				}
				ready(err)
			}
		}
		bt.b.cluster.Send(p, done)
		bt.parcels[i] = nil
	}
	bt.parcels = bt.parcels[:0]
	if bt.announces {
		promises := bt.promises
		bt.announces, bt.promises = false, false
		cm.endRetaining() // the announcement would wait for it
		cm.events.Add(1)
		if o := bt.b.cluster.orderly; o != nil && c != nil && (promises || c.sub.Ref() != 0) {
			o.AnnouncedToMost(cm.clusterAnswered)
		} else {
			bt.b.cluster.Announced(cm.countDown)
		}
	}
}

// clusterAnswered notes an answer of the Cluster that the commit waits for.
func (cm *commit) clusterAnswered(err error) {
	if err != nil {
		cm.failed.CompareAndSwap(nil, &err)
	}
	cm.countDown()
}

// Absent returns the shards with members of a shared subscription of which none is connected.
func (b *Broker) Absent(group string) (absent store.ShardSet) {
	g := b.router.group(group)
	if g == nil {
		return absent
	}
	var attended store.ShardSet
	for _, s := range g.Members() {
		switch ref := s.Key.Ref(); {
		case ref == 0:
		case s.Key.target() != nil:
			attended.Add(ref.Shard())
			absent.Remove(ref.Shard())
		case !attended.Has(ref.Shard()):
			absent.Add(ref.Shard())
		}
	}
	return absent
}

// gainShard is the function Gained of store.Recovery. It waits for no session, because who holds
// one may wait for the store.
func (m *member) gainShard(shard byte, epoch uint64) {
	m.shards.Gain(shard)
	m.retained.bookShard(shard, true)
	m.sessions.restoredAt.Store(new(time.Now()))
	m.Gained(shard, epoch)
	m.retained.shards.EndLoading(shard)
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

// restoreParcel is the function Parcel of store.Recovery.
func (m *member) restoreParcel(shard byte, number uint64, data []byte) error {
	p, err := DecodeParcel(data)
	if err == nil {
		m.Relay(shard, number, p)
	}
	return err
}

// moved returns ownership.ErrMoved for the store's error with the same meaning, and all other errors as they
// are.
func moved(err error) error {
	if errors.Is(err, store.ErrNotOwner) {
		return ownership.ErrMoved
	}
	return err
}

// Evict ends the connection of a client that has connected to another broker. If the client has no
// stored session there, that of this broker ends, too. key is the store.Key of the client. Evict
// waits until that is durable.
func (b *Broker) Evict(key string, stored bool) error {
	return b.cluster.evict(key, stored)
}

// evict is Broker.Evict.
func (m *member) evict(key string, stored bool) error {
	if !m.endEvicted(m.sessions.Find(key)) || stored {
		return nil
	}
	var ended store.Ref
	if sub := m.sessions.HoldKey(key); sub != nil { // An earlier CONNECT may be storing it.
		defer m.sessions.Release(sub)
		ended = m.endEvictedSession(sub)
	}
	if ended == 0 {
		ended = m.mode.removals(key).Find(key)
	}
	if ended == 0 {
		return nil
	}
	bt := m.newBatch()
	done := bt.stageRemoval(key, ended)
	bt.finish(nil)
	return <-done
}

// endEvictedSession ends a stored session in memory, and returns its Ref. It returns 0 if the
// session stays, or is not stored. The caller holds sub.
func (m *member) endEvictedSession(sub *subscriber) store.Ref {
	if sub.Ref() == 0 || !m.endEvicted(sub) {
		return 0
	}
	if c := sub.conn.Load(); c != nil {
		m.sessions.leave(sub, c)
	}
	if !sub.state.HasEnded() {
		m.sessions.beginRemoval(sub)
	}
	return sub.Ref()
}

// endEvicted closes the connection of a session, which may be nil. It returns false if the session
// stays: it is that of a mailbox, or its client has come back meanwhile.
func (m *member) endEvicted(sub *subscriber) bool {
	if sub == nil {
		return true
	}
	c := sub.conn.Load()
	if sub.mailbox.Load() != nil || m.router.isParked(sub) || c != nil && c.holdsClaim() {
		return false
	}
	if c != nil {
		c.readRest(m.ctx) // it may have DISCONNECT
		c.Close(mqtt.SessionTakenOver)
	}
	return true
}

// claim returns the number of the connection's claim to its client id; 0: it has none.
func (c *conn) claim() uint64 {
	if c.extra == nil {
		return 0
	}
	return c.extra.claim
}

// holdsClaim reports whether no later connection of the cluster has the client id.
func (c *conn) holdsClaim() bool { return c.b.cluster.Holds(c.sessionKey(), c.claim()) }

// loseShard is the function Lost of store.Recovery. It forgets the sessions of a shard, and changes
// nothing in the store: another broker continues with them.
func (m *member) loseShard(shard byte) {
	m.retained.shards.EndLoading(shard)
	// Sessions may be forgotten once the shard is not here, and the Cluster needs their filters.
	m.Lost(shard)
	m.shards.Lose(shard)
	m.retained.bookShard(shard, false)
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
