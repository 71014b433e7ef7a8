package limit

import (
	"maps"
	"sync"

	"github.com/uniomq/unio/store"
)

const (
	// recentSeconds is the length of a period. It is longer than it takes the owner of a message to
	// report it.
	recentSeconds = 3
	// maxRecent is the number of topics that are remembered in one period.
	maxRecent = 100_000
)

// recentRetained holds the retained messages that this node of a cluster has accepted in the
// current and the previous period, each of a few seconds. Without it, a burst would exceed the
// quotas before the nodes that store the messages report them.
type recentRetained struct {
	// mu guards all fields.
	mu sync.Mutex
	// seconds counts the seconds that have passed, to tell when a period ends.
	seconds int
	// current has the messages of the current period, by topic.
	current map[string]footprint
	// previous has the messages of the previous period, by topic.
	previous map[string]footprint
	// estimates has a lower bound for each usage counter, such as a tenant's stored bytes, that
	// these messages have changed.
	estimates map[storageCounter]counterEstimate
}

// counterEstimate is a lower bound for a usage counter, such as a tenant's stored bytes, whose
// latest changes other nodes may not have reported yet. It covers the retained messages that this
// node has accepted in two periods of a few seconds.
type counterEstimate struct {
	// fromCurrent is the counter's total at the start of the current period, plus what this node
	// has admitted since.
	fromCurrent int64
	// fromPrevious is the counter's total at the start of the previous period, plus what this node
	// has admitted since.
	fromPrevious int64
	// changed is true if a message of the current period has changed the counter.
	changed bool
}

// find returns the last message that was admitted for the topic of m, which may be nil. The caller
// holds mu.
func (r *recentRetained) find(m *store.Message) (found footprint, ok bool) {
	if m == nil {
		return found, false
	}
	found, ok = r.current[m.Topic]
	if !ok {
		found, ok = r.previous[m.Topic]
	}
	return found, ok
}

// add records an admitted message, and how it changes the counters. The caller holds mu.
func (r *recentRetained) add(
	topic string, message footprint, deltas map[storageCounter]int64,
	clusterTotal func(storageCounter) int64,
) {
	if len(r.current) >= maxRecent {
		return
	}
	if r.current == nil {
		r.current = make(map[string]footprint)
	}
	if r.estimates == nil {
		r.estimates = make(map[storageCounter]counterEstimate)
	}
	for counter, delta := range deltas {
		if delta == 0 {
			continue
		}
		estimate, ok := r.estimates[counter]
		if !ok {
			estimate.fromCurrent = clusterTotal(counter)
			estimate.fromPrevious = estimate.fromCurrent
		}
		r.estimates[counter] = counterEstimate{
			fromCurrent: estimate.fromCurrent + delta, fromPrevious: estimate.fromPrevious + delta,
			changed: true,
		}
		r.current[topic] = message
	}
}

// tick is called once a second, and begins a new period every recentSeconds.
func (r *recentRetained) tick(clusterTotal func(storageCounter) int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seconds++
	if r.seconds%recentSeconds != 0 {
		return
	}
	r.previous = r.current
	r.current = nil
	maps.DeleteFunc(r.estimates,
		func(_ storageCounter, estimate counterEstimate) bool { return !estimate.changed })
	for counter, estimate := range r.estimates {
		r.estimates[counter] = counterEstimate{
			fromCurrent: clusterTotal(counter), fromPrevious: estimate.fromCurrent,
		}
	}
}
