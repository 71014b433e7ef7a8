package routing

import (
	"slices"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A shard that a node does not know matches everything. One without quorum would thus hold up all
// messages. So each node records a shard that has had no owner for some time, and tells the others
// the filters that it had. If most voters have done so, only what these filters match waits.
//
// Half of the voters know a filter before a stored session gets its SUBACK, so one of the records
// has it. A node that hears of an owner lifts its record, and answers no announcement until the
// others and its disk know that.

// ownerlessLevel is the level from which on nodes exchange these records.
const ownerlessLevel = 2

// voters are the nodes with data.
type voters struct {
	count int
	has   func(node uint64) bool // nil: all members are voters
}

// SetVoters tells how many members have data, and whether a node with a link is one of them.
func (n *Node) SetVoters(count int, has func(node uint64) bool) {
	n.do(func() {
		n.voters = voters{count, has}
		n.count()
	})
}

func (n *Node) votes(node uint64) bool { return n.voters.has == nil || n.voters.has(node) }

func (n *Node) voterCount() int {
	if n.voters.has == nil {
		return n.members
	}
	return n.voters.count
}

// Ownerless reports whether most voters have recorded that a shard has no owner.
func (n *Node) Ownerless(shard byte) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ownerless.Has(shard)
}

// record records the shards whose elections have failed. Each tick calls it.
func (n *Node) record(now time.Time) {
	self := n.links[n.id]
	if self == nil || n.level < ownerlessLevel {
		return
	}
	for i := range n.shards {
		v, shard := &n.shards[i], byte(i)
		if !v.unowned.IsZero() && now.Sub(v.unowned) >= 2*n.o.Grace && !self.recorded(shard) {
			self.records[shard] = nil
			n.keeping.changed++
			n.tell(ownerlessFrame(shard, n.routesTo(&v.place)))
		}
	}
	n.count()
}

func (l *link) recorded(shard byte) bool {
	_, ok := l.records[shard]
	return ok
}

// repeatRecords tells a new link what this node has recorded.
func (n *Node) repeatRecords(to uint64) {
	if self := n.links[n.id]; self != nil {
		for shard := range self.records {
			n.o.Mesh.Send(to, ownerlessFrame(shard, n.routesTo(&n.shards[shard].place)))
		}
	}
}

// lift is called when the node has heard of an owner.
func (n *Node) lift(shard byte) {
	n.shards[shard].unowned = time.Time{}
	n.ownerless.Remove(shard)
	if self := n.links[n.id]; self != nil && self.recorded(shard) {
		delete(self.records, shard)
		n.tell([]byte{frameOwned, shard})
		n.lifted = time.Now().Add(n.o.Grace)
		n.keeping.changed++
		n.keeping.lifted = n.keeping.changed
	}
}

// count finds the shards that most voters have recorded.
func (n *Node) count() {
	var records [store.Shards]int
	for to, l := range n.links {
		if len(l.records) > 0 && n.votes(to) {
			for shard := range l.records {
				records[shard]++
			}
		}
	}
	for i := range n.shards {
		switch shard := byte(i); {
		case 2*records[i] <= n.voterCount() || n.fed.Has(shard):
			n.ownerless.Remove(shard)
		case !n.ownerless.Has(shard):
			n.bypass(shard)
		}
	}
}

// bypass makes a shard ownerless, and lets the messages go on that it has no use for.
func (n *Node) bypass(shard byte) {
	v := &n.shards[shard]
	n.ownerless.Add(shard)
	all := n.routesTo(&v.place)
	for _, l := range n.links {
		all = append(all, l.records[shard]...)
	}
	slices.Sort(all)
	n.replace(v, slices.Compact(all))
	n.fed.Remove(shard)
	n.sift(shard)
}

// sift removes the messages that wait for a shard only because its filters were unknown. A backlog
// has a frame for each place, so it would carry each message for all shards of a lost node.
func (n *Node) sift(shard byte) {
	to := &n.shards[shard].place
	for _, f := range slices.Clone(to.stream.flights) {
		if n.spares(shard, f) {
			n.landed(f, to)
		}
	}
}

// spares reports whether a shard, whose filters must be known, has no use for a flight.
func (n *Node) spares(shard byte, f *flight) bool {
	p := f.parcel
	if p.Group != "" || p.Retain && store.ShardOf(p.Message.Topic) == shard {
		return false
	}
	wants := func(m *store.Message) (found bool) {
		n.match([]byte(m.Topic), func(to *place) { found = found || to == &n.shards[shard].place },
			func(*topic.Group[*place]) {})
		return found || n.b.IsRequest(m.Topic, shard)
	}
	return !wants(p.Message) && !slices.ContainsFunc(f.more, wants)
}
