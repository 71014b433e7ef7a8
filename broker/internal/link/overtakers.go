package link

import "hash/maphash"

const (
	// fewOvertakers is how many topics are kept although no message waits. One that is still being
	// committed does not count as waiting yet.
	fewOvertakers = 1 << 10
	// maxOvertakers bounds the memory while messages wait. Further topics are not noted.
	maxOvertakers = 1 << 16
)

// A Way says how the newest retained message of a topic goes to the other broker.
type Way uint8

// The ways of retained messages.
const (
	// Unknown says that no message of the topic is known to have taken the shortcut.
	Unknown Way = iota
	ByQueue
	ValueByShortcut
	ClearingByShortcut
)

// Overtakers knows which way the newest retained message of a topic takes to the other broker.
// There are two: the queue, and a shortcut for QoS 0. Each keeps its order, but may overtake the
// other. So a message that takes the other way is outdated, and must not be retained there.
//
// It lasts for one connection. The next one sends the current values again, and finds a copy of
// each clearing in the queue, behind the values that the clearing has overtaken.
type Overtakers struct {
	seed maphash.Seed
	// newest has the hashes of the topics that have taken the shortcut.
	newest map[uint64]Way
}

// NoteShortcut records a new retained message at QoS 0. isIdle says that no other message waits.
func (o *Overtakers) NoteShortcut(topic, payload []byte, isIdle bool) {
	if o.newest == nil || isIdle && len(o.newest) >= fewOvertakers {
		o.seed, o.newest = maphash.MakeSeed(), make(map[uint64]Way)
	}
	way := ValueByShortcut
	if len(payload) == 0 {
		way = ClearingByShortcut
	}
	hash := maphash.Bytes(o.seed, topic)
	if o.newest[hash] != Unknown || len(o.newest) < maxOvertakers {
		o.newest[hash] = way
	}
}

// NoteQueued records a new retained message that goes through the queue.
func (o *Overtakers) NoteQueued(topic []byte) {
	if o.IsOutdated(topic, true) {
		o.newest[maphash.Bytes(o.seed, topic)] = ByQueue
	}
}

// Newest returns the way of the newest retained message of a topic.
func (o *Overtakers) Newest(topic []byte) Way {
	if o.newest == nil {
		return Unknown
	}
	return o.newest[maphash.Bytes(o.seed, topic)]
}

// IsOutdated reports whether the newest retained message of a topic takes the other way.
func (o *Overtakers) IsOutdated(topic []byte, isQueued bool) bool {
	way := o.Newest(topic)
	return way != Unknown && isQueued != (way == ByQueue)
}
