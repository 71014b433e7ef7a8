package mesh

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// linkedPair returns two nodes that have a link.
func linkedPair(t *testing.T) (one, two *Mesh) {
	t.Helper()
	one, seen := start(t, 1, "a")
	two, _ = start(t, 2, "a")
	all := []Peer{{1, one.opts.Address}, {2, two.opts.Address}}
	one.SetPeers(all)
	two.SetPeers(all)
	testenv.Receive(t, seen.up)
	return one, two
}

func TestACopyOfALinkedNodeIsRefused(t *testing.T) {
	one, two := linkedPair(t)
	copied := two.opts
	copied.Run, copied.Address = 22, "127.0.0.1:1"
	for _, m := range []*Mesh{one, two} {
		if _, err := OpenAt(t.Context(), copied, 2, m.opts.Address, nil); !errors.Is(err, ErrCopy) {
			t.Errorf("machine %d answers %v", m.opts.ID, err)
		}
	}
	if got := one.addressOf(one.peers[2]); got != two.opts.Address {
		t.Errorf("the machine has the address %s now", got)
	}
}

func TestAnAvoidedNodeGetsNoLinkUntilItIsReadmitted(t *testing.T) {
	one, two := linkedPair(t)
	two.Avoid(1)
	testenv.Until(t, "the end of the link", func() bool { return !one.Linked(2) })
	_, err := one.dial(t.Context(), two.opts.Address, hello{Kind: kinds[forRouting]}, dialTimeout)
	if err == nil || err.Error() != errAvoided.Error() {
		t.Errorf("a new link: %v", err)
	}
	if err := one.ExchangeAddresses(t.Context(), two.opts.Address); err != nil {
		t.Errorf("a request: %v", err)
	}
	two.Readmit(1)
	testenv.Until(t, "a new link", func() bool { return one.Linked(2) })
}
