package routing

import (
	"github.com/uniomq/unio/broker"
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

// compareStamp decides at the owner of a topic whether a retained message replaces the present one.
// If the shard's register has a later stamp for the topic, the message is marked as superseded.
// Otherwise it gets the register's new record, which is stored with it. It needs the lock of
// inbound.
func (in *inbound) compareStamp(d *broker.Arrival, birth *broker.Birth) {
	topic, topics := digest(d.Message.Topic), in.topics[store.ShardOf(d.Message.Topic)]
	// The clock moves past the stamp, so that the messages sent from here later get higher ones.
	in.view.clock.observe(birth.Stamp)
	// A Birth also names the connection, by which a will loses to its client's later messages.
	rec := record{Birth: *birth, subject: topic, isWill: d.Message.Origin == store.OriginWill}
	known := topics.find(topic)
	d.Superseded = known != nil && rec.precedes(known)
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

// requestFeeds requests a new feed for each shard whose retained messages the store here has
// changed after the shard had left, because they may now differ from the owner's. If there is no
// link to an owner, the next link or owner brings a feed anyway. Each tick calls it.
func (in *inbound) requestFeeds() {
	v := in.view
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
	if !in.view.owns(shard) {
		in.needsFeed.Add(shard)
	}
}

// learnRetained gives the broker a retained message from the owner of its shard. That happens under
// the lock of the view, or it could follow Gained.
func (in *inbound) learnRetained(from uint64, m *store.Message, stamp uint64) {
	if in.learnStamp(from, store.ShardOf(m.Topic), stamp) {
		in.view.broker.SetRetained(m)
	}
}

// learnStamp moves the clock past the stamp of a retained value, so that the messages sent from
// here later get higher ones. It reports whether the stamp is from the owner of the shard.
func (in *inbound) learnStamp(from uint64, shard byte, stamp uint64) bool {
	owns := in.view.owner(shard) == from
	if owns && stamp != 0 {
		in.view.clock.observe(stamp)
	}
	return owns
}
