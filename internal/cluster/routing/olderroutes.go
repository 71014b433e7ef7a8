package routing

import "github.com/uniomq/unio/internal/lib/clusterlevel"

// isUnhashedAt reports whether a level keeps the text of filters with a shape, of which today's
// level keeps only a hash. The nodes of that level could not read these hashes in Records.
func isUnhashedAt(level int, s shape) bool {
	hasWildcards := s != 0
	return level < clusterlevel.Partitioning || hasWildcards && level < clusterlevel.Fleets
}

// rehash moves the filters out of the index that a new level allows to be hashed.
func (r *routes) rehash() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.shards {
		r.rehashLocked(&r.shards[i])
	}
	for _, set := range r.nodes {
		r.rehashLocked(set)
	}
}

func (r *routes) rehashLocked(set *routeSet) {
	for filter := range set.named {
		if key, ok := hashedKeyOf(filter, r.view.level); ok {
			delete(set.named, filter)
			r.index.Unsubscribe(filter, set)
			r.hashed.add(key, set)
		}
	}
}
