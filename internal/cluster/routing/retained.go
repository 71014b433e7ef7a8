package routing

import (
	"cmp"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// A retained message may wait for a link or an owner, and arrive after a newer one. So it has a
// stamp, the cluster's time when it was sent, and replaces no value with a later stamp. All nodes
// learn the stamps, because any of them may be the next owner. See ADR 90.

// stamps has those of the values that were retained lately. Node.mu guards it, but for arriving.
type stamps struct {
	newer, older map[uint64]uint64 // by the digest of the topic
	rotated      time.Time

	// held from the comparison until the store has the command, so that both have the same order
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

// expireStamps keeps each stamp for as long as an older message can wait: see giveUp.
func (n *Node) expireStamps(now time.Time) {
	if now.Sub(n.stamps.rotated) > n.o.Timeout+paceTime {
		n.stamps.rotate(now)
	}
}

// stamped puts a stamp before a frame, unless it is 0.
func stamped(stamp uint64, frame []byte) []byte {
	if stamp == 0 {
		return frame
	}
	return append(numberFrame(frameStamped, stamp), frame...)
}

// stamp returns that of a retained message which is sent now; 0: not all nodes know stamps.
func (n *Node) stamp(m *store.Message) uint64 {
	if n.level < willsLevel {
		return 0
	}
	if m.Origin == store.OriginClient && n.justWoke(time.Now()) {
		return n.clock.beforePause() // later packets wait in Confirm
	}
	return n.clock.next()
}

// tellRetained tells the other nodes what is retained for a topic now. That need not be the message
// that has just arrived: it may be a repetition, which the store has left out.
func (n *Node) tellRetained(topic string, stamp uint64) {
	n.do(func() {
		if n.shards[store.ShardOf(topic)].isPartitioned() {
			n.tell(stamped(stamp, digestFrame(topic)))
			return
		}
		m := cmp.Or(n.b.Retained().Local().Get(topic), &store.Message{Topic: topic})
		n.tell(stamped(stamp, retainedFrame(m)))
	})
}

// noteOutdated is called when the store has changed retained messages of a shard. If this node
// knows another owner by now, that may have undone the owner's feed.
func (n *Node) noteOutdated(shard byte) {
	if n.shards[shard].owner != n.id && n.level >= willsLevel {
		n.outdated.Add(shard)
	}
}

// askForFeeds asks the owners of outdated shards. A new owner or link brings a feed anyway.
func (n *Node) askForFeeds() {
	for shard := range n.outdated.All {
		if owner := n.shards[shard].owner; owner != n.id && n.links[owner] != nil {
			n.o.Mesh.Send(owner, []byte{frameRefeed, shard})
		}
	}
	n.outdated = store.ShardSet{}
}

func (n *Node) learnRetained(from uint64, m *store.Message, stamp uint64) {
	if n.learnStamp(from, store.ShardOf(m.Topic), digest(m.Topic), stamp) {
		n.b.SetRetained(m) // with the lock, or it could follow Gained
	}
}

// learnStamp reports whether the stamp is from the owner of the shard.
func (n *Node) learnStamp(from uint64, shard byte, topic, stamp uint64) bool {
	owns := n.shards[shard].owner == from
	if owns && stamp != 0 {
		n.clock.observe(stamp)
		n.stamps.note(topic, stamp)
	}
	return owns
}

// RetainedChanged implements an optional method of broker.Cluster.
func (n *Node) RetainedChanged(topic string, done func()) {
	n.do(func() { n.noteOutdated(store.ShardOf(topic)) })
	n.tellRetained(topic, 0)
	n.announce(frameAsk, func(int) { done() })
}

// unacked has the retained messages at QoS 0 that are on their way to the owners of their topics.
// No window limits them, so a topic has one flight, and only the latest message follows it.
type unacked struct {
	next  map[string]*flight // by topic; nil: none follows
	bytes int64
}

// maxUnacked limits unacked.bytes. Further messages are sent once, like others at QoS 0.
const maxUnacked = 32 << 20

func weight(m *store.Message) int64 { return m.Size() + 512 }

// retainUnacked has the owner of its topic retain a message at QoS 0, and repeats that as for one
// at QoS 1. It returns false if it does not. done is called only for the last one of a topic.
func (n *Node) retainUnacked(m *store.Message, done func(error)) bool {
	u := &n.unacked
	f, follows := u.next[m.Topic]
	if n.level < willsLevel || !follows && u.bytes > maxUnacked {
		return false
	}
	if f == nil {
		n.launches++
		f = &flight{source: n.id, launch: n.launches}
		n.retain(f)
	} else {
		u.bytes -= weight(f.parcel.Message)
	}
	u.bytes += weight(m)
	f.parcel, f.stamp = &broker.Parcel{Message: m, Retain: true}, n.stamp(m)
	f.done = done
	f.parcel.Shards.Add(store.ShardOf(m.Topic))
	if follows {
		u.next[m.Topic] = f
	} else {
		n.launchUnacked(f)
	}
	return true
}

func (n *Node) launchUnacked(f *flight) {
	u, m, done := &n.unacked, f.parcel.Message, f.done
	u.next[m.Topic] = nil
	n.dispatch(f, func(err error) {
		n.do(func() {
			u.bytes -= weight(m)
			if next := u.next[m.Topic]; next != nil {
				n.launchUnacked(next)
				return
			}
			delete(u.next, m.Topic)
			if done != nil {
				n.after = append(n.after, func() { done(err) })
			}
		})
	})
}

// giveUpRetained stops the messages of publishers whose retained message has waited while this node
// was cut off. Their wills may have been published, or they have gone to another node.
func (n *Node) giveUpRetained() {
	for topic, f := range n.unacked.next {
		if f != nil {
			n.unacked.next[topic] = nil
			n.unacked.bytes -= weight(f.parcel.Message)
			n.retained(f)
		}
	}
	publishers := make(map[string]bool)
	for f := range n.waiting {
		if f.parcel.Retain && !f.relayed {
			publishers[f.parcel.Message.ClientID] = true
		}
	}
	n.abandon(func(f *flight) bool { return !f.relayed && publishers[f.parcel.Message.ClientID] })
}
