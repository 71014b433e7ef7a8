package routing

import (
	"slices"
	"testing"
	"time"
)

// feedFrame returns the feed of a shard without retained messages.
func feedFrame(shard byte, epoch uint64, filters ...string) []byte {
	return appendFilters(appendNumbers([]byte{frameShard, shard}, epoch), filters)
}

func receive(t *testing.T, n *Node, from uint64, frames ...[]byte) {
	t.Helper()
	if err := n.Receive(from, frames...); err != nil {
		t.Fatal(err)
	}
}

func TestAQuorumIsMoreThanHalfOfTheVoters(t *testing.T) {
	for _, c := range []struct {
		name         string
		members      int
		voters, down []uint64
		want         bool
	}{
		{"alone", 1, []uint64{1}, nil, true},
		{"one of two", 2, []uint64{1, 2}, []uint64{2}, false},
		{"two of three", 3, []uint64{1, 2, 3}, []uint64{3}, true},
		{"two of four", 4, []uint64{1, 2, 3, 4}, []uint64{3, 4}, false},
		{"the only voter", 3, []uint64{1}, []uint64{2, 3}, true},
		{"without data, with the voter", 3, []uint64{2}, []uint64{3}, true},
		{"without data, without the voter", 3, []uint64{2}, []uint64{2}, false},
	} {
		n := linkedNode(c.members, Options{})
		n.SetVoters(len(c.voters),
			func(node uint64) bool { return slices.Contains(c.voters, node) })
		for _, node := range c.down {
			n.Down(node)
		}
		if got := n.HasQuorum(); got != c.want {
			t.Errorf("%s: HasQuorum returns %v", c.name, got)
		}
	}
}

func TestTheTimesForFailuresFollowGrace(t *testing.T) {
	const s = time.Second
	for grace, want := range map[time.Duration]timeouts{
		1500 * time.Millisecond: {
			pause: s, resume: s / 2, earlierWill: 2 * s, claim: 3 * s, servingClaim: 8 * s,
			lostNode: 4500 * time.Millisecond,
		},
		6 * s: {
			pause: 4 * s, resume: 2 * s, earlierWill: 8 * s, claim: 12 * s, servingClaim: 32 * s,
			lostNode: 18 * s,
		},
	} {
		want.grace = grace
		n := linkedNode(2, Options{Grace: grace})
		if n.view.timeouts != want {
			t.Errorf("got %+v, want %+v", n.view.timeouts, want)
		}
		n.Stall(1200 * time.Millisecond)
		if got := n.WasPaused(); got != (want.pause == s) {
			t.Errorf("with a Grace of %v, a stall of 1.2 s counts as a pause: %v", grace, got)
		}
	}
}

func TestAHigherEpochSupersedesTheOwner(t *testing.T) {
	var epochs []uint64
	n := linkedNode(2, Options{Superseded: func(shard byte, epoch uint64) {
		if shard != 7 {
			t.Errorf("shard %d is superseded", shard)
		}
		epochs = append(epochs, epoch)
	}})
	n.Gained(7, 5)
	receive(t, n, 2, feedFrame(7, 4), feedFrame(8, 9), feedFrame(7, 6), feedFrame(7, 8))
	n.Lost(7)
	n.Gained(7, 7) // The feed of the next owner has come first.
	if !slices.Equal(epochs, []uint64{6, 8}) || n.Owner(7) != 2 {
		t.Errorf("superseded by the epochs %v, and the owner is %d", epochs, n.Owner(7))
	}
}

func TestANodeThatWasAwayNoticesAGapAfterTheClusterHasShrunk(t *testing.T) {
	for members, want := range map[int]bool{3: true, 2: false} {
		n, now := linkedNode(members, Options{Grace: time.Second}), time.Now()
		n.gaps.hasLastingQuorum(now)
		n.SetMembers(2)
		back := now.Add(time.Minute)
		n.gaps.hasLastingQuorum(back)
		n.gaps.noteForgotten(2, back, false)
		if disconnects := len(n.gaps.takeDeferred()) > 0; disconnects != want {
			t.Errorf("after it has left %d members, it disconnects: %v", members, disconnects)
		}
	}
}
