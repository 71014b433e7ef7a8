package bench

import "testing"

func TestSubscriberLosesNothingOfOtherPublishers(t *testing.T) {
	t.Parallel()
	b := ownBook{first: 1, ledgers: make([]ledger, 1)}
	for publisher, want := range []int{0, 5, 0} {
		if got := b.lost(uint32(publisher), 5); got != want {
			t.Errorf("%d messages of publisher %d are lost, want %d", got, publisher, want)
		}
	}
}
