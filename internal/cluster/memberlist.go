package cluster

import (
	"net"
	"slices"
	"sync/atomic"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// memberList is this node's view of who is in the cluster. Its methods never wait, and any
// goroutine may call them.
type memberList struct {
	// self is the ID of this node. It is set before the first call of replace.
	self    uint64
	current atomic.Pointer[[]replica.Member]
	// removed is closed when another node has confirmed that this one is no member any more.
	removed chan struct{}
}

func newMemberList() *memberList { return &memberList{removed: make(chan struct{})} }

// all returns the members, which the caller must not change. It is nil until they are known.
func (l *memberList) all() []replica.Member {
	if all := l.current.Load(); all != nil {
		return *all
	}
	return nil
}

// replace sets the members. It reports whether one was added since the previous call.
func (l *memberList) replace(all []replica.Member) (hasGrown bool) {
	before := l.current.Swap(&all)
	isNew := func(m replica.Member) bool { return !hasMember(*before, m.ID) }
	return before != nil && slices.ContainsFunc(all, isNew)
}

// others returns all members but this node, in a new slice.
func (l *memberList) others() []replica.Member {
	return slices.DeleteFunc(slices.Clone(l.all()),
		func(m replica.Member) bool { return m.ID == l.self })
}

// idsWhere returns the IDs of the members for which a condition holds.
func (l *memberList) idsWhere(holds func(id uint64) bool) (ids []uint64) {
	for _, m := range l.all() {
		if holds(m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// addressOf returns the address of a member, or the words "another node" for an unknown ID.
func (l *memberList) addressOf(id uint64) string {
	all := l.all()
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == id })
	if i < 0 {
		return "another node"
	}
	return all[i].Address
}

// nameOf returns the name under which operators see a member, or "" for an unknown ID.
func (l *memberList) nameOf(id uint64) string {
	all := l.all()
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == id })
	if i < 0 {
		return ""
	}
	return displayName(&all[i], all)
}

// markRemoved records that another node has confirmed the removal of this one. Call it only once.
func (l *memberList) markRemoved() { close(l.removed) }

// isRemoved reports whether this node is no member any more: another node has confirmed that, or a
// list of the members lacks it. An empty list proves nothing.
func (l *memberList) isRemoved(all []replica.Member) bool {
	select {
	case <-l.removed:
		return true
	default:
		return len(all) > 0 && !hasMember(all, l.self)
	}
}

// voters returns the members that count for a majority: those that store data, and are not leaving.
func voters(all []replica.Member) []replica.Member {
	return slices.DeleteFunc(slices.Clone(all), func(m replica.Member) bool { return !m.Hosts() })
}

func hasMember(all []replica.Member, id uint64) bool {
	return slices.ContainsFunc(all, func(m replica.Member) bool { return m.ID == id })
}

// displayName returns the name under which operators see a member. That is its host name. If
// several members share that, the port is added, and if they share the port too, it is the address.
func displayName(m *replica.Member, all []replica.Member) string {
	_, port, _ := net.SplitHostPort(m.Address)
	name := m.Name
	for i := range all {
		if o := &all[i]; o.ID != m.ID && o.Name == m.Name {
			name = net.JoinHostPort(m.Name, port)
			if _, otherPort, _ := net.SplitHostPort(o.Address); otherPort == port {
				return m.Address
			}
		}
	}
	return name
}
