package integration_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// trioByID starts three nodes without seeds that could help them, and returns them in the order of
// their ids. Of two nodes, the one with the lower id dials.
func trioByID(t *testing.T) (low, middle, high *machine) {
	t.Helper()
	a, b, c := trio(t, "")
	all := []*machine{a, b, c}
	ids := make(map[*machine]uint64)
	for _, m := range all {
		id, err := strconv.ParseUint(a.await(m, hasAll), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		ids[m], m.membership.Seeds = id, nil
	}
	slices.SortFunc(all, func(a, b *machine) int { return cmp.Compare(ids[a], ids[b]) })
	return all[0], all[1], all[2]
}

// changeAddress gives a node that has stopped another cluster port.
func (m *machine) changeAddress() { m.membership.Port = testenv.FreePort(m.t) }

// awaitEachOther waits until each node reaches all of them at their current addresses.
func awaitEachOther(t *testing.T, all ...*machine) {
	t.Helper()
	testenv.Eventually(t, func() error {
		for _, m := range all {
			nodes := m.nodes()
			for _, other := range all {
				if !slices.ContainsFunc(nodes, func(n api.Node) bool {
					return n.Address == other.address() && hasAll(&n)
				}) {
					return fmt.Errorf("%s misses %s: %+v", m.address(), other.address(), nodes)
				}
			}
		}
		return nil
	})
}

func TestNodesReturnWithNewAddresses(t *testing.T) {
	t.Parallel()
	low, middle, high := trioByID(t)
	low.subscribe("x")
	for _, m := range []*machine{high, middle} {
		m.stop()
		m.changeAddress()
		m.start()
		awaitEachOther(t, low, middle, high)
	}

	// One node is down while another one moves, and then returns with a new address itself.
	middle.stop()
	high.stop()
	high.changeAddress()
	high.start()
	awaitEachOther(t, low, high)
	middle.changeAddress()
	middle.start()
	awaitEachOther(t, low, middle, high)
	high.publish()
	middle.expect("x")
}

func TestNodesThatAllMoveFindEachOtherByOneSeed(t *testing.T) {
	t.Parallel()
	low, middle, high := trioByID(t)
	low.subscribe("x")
	all := []*machine{low, middle, high}
	var stopping, starting sync.WaitGroup
	for _, m := range all {
		stopping.Go(m.stop)
	}
	stopping.Wait()
	for _, m := range all {
		m.changeAddress()
	}
	for _, m := range all {
		m.membership.Seeds = []string{middle.address()}
		starting.Go(m.start) // it waits for a quorum
	}
	starting.Wait()
	awaitEachOther(t, all...)
	high.publish()
	middle.expect("x")
}
