package replica

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store/wire"
)

// membership is this node's copy of the members of the cluster, with the placement of the groups
// that follows from them. Only the Raft loop uses it, except for list.
type membership struct {
	setLevel func(level int)
	onChange func([]Member)

	byID   members
	level  int
	hosts  []uint64 // These members should have data.
	zones  zones
	places placement

	published atomic.Pointer[[]Member]
}

func newMembership(setLevel func(level int), onChange func([]Member)) *membership {
	ms := &membership{setLevel: setLevel, onChange: onChange, byID: make(members)}
	ms.published.Store(new([]Member))
	return ms
}

// read reads the members that were saved last. In a new database, they are the founders: the nodes
// that begin the cluster. A node that joins has none, and learns the members from the leader.
func (ms *membership) read(db *pebble.DB, founders []Member) error {
	data, closer, err := db.Get([]byte{metaGroup, kindMembers})
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		for _, m := range founders {
			ms.byID[m.ID] = m
		}
	case err != nil:
		return err
	default:
		if err := errors.Join(ms.byID.decode(data), closer.Close()); err != nil {
			return err
		}
	}
	return ms.update() // This places the groups, and publishes the members.
}

// awaitsUpgrade reports whether the members are unknown, or have a level at which no node serves.
// The node then changes nothing but the members, so that it can go back to its earlier release.
func (ms *membership) awaitsUpgrade() bool { return !clusterlevel.Serves(ms.level) }

// changesLevel reports whether a change gives a member another level.
func (ms *membership) changesLevel(c memberChange) bool {
	if c.Set == nil {
		return false
	}
	before, isMember := ms.byID[c.Set.ID]
	return isMember && before.Level != c.Set.Level
}

// apply changes byID, and update must follow. All replicas must get the same result from an entry,
// whichever release they had when they applied it.
func (ms *membership) apply(c memberChange) {
	if c.Set != nil && c.Set.Knows(Level(ms.byID.list())) {
		ms.byID[c.Set.ID] = *c.Set
	}
	delete(ms.byID, c.Remove)
	if Level(ms.byID.list()) < clusterlevel.Zones {
		ms.byID.clearZones()
	}
}

// update places the groups anew after byID has changed, and publishes the members. It fails if they
// all know a level that this program lacks, which means that this node was downgraded.
func (ms *membership) update() error {
	all := ms.byID.list()
	ms.level = Level(all)
	if err := wire.CheckLevel(ms.level); err != nil {
		return err
	}
	ms.setLevel(ms.level) // The store writes its entries in the format of this level.
	ms.hosts, ms.zones = nil, make(zones)
	for _, m := range all {
		// A front node only takes clients. One that is leaving hosts no groups in the new
		// placement, but its zone counts while it still has replicas.
		if m.Zone != "" && !m.Front {
			ms.zones[m.ID] = m.Zone
		}
		if m.Hosts() {
			ms.hosts = append(ms.hosts, m.ID)
		}
	}
	// Each group gets as many hosts as the cluster should have copies, spread over the zones.
	ms.places = placeGroups(ms.hosts, ms.zones, Replicas(all))
	ms.published.Store(new(slices.Clone(all))) // It is a copy, because onChange gets all.
	ms.onChange(all)
	return nil
}

// list returns the members as of the last update, ordered by ID. Any goroutine may call it.
func (ms *membership) list() []Member { return slices.Clone(*ms.published.Load()) }

// wanted returns the nodes that should be the voters of a group. The first one should lead it.
func (ms *membership) wanted(group byte) []uint64 {
	if group == metaGroup {
		return byWeight(ms.hosts, metaGroup)
	}
	return ms.places[group]
}

// observers returns the nodes that should follow a group without a vote. Only the meta group has
// any. Nodes without data may come and go in any number, so its quorum must not need them. A node
// that leaves learns there that it does.
func (ms *membership) observers(group byte) (all []uint64) {
	if group != metaGroup || len(ms.hosts) == 0 {
		return nil
	}
	for id, m := range ms.byID {
		if m.Front || m.Leaving {
			all = append(all, id)
		}
	}
	return all
}
