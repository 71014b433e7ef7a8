package routing

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"maps"
	"time"
)

// recent has the clients that have connected to this node while a link was missing, or just before
// that was noticed. They may have an earlier connection behind that link, whose will must not be
// published any more. So a node tells them to each new link.
type recent struct {
	// the claim of each client, by digest; a full map replaces the older one
	newer, older map[uint64]uint64
	since        time.Time // when the maps have changed places, or a link was missing
}

// maxRecent is how many clients one map of recent has.
const maxRecent = 1 << 15

// digest stands for the key of a session.
func digest[S string | []byte](key S) uint64 {
	sum := sha256.Sum256([]byte(key))
	return binary.BigEndian.Uint64(sum[:])
}

func (n *Node) noteRecent(key string, claim uint64) {
	r := &n.wills.recent
	if len(r.newer) == maxRecent {
		r.newer, r.older = nil, r.newer
	}
	if r.newer == nil {
		r.newer = make(map[uint64]uint64)
	}
	r.newer[digest(key)] = claim
}

// expireRecent forgets the clients when all links have been there for some time.
func (n *Node) expireRecent(now time.Time) {
	if r := &n.wills.recent; len(n.links) < n.members {
		r.since = now
	} else if now.Sub(r.since) > n.lostTime() {
		r.newer, r.older, r.since = nil, r.newer, now
	}
}

func (n *Node) tellRecent(to uint64) {
	for _, all := range []map[uint64]uint64{n.wills.recent.older, n.wills.recent.newer} {
		if len(all) > 0 {
			n.o.Mesh.Send(to, recentFrame(all))
		}
	}
}

// learnRecent ends what this node has of earlier connections without a stored session.
func (n *Node) learnRecent(all map[uint64]uint64) {
	for _, keys := range []iter.Seq[string]{
		maps.Keys(n.wills.byKey), maps.Keys(n.holders), maps.Keys(n.claims),
	} {
		for key := range keys {
			if claim, ok := all[digest(key)]; ok {
				n.replaceEarlier(key, claim)
			}
		}
	}
}
