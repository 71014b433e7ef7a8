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
//
// A register is a table of a fixed size in the shard, with one record for each of its latest
// topics, by a hash of the topic (its digest). An arrival is a message that has come from some
// node. If it is superseded, subscribers still get it, but it is not retained. The feed of a shard
// is its filters and retained messages, which its owner sends to all nodes.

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
	return v.newNumber(m.Origin == store.OriginClient) // Later packets wait in Node.Confirm.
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

// compare refuses the message while the view does not have this node as the shard's owner.
// Otherwise it compares with the stored stamps, or with those in memory if the shard has none.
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

// compareInRegister decides at the owner of a topic whether a retained message replaces the present
// one. If the shard's register has a later stamp for the topic, the arrival is marked as
// superseded. Otherwise it gets the register's new record, which is stored with the message. birth
// may be nil.
func (in *inbound) compareInRegister(a *arrival, birth *broker.Birth) {
	d := &a.delivery
	topic, topics := digest(d.Message.Topic), in.topics[store.ShardOf(d.Message.Topic)]
	// The clock moves past the stamp, so that the messages sent from here later get higher ones.
	in.view.clock.observe(a.stamp)
	rec := record{subject: topic, isWill: d.Message.Origin == store.OriginWill}
	rec.Stamp = a.stamp
	// A Birth also names the connection, by which a will loses to its client's later messages.
	if birth != nil {
		rec.Birth = *birth
	}
	known := topics.find(topic)
	// in.stamps has the stamps from before the level rose.
	d.Superseded = known != nil && rec.precedes(known) || a.stamp < in.stamps.stampOf(topic)
	if d.Superseded {
		return
	}
	// note updates the register in memory, and returns the value to store, or nil.
	d.Record = topics.note(rec)
	// The register is full of later stamps, and may have forgotten this topic. The message is then
	// so old that the dates of acceptance are exact enough.
	if d.Record == nil {
		there := in.view.broker.Retained().Local().Get(d.Message.Topic)
		d.Superseded = there != nil && there.Accepted > d.Message.Accepted
	}
}

// tick expires the stamps in memory. It also requests a new feed for each shard whose retained
// messages the store here has changed after the shard had left, because they may now differ from
// the owner's. If there is no link to an owner, the next link or owner brings a feed anyway.
func (in *inbound) tick(now time.Time) {
	v := in.view
	// A stamp is kept for as long as the sender of an older message can go on retrying it: its
	// timeout, which a paced backlog extends by paceTime. rotate drops the older half.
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
