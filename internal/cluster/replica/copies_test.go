package replica

import "testing"

func TestCopiesAreNotAllOrNoneBeforeTheMetaGroupAgrees(t *testing.T) {
	t.Parallel()
	s := shareTracker{self: 1, groups: new([Groups + 1]*group), members: membershipOf(t)}
	for n := range s.groups {
		s.groups[n] = groupOf(t, byte(n), 1, 2)
	}
	for _, c := range []struct {
		hasShards, hasMeta bool
		want               int
	}{{true, true, Groups}, {true, false, Groups - 1}, {false, true, 1}, {false, false, 0}} {
		for _, g := range s.groups[:Groups] {
			g.loading = !c.hasShards
		}
		s.groups[metaGroup].left = !c.hasMeta
		if got := s.countCopies(); got != c.want {
			t.Errorf("%+v: %d copies", c, got)
		}
	}
}
