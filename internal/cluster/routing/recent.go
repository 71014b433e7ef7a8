package routing

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/uniomq/unio/store"
)

// A claim is the number of a connection, and a later connection has a higher one. timeouts.lostNode
// is how long a node must be silent until the others publish its wills.

// recentClients has the clients that have connected while a link or an owner was missing, or just
// before that was noticed. They may have an earlier connection behind that link, whose will must
// not be published any more. So a node sends them to each new link. It also has the
// connections to other nodes of which this one has heard. The lock of wills guards it.
type recentClients struct {
	latestClaims
	since time.Time // This is when the maps were last rotated, or a link was missing.
	// past has the clients that have expired here. They are not sent, but a will may wait in a
	// backlog for any time, and must then still be recognized as outdated.
	past latestClaims
}

// latestClaims has the claim of each client, by digest. A full map replaces the older one.
type latestClaims struct{ newer, older map[uint64]uint64 }

// maxRecent is how many clients one map of latestClaims has.
const maxRecent = 1 << 15

// digest returns a hash of 64 bits of a session's key, a topic or a filter. It is the same on all
// nodes.
func digest[S string | []byte](key S) uint64 {
	sum := sha256.Sum256([]byte(key))
	return binary.BigEndian.Uint64(sum[:])
}

// claimOf returns the latest claim of a client's digest, or 0.
func (r *latestClaims) claimOf(client uint64) uint64 {
	return max(r.newer[client], r.older[client])
}

// all yields the digests of the clients with their claims. A later one replaces an earlier one.
func (r *latestClaims) all(yield func(client, claim uint64) bool) {
	for _, claims := range []map[uint64]uint64{r.older, r.newer} {
		for client, claim := range claims {
			if !yield(client, claim) {
				return
			}
		}
	}
}

// latestIncludingPast returns the latest claim of a client's digest, also if that has expired, or
// 0.
func (r *recentClients) latestIncludingPast(client uint64) uint64 {
	return max(r.claimOf(client), r.past.claimOf(client))
}

// note keeps the number of a client's connection, unless a later one is known. When the newer map
// is full, it replaces the older one, which bounds the memory.
func (r *latestClaims) note(client, claim uint64) {
	if claim <= r.claimOf(client) {
		return
	}
	if len(r.newer) == maxRecent {
		r.newer, r.older = nil, r.newer
	}
	if r.newer == nil {
		r.newer = make(map[uint64]uint64)
	}
	r.newer[client] = claim
}

// expire retires the older half of the clients each time that all links and owners have been there
// for timeouts.lostNode. By then every node has heard of these connections. They are still
// remembered in past. Each tick calls it.
func (r *recentClients) expire(v *view, now time.Time) {
	// While a link or an owner is missing, the time begins anew. withFeed has the shards whose
	// owner is this node, or is linked and has sent their filters.
	if v.lacksLinks() || v.withFeed != store.AllShards {
		r.since = now
	} else if now.Sub(r.since) > v.timeouts.lostNode {
		for client, claim := range r.older {
			r.past.note(client, claim)
		}
		r.newer, r.older, r.since = nil, r.newer, now
	}
}

func (r *recentClients) send(v *view, to uint64) {
	for _, all := range []map[uint64]uint64{r.older, r.newer} {
		if len(all) > 0 {
			v.send(to, recentFrame(all))
		}
	}
}
