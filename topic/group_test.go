package topic

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func group(keys ...int) *Group[int] {
	g := &Group[int]{name: "g", filter: "a"}
	for _, k := range keys {
		membershipOf(g).join(Subscription[int]{Key: k})
	}
	return g
}

func all(Subscription[int]) bool { return true }

// picks calls Pick n times and returns the keys; -1 means that Pick found no member.
func picks(g *Group[int], n int, ok func(Subscription[int]) bool) []int {
	var list []int
	for range n {
		s, found := g.Pick(ok)
		if !found {
			s.Key = -1
		}
		list = append(list, s.Key)
	}
	return list
}

func TestPickTakesTurns(t *testing.T) {
	t.Parallel()
	g := group(1, 2, 3)
	if got := picks(g, 7, all); !slices.Equal(got, []int{1, 2, 3, 1, 2, 3, 1}) {
		t.Errorf("picked %d", got)
	}
	odd := func(s Subscription[int]) bool { return s.Key%2 == 1 }
	if got := picks(g, 4, odd); !slices.Equal(got, []int{3, 1, 3, 1}) {
		t.Errorf("picked %d of the odd", got)
	}
	if got := picks(g, 2, all); !slices.Equal(got, []int{2, 3}) {
		t.Errorf("then picked %d", got)
	}
}

func TestPickAsksEachMemberOnce(t *testing.T) {
	t.Parallel()
	g := group(1, 2, 3, 4)
	g.Pick(all)
	for range 2 { // and it is the same member's turn afterwards
		var asked []int
		_, found := g.Pick(func(s Subscription[int]) bool {
			asked = append(asked, s.Key)
			return false
		})
		if found || !slices.Equal(asked, []int{2, 3, 4, 1}) {
			t.Errorf("asked %d", asked)
		}
	}
}

func TestPickFindsNoMemberInAnEmptyGroup(t *testing.T) {
	t.Parallel()
	g := group(1)
	if removed, empty := membershipOf(g).leave(1); !removed || !empty {
		t.Errorf("leave = %v, %v", removed, empty)
	}
	if got := picks(g, 1, all); got[0] != -1 {
		t.Errorf("picked %d", got)
	}
}

func TestNewMemberIsLastInTurn(t *testing.T) {
	t.Parallel()
	g := group(1, 2, 3)
	g.Pick(all)
	membershipOf(g).join(Subscription[int]{Key: 4})
	if got := picks(g, 5, all); !slices.Equal(got, []int{2, 3, 1, 4, 2}) {
		t.Errorf("picked %d", got)
	}
}

func TestLeavingKeepsTheOrder(t *testing.T) {
	t.Parallel()
	g := group(1, 2, 3, 4, 5)
	g.Pick(all)
	membershipOf(g).leave(2) // the member that is next
	membershipOf(g).leave(4)
	if got := picks(g, 4, all); !slices.Equal(got, []int{3, 5, 1, 3}) {
		t.Errorf("picked %d", got)
	}
}

func TestReplacedMemberKeepsItsTurn(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3, 2 * indexFrom} {
		g := group()
		for k := range n {
			membershipOf(g).join(Subscription[int]{Key: k})
		}
		if membershipOf(g).join(Subscription[int]{Key: 0, ID: 7}) || g.Len() != n {
			t.Errorf("%d members: a replaced member is new", n)
		}
		if s, _ := g.Pick(all); s.Key != 0 || s.ID != 7 {
			t.Errorf("%d members: picked %v", n, s)
		}
		if s, _ := g.Pick(all); s.Key != 1%n {
			t.Errorf("%d members: then picked %v", n, s)
		}
	}
}

func TestGroupMayChangeWhilePickAsks(t *testing.T) {
	t.Parallel()
	g := group(1, 2, 3)
	var asked []int
	s, found := g.Pick(func(s Subscription[int]) bool {
		asked = append(asked, s.Key)
		membershipOf(g).leave(s.Key)
		return s.Key == 3
	})
	if !found || s.Key != 3 || g.Len() != 0 {
		t.Errorf("picked %v of %d", s, asked)
	}
}

// TestGroupAgreesWithASlice changes a group at random and compares each turn with a
// queue in a slice.
func TestGroupAgreesWithASlice(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	g, queue := group(), []int(nil)
	for step := range 20_000 {
		k := r.IntN(100)
		at := slices.Index(queue, k)
		switch op := r.IntN(10); {
		case op < 3+step/2000%2*3:
			if added := membershipOf(g).join(Subscription[int]{Key: k}); added != (at < 0) {
				t.Fatalf("join(%d) = %v", k, added)
			} else if added {
				queue = append(queue, k)
			}
		case op < 7:
			removed, empty := membershipOf(g).leave(k)
			if removed != (at >= 0) || empty != (g.Len() == 0) {
				t.Fatalf("leave(%d) = %v, %v", k, removed, empty)
			} else if removed {
				queue = slices.Delete(queue, at, at+1)
			}
		default:
			s, found := g.Pick(func(s Subscription[int]) bool { return s.Key%3 != 0 })
			i := slices.IndexFunc(queue, func(k int) bool { return k%3 != 0 })
			if found != (i >= 0) || found && s.Key != queue[i] {
				t.Fatalf("picked %v, %v of %d", s, found, queue)
			}
			queue = slices.Concat(queue[i+1:], queue[:i+1])
		}
		if g.Len() != len(queue) {
			t.Fatalf("Len %d, want %d", g.Len(), len(queue))
		}
	}
}

func TestPickIsFairConcurrently(t *testing.T) {
	t.Parallel()
	const members, pickers, each = 10, 8, 1000
	g := group()
	for k := range members {
		membershipOf(g).join(Subscription[int]{Key: k})
	}
	var counts [members]atomic.Int32
	var wg sync.WaitGroup
	for range pickers {
		wg.Go(func() {
			for range each {
				s, _ := g.Pick(all)
				counts[s.Key].Add(1)
			}
		})
	}
	wg.Wait()
	for k := range counts {
		if n := counts[k].Load(); n != pickers*each/members {
			t.Errorf("member %d was picked %d times, want %d", k, n, pickers*each/members)
		}
	}
}

// TestPickFindsTheOnlyWillingMember calls Pick in several goroutines. Each call must find the
// one member that accepts, whatever turn the other calls have left.
func TestPickFindsTheOnlyWillingMember(t *testing.T) {
	t.Parallel()
	g := group(1, 2, 3, 4)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 1000 {
				s, found := g.Pick(func(s Subscription[int]) bool { return s.Key == 3 })
				if !found || s.Key != 3 {
					t.Errorf("picked %v, %v", s, found)
					return
				}
			}
		})
	}
	wg.Wait()
}

func TestGroupIsFoundByItsSharedSubscription(t *testing.T) {
	t.Parallel()
	ix := NewIndex[string]()
	for _, filter := range []string{"a/b", "a/+/#"} {
		shared := "$share/g/" + filter
		if ix.Group(shared) != nil {
			t.Errorf("%s is there without a member", shared)
		}
		ix.Subscribe(filter, Subscription[string]{Key: "other"})
		ix.Subscribe("$share/h/"+filter, Subscription[string]{Key: "other"})
		ix.Subscribe(shared, Subscription[string]{Key: "c"})
		g := ix.Group(shared)
		if g == nil || g.Shared() != shared || g.Len() != 1 {
			t.Fatalf("%s: %+v", shared, g)
		}
		ix.Unsubscribe(shared, "c")
		if ix.Group(shared) != nil || ix.Group(filter) != nil {
			t.Errorf("%s is there after its last member", shared)
		}
	}
}

func TestPickPresentLooksAtAnAbsentMemberOnlyOnce(t *testing.T) {
	t.Parallel()
	g, absent, looks := group(1, 2, 3, 4), map[int]bool{2: true, 4: true}, 0
	isPresent := func(s Subscription[int]) bool {
		looks++
		return !absent[s.Key]
	}
	expect := func(want ...int) {
		t.Helper()
		var asked []int
		g.PickPresent(isPresent, func(s Subscription[int]) bool {
			asked = append(asked, s.Key)
			return false
		})
		if !slices.Equal(asked, want) {
			t.Errorf("asked %d, want %d", asked, want)
		}
	}
	expect(1, 3)
	if s, _ := g.PickPresent(isPresent, all); s.Key != 1 || looks != 5 {
		t.Errorf("picked %d after %d looks", s.Key, looks)
	}
	clear(absent)
	g.Return(2)
	g.Return(3)
	expect(3, 1, 2)
	membershipOf(g).join(Subscription[int]{Key: 4})
	membershipOf(g).join(Subscription[int]{Key: 3})
	membershipOf(g).leave(1)
	expect(3, 2, 4)
}
