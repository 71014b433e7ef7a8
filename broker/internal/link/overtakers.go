package link

import "hash/maphash"

const (
	// fewOvertakers is how many topics are kept although no message waits. One that is still being
	// committed does not count as waiting yet.
	fewOvertakers = 1 << 10
	// maxOvertakers bounds the memory while messages wait. Further topics are not noted.
	maxOvertakers = 1 << 16
)

// Overtakers knows which way the newest retained message of a topic takes to the other broker.
// There are two: the queue, and a shortcut for QoS 0. Each keeps its order, but may overtake the
// other. So a message that takes the other way is outdated, and must not be retained there.
//
// TODO: This ends with the connection. The next one sends current values again, but no clearing, so
// the other broker keeps a queued value that a clearing at QoS 0 has overtaken. If retained
// messages waited behind the queue at any QoS, this type could go.
type Overtakers struct {
	seed maphash.Seed
	// isNewestQueued has the hashes of the topics that have taken the shortcut.
	isNewestQueued map[uint64]bool
}

// NoteShortcut records a new retained message at QoS 0. isIdle says that no other message waits.
func (o *Overtakers) NoteShortcut(topic []byte, isIdle bool) {
	if o.isNewestQueued == nil || isIdle && len(o.isNewestQueued) >= fewOvertakers {
		o.seed, o.isNewestQueued = maphash.MakeSeed(), make(map[uint64]bool)
	}
	hash := maphash.Bytes(o.seed, topic)
	_, isKnown := o.isNewestQueued[hash]
	if isKnown || len(o.isNewestQueued) < maxOvertakers {
		o.isNewestQueued[hash] = false
	}
}

// NoteQueued records a new retained message that goes through the queue.
func (o *Overtakers) NoteQueued(topic []byte) {
	if o.IsOutdated(topic, true) {
		o.isNewestQueued[maphash.Bytes(o.seed, topic)] = true
	}
}

// IsOutdated reports whether the newest retained message of a topic takes the other way.
func (o *Overtakers) IsOutdated(topic []byte, isQueued bool) bool {
	if o.isNewestQueued == nil {
		return false
	}
	isNewestQueued, isKnown := o.isNewestQueued[maphash.Bytes(o.seed, topic)]
	return isKnown && isNewestQueued != isQueued
}
