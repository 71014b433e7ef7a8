package routing

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store"
)

// A retained message may wait for a link or an owner, and arrive after a newer one. So it has a
// stamp, the cluster's time when it was sent, and replaces no value with a later stamp. The
// owner of the topic stores the stamps in a register. See ADR 90.

// stamped puts a stamp before a frame, unless it is 0.
func stamped(stamp uint64, frame []byte) []byte {
	if stamp == 0 {
		return frame
	}
	return append(numberFrame(frameStamped, stamp), frame...)
}

// newStamp returns the stamp of a retained message that is sent now, or 0 if not all nodes know
// stamps.
func (v *view) newStamp(m *store.Message) uint64 {
	if !v.supports(clusterlevel.SharedWills) {
		return 0
	}
	return v.newNumber(m.Origin == store.OriginClient) // Later packets wait in Confirm.
}

// retainedOrder decides whether a retained message replaces the value of its topic. Its methods
// need the lock of inbound.
type retainedOrder interface {
	// compare marks an arrival with a stamp as superseded if its topic has a later value.
	compare(a *arrival, birth *broker.Birth)
	// learn notes the stamp of a value that the owner of its topic has sent.
	learn(topic, stamp uint64)
}

// storedStamps is the retainedOrder in which the owner of a shard has the stamps in its register.
type storedStamps struct{ *inbound }

func (storedStamps) learn(_, _ uint64) {}

func (s storedStamps) compare(a *arrival, birth *broker.Birth) {
	switch shard := store.ShardOf(a.delivery.Message.Topic); {
	case !s.view.owns(shard):
		a.postpone(shard) // The broker may have the shard before its register is in use.
	case s.topics[shard] == nil:
		s.compareInMemory(a)
	default:
		s.compareInRegister(a, birth)
	}
}

// compareInRegister marks an arrival as superseded, or gives it the record that stores its stamp.
func (in *inbound) compareInRegister(a *arrival, birth *broker.Birth) {
	d := &a.delivery
	topic, topics := digest(d.Message.Topic), in.topics[store.ShardOf(d.Message.Topic)]
	in.view.clock.observe(a.stamp)
	rec := record{subject: topic, isWill: d.Message.Origin == store.OriginWill}
	rec.Stamp = a.stamp
	if birth != nil {
		rec.Birth = *birth
	}
	known := topics.find(topic)
	d.Superseded = known != nil && rec.precedes(known) || a.stamp < in.stamps.stampOf(topic)
	if d.Superseded {
		return
	}
	d.Record = topics.note(rec)
	if d.Record == nil { // The message is so old that the dates are exact enough.
		there := in.view.broker.Retained().Local().Get(d.Message.Topic)
		d.Superseded = there != nil && there.Accepted > d.Message.Accepted
	}
}

// tick expires stamps, and asks the owners of outdated shards for their feeds. A new owner or link
// brings a feed anyway.
func (in *inbound) tick(now time.Time) {
	v := in.view
	// A stamp is kept for as long as an older message can wait: see outbound.expire.
	if now.Sub(in.stamps.rotated) > v.timeouts.ack+paceTime {
		in.stamps.rotate(now)
	}
	for shard := range in.needsFeed.All {
		if !v.owns(shard) {
			v.send(v.owner(shard), []byte{frameRefeed, shard})
		}
	}
	in.needsFeed = store.ShardSet{}
}

// noteRetainedChange is called when the store has changed retained messages of a shard. If this
// node knows another owner by now, that may have undone the owner's feed.
func (in *inbound) noteRetainedChange(shard byte) {
	if !in.view.owns(shard) && in.view.supports(clusterlevel.SharedWills) {
		in.needsFeed.Add(shard)
	}
}

// learnRetained gives the broker a retained message from the owner of its shard. That happens under
// the lock of the view, or it could follow Gained.
func (in *inbound) learnRetained(from uint64, m *store.Message, stamp uint64) {
	if in.learnStamp(from, store.ShardOf(m.Topic), digest(m.Topic), stamp) {
		in.view.broker.SetRetained(m)
	}
}

// learnStamp reports whether the stamp is from the owner of the shard.
func (in *inbound) learnStamp(from uint64, shard byte, topic, stamp uint64) bool {
	owns := in.view.owner(shard) == from
	if owns && stamp != 0 {
		in.view.clock.observe(stamp)
		in.view.retainedOrder.learn(topic, stamp)
	}
	return owns
}
