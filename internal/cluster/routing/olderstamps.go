package routing

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// A stamp is the cluster's time when a retained message was first routed. A message replaces no
// value with a later stamp. A topic is known here by its digest, a hash of 64 bits.

// memoryStamps is the retainedOrder below clusterlevel.Numbers. All nodes keep the stamps in
// memory, because any of them may be the next owner.
type memoryStamps struct{ *inbound }

func (s memoryStamps) learn(topic, stamp uint64) { s.stamps.note(topic, stamp) }

// compare uses the register for a message with a Birth, whose sender knows a higher level already.
func (s memoryStamps) compare(a *arrival, birth *broker.Birth) {
	if birth == nil || s.topics[store.ShardOf(a.delivery.Message.Topic)] == nil {
		s.compareInMemory(a)
		return
	}
	s.compareInRegister(a, birth)
}

// compareInMemory marks an arrival as superseded, or notes its stamp in stamps.
func (in *inbound) compareInMemory(a *arrival) {
	in.view.clock.observe(a.stamp)
	a.topic = digest(a.delivery.Message.Topic)
	a.delivery.Superseded = !in.stamps.note(a.topic, a.stamp)
}

// recentStamps has those of the values that were retained lately. They still count for a while
// after the level has risen. The lock of inbound guards it.
type recentStamps struct {
	newer, older map[uint64]uint64 // The key is the digest of the topic.
	rotated      time.Time
}

// maxStamps is how many topics one map of stamps has.
const maxStamps = 1 << 18

func (s *recentStamps) stampOf(topic uint64) uint64 { return max(s.newer[topic], s.older[topic]) }

// note keeps the stamp of a topic's retained message, and returns true, unless a later one is
// known. When the newer map is full, it replaces the older one, which bounds the memory.
func (s *recentStamps) note(topic, stamp uint64) bool {
	if stamp < s.stampOf(topic) {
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
func (s *recentStamps) withdraw(topic, stamp uint64) {
	if s.newer[topic] == stamp {
		delete(s.newer, topic)
	}
}

func (s *recentStamps) rotate(now time.Time) { s.newer, s.older, s.rotated = nil, s.newer, now }
