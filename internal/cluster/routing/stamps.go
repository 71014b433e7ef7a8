package routing

import (
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store"
)

// A retained message may wait for a link or an owner, and arrive after a newer one. So it has a
// stamp, the cluster's time when it was sent, and replaces no value with a later stamp. The
// owner of the topic stores the stamps in a register. Before clusterlevel.Numbers all nodes keep
// them in memory instead, because any of them may be the next owner. See ADR 90.

// stamps has those of the values that were retained lately, before clusterlevel.Numbers. The lock
// of inbound guards it, but for arriving.
type stamps struct {
	newer, older map[uint64]uint64 // The key is the digest of the topic.
	rotated      time.Time

	// arriving is held from the comparison until the store has the command, so that both have the
	// same order.
	arriving [store.Shards]sync.Mutex
}

// maxStamps is how many topics one map of stamps has.
const maxStamps = 1 << 18

func (s *stamps) of(topic uint64) uint64 { return max(s.newer[topic], s.older[topic]) }

// note reports whether a stamp is the latest one of its topic.
func (s *stamps) note(topic, stamp uint64) bool {
	if stamp < s.of(topic) {
		return false
	}
	if len(s.newer) == maxStamps {
		s.rotate(time.Now())
	}
	if s.newer == nil {
		s.newer = make(map[uint64]uint64)
	}
	s.newer[topic] = stamp
	return true
}

// withdraw forgets the stamp of a message that the store has not taken.
func (s *stamps) withdraw(topic, stamp uint64) {
	if s.newer[topic] == stamp {
		delete(s.newer, topic)
	}
}

func (s *stamps) rotate(now time.Time) { s.newer, s.older, s.rotated = nil, s.newer, now }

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
	if v.level < clusterlevel.SharedWills {
		return 0
	}
	return v.newNumber(m.Origin == store.OriginClient) // Later packets wait in Confirm.
}

// compareStamps decides whether the message of an arrival replaces the retained one of its topic.
func (in *inbound) compareStamps(a *arrival, birth *broker.Birth) {
	d := &a.delivery
	topic, topics := digest(d.Message.Topic), in.topics[store.ShardOf(d.Message.Topic)]
	in.view.clock.observe(a.stamp)
	if topics == nil || birth == nil && in.view.level < clusterlevel.Numbers {
		a.topic = topic
		d.Superseded = !in.stamps.note(topic, a.stamp)
		return
	}
	rec := record{subject: topic, isWill: d.Message.Origin == store.OriginWill}
	rec.Stamp = a.stamp
	if birth != nil {
		rec.Birth = *birth
	}
	known := topics.find(topic)
	d.Superseded = known != nil && rec.precedes(known) || a.stamp < in.stamps.of(topic)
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
	for shard := range in.outdated.All {
		if !v.owns(shard) {
			v.send(v.owner(shard), []byte{frameRefeed, shard})
		}
	}
	in.outdated = store.ShardSet{}
}

// noteOutdated is called when the store has changed retained messages of a shard. If this node
// knows another owner by now, that may have undone the owner's feed.
func (in *inbound) noteOutdated(shard byte) {
	if !in.view.owns(shard) && in.view.level >= clusterlevel.SharedWills {
		in.outdated.Add(shard)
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
		if in.view.level < clusterlevel.Numbers {
			in.stamps.note(topic, stamp)
		}
	}
	return owns
}
