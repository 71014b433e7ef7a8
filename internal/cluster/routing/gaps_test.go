package routing

import (
	"testing"
	"time"
)

func TestANewMemberIsToldOfAGapOnlyByANodeThatHasServedWithoutIt(t *testing.T) {
	for hasServed, want := range map[bool]int{true: 1, false: 0} {
		n := linkedNode(2, Options{})
		if hasServed {
			n.coordinator.locked(n.coordinator.checkReady)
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
	n := linkedNode(2, Options{})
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

func TestANodeTellsWhomItLeavesOutUntilThatOneHasAnswered(t *testing.T) {
	n := linkedNode(3, Options{Grace: time.Second})
	announced := func(after time.Duration) [][]byte {
		n.coordinator.locked(func() { n.gaps.announceLeftOut(time.Now().Add(after), n.pulse) })
		return takeSent(n, 2, frameLeftOut)
	}
	n.Down(3)
	if got := announced(time.Second); len(got) != 1 || string(got[0]) != "l\x03" {
		t.Errorf("without the link: %q", got)
	}
	n.Up(3)
	if got := announced(0); len(got) != 0 {
		t.Errorf("before the new link has carried anything: %q", got)
	}
	receive(t, n, 3, pong{}.frame())
	if got := announced(0); len(got) != 1 || string(got[0]) != "l" {
		t.Errorf("after its answer: %q", got)
	}
}

func TestANodeReportsTheGapsOfOneThatItLoses(t *testing.T) {
	for last, want := range map[string]int{"l\x03": 1, "l": 0, "l\x01": 0} {
		n := linkedNode(3, Options{})
		receive(t, n, 2, []byte("l\x03"))
		receive(t, n, 2, []byte(last))
		n.Down(2)
		if got := len(takeSent(n, 3, frameGap)); got != want {
			t.Errorf("after %q, the node reports %d gaps, want %d", last, got, want)
		}
	}
}
