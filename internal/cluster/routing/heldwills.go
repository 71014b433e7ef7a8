package routing

import (
	"slices"
	"time"

	"github.com/uniomq/unio/store"
)

// A node that stops without a quorum has nobody to publish the wills of its clients. It stores
// them, and its next run asks the owners as the last one would have. The ledgers recognize a will
// that other nodes have published meanwhile, and an owner discards one whose client has connected
// since. So the node also stores the clients that it has accepted without their owners.
//
// A willSet has the wills of the clean sessions of one node, its origin, which numbers them. A node
// has another number after each start, so each run is an origin of its own. The ledger of a shard
// is a stored list of the wills of its clients that are published, or never will be. A claim is the
// number of a connection, from the cluster's clock, and a digest is a hash of a client's key.

// Held is what a node that stops without a quorum leaves for its next run.
type Held struct {
	Wills   []HeldWill   `json:"wills"`
	Clients []HeldClient `json:"clients,omitempty"`
}

// A HeldClient is the latest connection of a client, which outdates its earlier wills on any node.
type HeldClient struct {
	Digest uint64 `json:"digest,string"`
	Claim  uint64 `json:"claim,string"`
}

// A HeldWill is the will of a connection that has ended, which the hooks have accepted.
type HeldWill struct {
	Origin uint64 `json:"origin,string"` // This is the number of the node in that run.
	Number uint64 `json:"number,string"`
	Claim  uint64 `json:"claim,string"`
	Key    string `json:"key"`
	Data   []byte `json:"data"` // See encodeWill.
}

// heldWills has the wills of earlier runs, by origin. Only the due wills of these sets are used.
// The lock of wills guards it.
type heldWills struct {
	sets    map[uint64]*willSet
	settled func() // This is Options.HeldWillsSettled.
	// endsAlone says that the node had no quorum when it ended its connections.
	endsAlone bool
}

// restoreHeld takes over what the last run has stored when it stopped without a quorum: the wills
// that are still to be published, and the latest connections of its clients. It moves the clock
// past their numbers, so that new connections count as later.
func (ws *wills) restoreHeld(o Options) {
	v, held := ws.view, &ws.held
	held.sets, held.settled = make(map[uint64]*willSet), o.HeldWillsSettled
	for _, c := range o.Held.Clients {
		// Each new link gets these, and ends the earlier connections and wills of the clients.
		ws.recent.note(c.Digest, c.Claim)
		v.clock.observe(c.Claim)
	}
	for _, w := range o.Held.Wills {
		if _, err := decodeWill(w.Data); err != nil {
			continue // The owner of its shard would take it for a bad frame, and end the link.
		}
		if held.sets[w.Origin] == nil {
			held.sets[w.Origin] = &willSet{origin: w.Origin}
		}
		s := held.sets[w.Origin]
		// The will is due, so requestHeld asks the owner of its shard to publish it.
		s.submit(&will{set: s, key: w.Key, data: w.Data, number: w.Number, claim: w.Claim})
		v.clock.observe(w.Claim)
	}
}

// Held returns what the next run must finish: the wills of ended connections that are not known to
// be published, of this run and of earlier ones. If the node has stopped without a quorum, it also
// returns its recent connections, of which other nodes may not know. Call it after Close.
func (n *Node) Held() (held Held) {
	add := func(w *will) {
		held.Wills = append(held.Wills, HeldWill{w.set.origin, w.number, w.claim, w.key, w.data})
	}
	n.wills.locked(func() {
		if n.wills.held.endsAlone {
			for client, claim := range n.wills.recent.all {
				held.Clients = append(held.Clients, HeldClient{client, claim})
			}
		}
		for _, s := range n.wills.held.sets {
			for shard := range store.AllShards.All {
				for _, w := range s.shards[shard].due {
					add(w)
				}
			}
		}
		// Of this run's wills, only those count whose connection has ended, which clears own.end.
		for _, w := range slices.SortedFunc(n.wills.own.all(), byNumber) {
			if hasEnded := w.own.end == nil; hasEnded {
				add(w)
			}
		}
	})
	return held
}

// requestHeld asks the owners to publish the held wills. Each tick calls it.
func (ws *wills) requestHeld(now time.Time) {
	if !ws.view.hasQuorum() || ws.view.hasStaleOwners() {
		return
	}
	for _, s := range ws.held.sets {
		ws.requestDue(s, now)
	}
}

// settleHeld handles an owner's answer about wills that an earlier run of this node has left. It
// forgets those that the shard's ledger has, because they are published or never will be, and lets
// the next tick request the others. After the last one it calls Options.HeldWillsSettled.
func (ws *wills) settleHeld(shard byte, e *ledgerEntry) {
	s := ws.held.sets[e.origin]
	// The answer is about the wills of another origin.
	if s == nil {
		return
	}
	p := &s.shards[shard]
	p.due = slices.DeleteFunc(p.due, func(w *will) bool { return e.has(w.number) })
	// The request is answered, so it no longer counts as in flight, and the next need not wait.
	s.inflightBytes -= p.inflightBytes
	p.inflightBytes, p.requested = 0, time.Time{}
	// due has the wills that the owner has yet to publish, and needsRequest the shards with any.
	if len(p.due) == 0 {
		s.needsRequest.Remove(shard)
	}
	if s.needsRequest.Empty() {
		delete(ws.held.sets, s.origin)
	}
	if len(ws.held.sets) == 0 && ws.held.settled != nil {
		ws.afterUnlock(ws.held.settled)
	}
}
