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

func TestAGapIsReportedUntilALinkHasCarriedIt(t *testing.T) {
	n := linkedNode(numbersLevel, 2, Options{})
	n.gaps.noteOmission()
	n.SetMembers(3)
	for link, want := range []int{1, 1, 0} {
		n.Up(3)
		if got := len(takeSent(n, 3, frameGap)); got != want {
			t.Errorf("link %d has %d reports, want %d", link, got, want)
		}
		if link == 1 {
			receive(t, n, 3, pong{}.frame())
		}
		n.Down(3)
	}
}
