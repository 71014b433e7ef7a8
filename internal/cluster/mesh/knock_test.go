package mesh

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTwoNodesLinkIfOnlyOneKnowsTheOther(t *testing.T) {
	t.Parallel()
	for _, ids := range [][2]uint64{{1, 2}, {2, 1}} {
		ignorant, there := start(t, ids[0], "one")
		joined, here := start(t, ids[1], "one")
		joined.SetPeers([]Peer{{ids[0], ignorant.opts.Listener.Addr().String()}})
		testenv.Receive(t, here.up)
		testenv.Receive(t, there.up)
	}
}
