package routing

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
	"github.com/uniomq/unio/topic"
)

// A shared subscription prefers members that are connected (ADR 4). So each node tells all nodes in
// which of its shards all members of a shared subscription are away. That is only advice: a message
// for a member that has just left waits in its session.

// Attendance implements broker.Cluster.
func (n *Node) Attendance(group string) { n.do(func() { n.stir(group) }) }

// stir makes the next tick look at the members of a filter, if it is of a shared subscription.
func (n *Node) stir(filter string) {
	if _, _, shared := topic.SplitShare(filter); shared {
		n.stirred[filter] = struct{}{}
	}
}

// tellAbsent tells what has changed since the last call. Only one goroutine calls it.
func (n *Node) tellAbsent() {
	var groups []string
	n.do(func() {
		groups = slices.Collect(maps.Keys(n.stirred))
		clear(n.stirred)
	})
	for _, group := range groups {
		absent := n.b.Absent(group)
		n.do(func() {
			if n.self().absent[group] != absent {
				n.self().learnAbsent(group, absent)
				n.tell(absentFrame(group, absent))
			}
		})
	}
}

func absentFrame(group string, absent store.ShardSet) []byte {
	return append(wire.AppendShards([]byte{frameAbsent}, &absent), group...)
}

func (v *nodeView) learnAbsent(group string, absent store.ShardSet) {
	if v.absent == nil {
		v.absent = make(map[string]store.ShardSet)
	}
	if v.absent[group] = absent; absent.Empty() {
		delete(v.absent, group)
	}
}

// attended reports whether a member of a shared subscription is connected at a place, as far as
// this node knows.
func (n *Node) attended(group string, at *place) bool {
	node := n.nodeOf(at)
	if n.links[node] == nil {
		return false
	}
	absent := n.nodes[node].absent[group]
	return at.node != 0 || !absent.Has(at.shard)
}
