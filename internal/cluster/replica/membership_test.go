package replica

import (
	"errors"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// membershipOf returns the membership after some nodes have joined, one after the other.
func membershipOf(t *testing.T, all ...Member) *membership {
	t.Helper()
	ms := newMembership(func(int) {}, func([]Member) {})
	for _, m := range all {
		ms.apply(memberChange{Set: &m})
	}
	if err := ms.update(); err != nil {
		t.Fatal(err)
	}
	return ms
}

func TestANodeBelowTheLevelOfTheClusterCannotJoin(t *testing.T) {
	t.Parallel()
	ms := membershipOf(t, Member{ID: 1, Level: 3}, Member{ID: 2, Level: 2}, Member{ID: 3, Level: 4})
	if all := ms.list(); len(all) != 2 || all[1].ID != 3 || ms.level != 3 {
		t.Errorf("the members are %+v", all)
	}
}

func TestZonesAreKeptOnlyIfAllMembersKnowThem(t *testing.T) {
	t.Parallel()
	for level, want := range map[int]string{clusterlevel.Zones - 1: "", clusterlevel.Zones: "a"} {
		ms := membershipOf(t, Member{ID: 1, Level: level},
			Member{ID: 2, Level: clusterlevel.Zones, Zone: "a"})
		if ms.zones[2] != want {
			t.Errorf("at level %d the zone is %q", level, ms.zones[2])
		}
	}
}

func TestNodesWithoutDataOnlyObserveTheMetaGroup(t *testing.T) {
	t.Parallel()
	ms := membershipOf(t, Member{ID: 1}, Member{ID: 2, Front: true}, Member{ID: 3, Leaving: true})
	for group, want := range map[byte][]uint64{0: nil, metaGroup: {2, 3}} {
		voters, observers := ms.wanted(group), slices.Sorted(slices.Values(ms.observers(group)))
		if !slices.Equal(voters, []uint64{1}) || !slices.Equal(observers, want) {
			t.Errorf("group %d has the voters %v and the observers %v", group, voters, observers)
		}
	}
}

func TestASnapshotAnnouncesOnlyTheDocumentsThatDiffer(t *testing.T) {
	t.Parallel()
	leader := metaState{
		members: membershipOf(t, Member{ID: 1}, Member{ID: 2}),
		documents: &documents{all: map[string]Document{
			"same": {Version: 1, Start: 1}, "newer": {Version: 2, Start: 2},
		}},
	}
	var announced []string
	follower := metaState{
		members: membershipOf(t),
		documents: &documents{all: map[string]Document{
			"same": {Version: 1, Start: 1}, "newer": {Version: 1, Start: 1},
		}},
		onDocument: func(name string, _ Document, _ uint64) { announced = append(announced, name) },
		onOutcome:  func(outcome) {},
	}
	snapshot, err := leader.encode()
	if err := errors.Join(err, follower.load(snapshot)); err != nil {
		t.Fatal(err)
	}
	all := follower.members.list()
	if len(all) != 2 || !slices.Equal(announced, []string{"newer"}) {
		t.Errorf("the members are %+v, and %v are announced", all, announced)
	}
}
