package routing

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A shared subscription prefers members that are connected (ADR 4). So each node tells all nodes in
// which of its shards all members of a shared subscription are away. That is only advice: a message
// for a member that has just left waits in its session.

// Attendance notes that a member of a shared subscription has connected or disconnected. The next
// tick tells the other nodes if that changes where members are connected.
func (n *Node) Attendance(group string) {
	n.feeds.locked(func() { n.feeds.noteGroupChange(group) })
}

// noteGroupChange makes the next tick check the members of a filter, if it is a shared
// subscription.
func (f *feeds) noteGroupChange(filter string) {
	if isShared(filter) {
		f.changedGroups[filter] = struct{}{}
	}
}

// broadcastAbsent sends the other nodes, for each shared subscription whose members have changed,
// the shards of this node in which no member is connected. They then prefer other members. Only one
// goroutine calls it, without locks.
func (f *feeds) broadcastAbsent() {
	var groups []string
	f.locked(func() {
		groups = slices.Collect(maps.Keys(f.changedGroups))
		clear(f.changedGroups)
	})
	for _, group := range groups {
		// Absent returns the shards here whose stored sessions have members, but no connected one.
		absent := f.view.broker.Absent(group)
		f.view.read(func() {
			// This node's own entry in routes is the last set that it has sent, so only one that
			// differs is sent. exchangeAbsent gives these entries to a new link.
			if f.routes.setAbsent(f.view.id, group, absent) {
				f.view.broadcast(absentFrame(group, absent))
			}
		})
	}
}

func absentFrame(group string, absent store.ShardSet) []byte {
	return append(wire.AppendShards([]byte{frameAbsent}, &absent), group...)
}

// setAbsent notes in which shards of a node no member of a shared subscription is connected, and
// reports whether that differs from what was known. An empty set needs no entry.
func (r *routes) setAbsent(node uint64, group string, absent store.ShardSet) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.absent[node] == nil {
		r.absent[node] = make(map[string]store.ShardSet)
	}
	changed = r.absent[node][group] != absent
	if absent.Empty() {
		delete(r.absent[node], group)
	} else {
		r.absent[node][group] = absent
	}
	return changed
}

// exchangeAbsent sends this node's absent members over a new link, and forgets those of the other
// node, which does the same.
func (r *routes) exchangeAbsent(to uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.absent, to)
	for group, absent := range r.absent[r.view.id] {
		r.view.send(to, absentFrame(group, absent))
	}
}

// hasConnectedMemberLocked reports whether a member of a shared subscription is connected at a
// destination, as far as this node knows.
func (r *routes) hasConnectedMemberLocked(group string, at destination) bool {
	node := r.view.nodeOf(at)
	absent := r.absent[node][group]
	return r.view.links[node] && (!at.isShard() || !absent.Has(at.shard))
}
