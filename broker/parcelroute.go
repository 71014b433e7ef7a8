package broker

import (
	"slices"

	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// isCast reports whether a message is sent at once, and gets no reply. At QoS 0 only a will and a
// delayed message take the outbox, because the next owner of their shard would repeat them.
func (m *message) isCast() bool {
	return m.qos == 0 && (m.outbox == 0 || m.origin != store.OriginWill && !m.wasDelayed)
}

// leaveToParcel returns pending if a subscription gets bt.message now, as it always does without a
// cluster. A message that was accepted here counts as delivered if the Parcel that is being made
// will bring it. A Parcel that has arrived skips the sessions outside its places.
func (bt *batch) leaveToParcel(s match) DropCause {
	if bt.arrival == nil && bt.parcel == nil {
		return pending
	}
	return bt.fateInCluster(s)
}

// fateInCluster decides for leaveToParcel, which is then small enough to be inlined.
func (bt *batch) fateInCluster(s match) DropCause {
	if bt.arrival == nil {
		if bt.addsToParcel(s.Key) {
			return delivered
		}
		return pending
	}
	isNoLocal := mqtt.SubscribeOptions(s.Options).NoLocal()
	if bt.Excludes(s.Key) || isNoLocal && s.Key.hasPublished(bt.kept()) {
		return skipped
	}
	return pending
}

// addsToParcel reports whether a session gets bt.message by a Parcel. Then it adds the session's
// place: its shard if the message is stored for it, and otherwise this node. The latter needs a
// Parcel only if the message goes through an outbox, which it must not overtake.
func (bt *batch) addsToParcel(sub *subscriber) bool {
	m := &bt.message
	switch ref := sub.Ref(); {
	case m.isCast():
		return false
	case ref != 0 && m.qos > 0:
		bt.parcel.Shards.Add(ref.Shard())
	case m.outbox == 0:
		return false
	default:
		bt.parcelComesHere = true
	}
	return true
}

// route routes bt.message here, and makes the Parcels for the sessions of other brokers and of the
// store. It returns how many subscriptions here and Parcels there are.
func (m *member) route(bt *batch) int {
	msg, p := &bt.message, new(Parcel)
	bt.parcel, bt.parcelComesHere = p, false
	m.allowForUncertainDate(bt)
	_, version := m.shards.Get()
	if bt.retains() {
		// Each node retains its own $SYS. For any other topic the owner of its shard does that.
		if systopic.IsSys(msg.topic) {
			m.retained.retain(bt, msg)
		} else {
			p.Retain = true
			p.Shards.Add(store.ShardOf(string(msg.topic)))
			m.beginRetaining(bt)
		}
	}
	// For a topic that stays on this node, the places at other nodes are collected and discarded.
	others := p
	if systopic.StaysOnNode(msg.topic) {
		others = new(Parcel)
		if msg.outbox == 0 {
			// A Parcel would follow a shard to its next owner, and overwrite what that one says.
			bt.parcel = nil
		}
	}
	// The Birth lets receivers tell a late retained message or will from a newer one.
	if p.Retain || msg.origin == store.OriginWill {
		p.Birth = m.birthOf(bt)
	}
	n := m.router.offerToAll(bt, "")
	if bt.parcelComesHere {
		p.Nodes = append(p.Nodes, m.Node())
	}
	// Route adds the places of other brokers, and returns a Parcel for each shared subscription.
	all := m.Route(msg.topic, msg.qos, others)
	if (len(all) > 0 || p.Served != nil) && bt.audience() != "" {
		all, p.Served = nil, nil // No shared subscription belongs to an audience.
	}
	for i, group := range all {
		all[i] = m.parcelByKey(bt, group)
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

// sendParcels makes the commit of a batch wait until others have what they must know before its
// acknowledgements are sent. c is the connection whose packets were read, or nil.
func (m *member) sendParcels(bt *batch, c *conn) {
	cm := bt.commit
	ready := cm.clusterAnswered
	cm.events.Add(int32(len(bt.parcels)))
	// A client or a caller that learns of a failure sends the message again. Otherwise it is lost.
	unattended := c == nil && cm.then == nil
	sentOnce := func(p *Parcel) bool { return unattended || p.Message.Origin == store.OriginWill }
	if len(bt.parcels) > 0 && !slices.ContainsFunc(bt.parcels, sentOnce) {
		m.SendAll(bt.parcels, ready)
		bt.parcels = slices.Delete(bt.parcels, 0, len(bt.parcels))
	}
	for i, p := range bt.parcels {
		done := ready
		msg := p.Message
		if sentOnce(p) {
			done = func(err error) {
				if err != nil {
					m.lose(m.sessionOf(msg), DropStoreFull, msg.Topic)
				}
				ready(err)
			}
		}
		m.Send(p, done)
		bt.parcels[i] = nil
	}
	bt.parcels = bt.parcels[:0]
	if bt.announces {
		promises := bt.promises
		bt.announces, bt.promises = false, false
		cm.endRetaining() // the announcement would wait for it
		cm.events.Add(1)
		// A client's subscription that must miss no acknowledged message fails without a majority.
		if c != nil && (promises || c.sub.Ref() != 0) {
			m.AnnouncedToMost(cm.clusterAnswered)
		} else {
			m.Announced(cm.countDown)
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
