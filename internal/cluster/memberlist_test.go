package cluster

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// listOf returns the list of the first one of some nodes. Their IDs begin with 1.
func listOf(nodes int) *memberList {
	l := newMemberList()
	l.self = 1
	all := make([]replica.Member, nodes)
	for i := range all {
		name := string(rune('a' + i))
		all[i] = replica.Member{ID: uint64(i + 1), Name: name, Address: name + ":1", Level: 1}
	}
	l.replace(all)
	return l
}

func TestTheLevelIsThatOfTheOldestMember(t *testing.T) {
	t.Parallel()
	p := &Part{members: newMemberList()}
	if p.Level() != 0 || p.isBelowOldestLevel() {
		t.Errorf("the level is %d before the members are known", p.Level())
	}
	p.members.replace([]replica.Member{{ID: 1, Level: 5}, {ID: 2, Level: 3}, {ID: 3, Level: 7}})
	if p.Level() != 3 || !p.isBelowOldestLevel() {
		t.Errorf("the level is %d, want 3", p.Level())
	}
}

func TestOnlyANewMemberCountsAsGrowth(t *testing.T) {
	t.Parallel()
	l := newMemberList()
	for _, step := range []struct {
		members []replica.Member
		want    bool
	}{
		{[]replica.Member{{ID: 1}, {ID: 2}}, false},
		{[]replica.Member{{ID: 1}}, false},
		{[]replica.Member{{ID: 3}}, true},
	} {
		if got := l.replace(step.members); got != step.want {
			t.Errorf("%+v: got %t", step.members, got)
		}
	}
}

func TestAConfirmedRemovalOverridesTheList(t *testing.T) {
	t.Parallel()
	l := listOf(2)
	if l.isRemoved(nil) || l.isRemoved(l.all()) || !l.isRemoved(l.others()) {
		t.Error("only a list with members that lacks the node shows its removal")
	}
	l.markRemoved()
	if !l.isRemoved(l.all()) {
		t.Error("an outdated list hides the removal")
	}
}

func TestADrainedNodeDoesNotCountForTheMajority(t *testing.T) {
	t.Parallel()
	all := []replica.Member{{ID: 1}, {ID: 2, Leaving: true}, {ID: 3, Front: true}}
	if got := voters(all); !slices.Equal(got, all[:1]) {
		t.Errorf("the voters are %+v", got)
	}
}
