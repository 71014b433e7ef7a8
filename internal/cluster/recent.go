package cluster

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// recent has the clients that have connected to this node while a link was missing. They may have
// an earlier connection behind that link, whose will must not be published any more. So a node
// tells them to each new link.
type recent struct {
	// when each client was accepted, by digest; a full map replaces the older one
	newer, older map[uint64]time.Time
	missed       time.Time // when a link was missing for the last time
}

// maxRecent is how many clients one map of recent has.
const maxRecent = 1 << 15

// digest stands for the key of a session.
func digest(key string) uint64 {
	sum := sha256.Sum256([]byte(key))
	return binary.BigEndian.Uint64(sum[:])
}

func (n *Node) noteRecent(key string, at time.Time) {
	r := &n.wills.recent
	if len(n.links) >= n.members {
		return
	}
	if r.newer == nil || len(r.newer) == maxRecent {
		r.newer, r.older = make(map[uint64]time.Time), r.newer
	}
	r.newer[digest(key)], r.missed = at, at
}

// expireRecent forgets the clients when all links have been there for some time.
func (n *Node) expireRecent(now time.Time) {
	if r := &n.wills.recent; len(n.links) < n.members {
		r.missed = now
	} else if now.Sub(r.missed) > n.lostTime() {
		r.newer, r.older = nil, nil
	}
}

func (n *Node) tellRecent(to uint64) {
	for _, all := range []map[uint64]time.Time{n.wills.recent.older, n.wills.recent.newer} {
		if len(all) > 0 {
			n.o.Mesh.Send(to, recentFrame(all, time.Now()))
		}
	}
}

// learnRecent ends what this node has of earlier connections without a stored session.
func (n *Node) learnRecent(from uint64, all map[uint64]time.Time) {
	for key, h := range n.holders { // or learnHave would end the later connection
		if h.node != from && !h.stored && all[digest(key)].After(h.since) {
			delete(n.holders, key)
			n.o.Mesh.Send(h.node, claimFrame(frameEvict, key, h.number, true))
			for w := n.wills.byKey[key]; w != nil; w = w.next {
				if w.book.origin == h.node && w.claim == h.number {
					n.revoke(w) // that node may not have heard of the later connection
				}
			}
		}
	}
	for w := range n.wills.own.all() {
		if all[digest(w.key)].After(w.own.accepted) {
			n.discard(w)
		}
	}
	for key, c := range n.claims {
		if c.accepted && !c.stored && all[digest(key)].After(c.since) {
			n.unclaim(key, c)
			n.evict(key, true)
		}
	}
}
