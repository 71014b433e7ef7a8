package replica

import "testing"

func TestANodeIsHeardUntilItIsSilentOrDisconnects(t *testing.T) {
	t.Parallel()
	now, all := 0, []uint64{1, 2, 3}
	l := newLiveness(1, 10, func() int { return now })
	if !l.hears(1) || l.hears(2) || l.hearsMajority(all) {
		t.Error("at the start, the node must hear itself alone")
	}
	l.noteMessage(2)
	now = 15
	if !l.hearsMajority(all) || l.hearsMajority([]uint64{1, 2, 3, 4}) {
		t.Error("two nodes must be a majority of three, and none of four")
	}
	now++
	if l.hears(2) {
		t.Error("a silent node is heard")
	}
	l.noteMessage(2)
	l.noteDisconnect(2)
	if l.hears(2) {
		t.Error("a node counts after its connection has ended")
	}
}
