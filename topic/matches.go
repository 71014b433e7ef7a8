package topic

import (
	"bytes"
	"sync/atomic"
)

// Matches is the result of Match. The caller can reuse it for the next call. A client that
// subscribed to several matching filters is in it once for each filter.
type Matches[K comparable] struct {
	Subs   []Subscription[K]
	Groups []*Group[K] // the caller sends the message to one member of each group; see Group.Pick
	// Filters is the number of different filters that Subs come from. In the subscriptions of one
	// filter each Key is there once.
	Filters int
	// Marks, if the caller sets it, records the filters that match.
	Marks *Marks

	stack  []frame
	miss   miss
	reader uint32 // see shardedIndex.readers; 0: it has no number yet
}

// miss describes names that no filter with wildcards matches. Messages that follow each other
// often have similar names, so the filters about other topics cost them next to nothing.
type miss struct {
	in     *atomic.Uint64 // the counter shardedIndex.adds, which identifies the index
	adds   uint64         // the value of that counter; after the next one the miss may be wrong
	prefix []byte         // of these names
	whole  bool           // the prefix is the only such name
}

// maxMiss is the length of the longest prefix that a miss keeps.
const maxMiss = 256

func (m *miss) covers(adds *atomic.Uint64, name []byte) bool {
	return m.in == adds && m.adds == adds.Load() && bytes.HasPrefix(name, m.prefix) &&
		(!m.whole || len(name) == len(m.prefix))
}

// Reset empties m. It keeps the memory of m for the next call, but no subscription and no group.
func (m *Matches[K]) Reset() {
	clear(m.Subs)
	clear(m.Groups)
	m.Subs, m.Groups, m.Filters = m.Subs[:0], m.Groups[:0], 0
	if cap(m.stack) > maxScratch {
		m.stack = nil
	}
}
