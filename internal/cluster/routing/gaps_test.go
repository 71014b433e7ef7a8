package routing

import "testing"

func TestANewMemberIsToldOfAGapOnlyByANodeThatHasServedWithoutIt(t *testing.T) {
	for hasServed, want := range map[bool]int{true: 1, false: 0} {
		n := linkedNode(gapsLevel, 2, Options{})
		if hasServed {
			n.coordinator.do(n.coordinator.checkReady)
		}
		n.MemberAdded()
		n.SetMembers(3)
		n.Up(3)
		if got := len(takeSent(n, 3, frameGap)); got != want {
			t.Errorf("having served: %t, the node reports %d gaps, want %d", hasServed, got, want)
		}
	}
}
