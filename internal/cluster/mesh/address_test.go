package mesh

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// nowhere is an address at which no node listens.
const nowhere = "127.0.0.1:0"

func TestOneGreetingLinksTwoNodesThatHaveMoved(t *testing.T) {
	t.Parallel()
	for _, ids := range [][2]uint64{{1, 2}, {2, 1}} {
		caller, _ := start(t, ids[0], "1")
		called, _ := start(t, ids[1], "1")
		outdated := []Peer{{1, nowhere}, {2, nowhere}}
		caller.SetPeers(outdated)
		called.SetPeers(outdated)
		if err := caller.ExchangeAddresses(t.Context(), address(called)); err != nil {
			t.Fatal(err)
		}
		testenv.Until(t, "a link", func() bool {
			return caller.Linked(ids[1]) && called.Linked(ids[0])
		})
		// The list changes for other reasons, too, before it has the new addresses.
		caller.SetPeers(outdated)
		called.SetPeers(outdated)
		open(t, caller, ids[1])
		open(t, called, ids[0])
	}
}

func TestAChangeOfTheListReplacesTheAddressOfAGreeting(t *testing.T) {
	t.Parallel()
	a, _ := start(t, 1, "1")
	before, _ := start(t, 2, "1")
	a.SetPeers([]Peer{{2, nowhere}})
	if err := before.ExchangeAddresses(t.Context(), address(a)); err != nil {
		t.Fatal(err)
	}
	open(t, a, 2)
	before.Close()
	after, _ := start(t, 2, "1")
	a.SetPeers([]Peer{{2, address(after)}})
	open(t, a, 2)
}
