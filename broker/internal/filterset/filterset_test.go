package filterset

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// checkFilters compares the results of all methods of a set with the filters that must be in it.
func checkFilters(t *testing.T, f *Set, want map[string]bool) {
	t.Helper()
	shared := 0
	for filter := range want {
		if !f.Has(filter) {
			t.Fatalf("%s is not in", filter)
		}
		if !f.Any(func(s string) bool { return s == filter }) {
			t.Fatalf("any does not look at %s", filter)
		}
		if strings.HasPrefix(filter, "$share/") {
			shared++
		}
	}
	if n, s := f.Count(); n != len(want) || s != shared {
		t.Fatalf("%d filters, %d shared; want %d and %d", n, s, len(want), shared)
	}
	got := slices.Sorted(slices.Values(f.All()))
	if !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
		t.Fatalf("%q, want %q", got, slices.Sorted(maps.Keys(want)))
	}
	if f.Has("never") || f.Any(func(s string) bool { return !want[s] }) {
		t.Fatal("a filter is in that was not put in")
	}
}

// A set becomes a map when it grows. The results must be the same before and after.
func TestFilterSetReportsItsFilters(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 5 {
		var f Set
		want := map[string]bool{}
		checkFilters(t, &f, want)
		for range 200 {
			filter := fmt.Sprintf("a/%d", random.IntN(3*fewFilters))
			if random.IntN(3) == 0 {
				filter = "$share/g/" + filter
			}
			switch {
			case !want[filter]:
				f.Add(filter)
				want[filter] = true
			default:
				f.Remove(filter)
				delete(want, filter)
			}
			checkFilters(t, &f, want)
		}
		got := slices.Sorted(slices.Values(f.Clear()))
		if !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
			t.Fatalf("clear: %q, want %q", got, slices.Sorted(maps.Keys(want)))
		}
		checkFilters(t, &f, nil)
	}
}

func TestFilterSetBecomesAMapOnlyWhenItMust(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, fewFilters, fewFilters + 1, maxListed, maxListed + 2} {
		var f Set
		for i := range n {
			f.Add(fmt.Sprintf("$share/g/%d", i))
		}
		if mapped := f.mapped != nil; mapped != (n > maxListed) {
			t.Errorf("%d filters: in a map is %v", n, mapped)
		}
		f.Remove("$share/g/0")
		if mapped := f.mapped != nil; mapped != (n > fewFilters) {
			t.Errorf("%d filters, after a search: in a map is %v", n, mapped)
		}
		if all, shared := f.Count(); all != n-1 || shared != n-1 || f.Has("$share/g/0") {
			t.Errorf("%d filters and %d shared ones are left of %d", all, shared, n)
		}
	}
}

// A client may subscribe again while an operator removes its subscription.
func TestFilterSetCountsAFilterThatIsAddedBeforeItsRemoval(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, fewFilters, fewFilters + 1, 3 * fewFilters} {
		var f Set
		for i := range n {
			f.Add(fmt.Sprintf("$share/g/%d", i))
		}
		f.Add("$share/g/0")
		f.Remove("$share/g/0")
		want := map[string]bool{}
		for _, filter := range f.All() {
			want[filter] = true
		}
		checkFilters(t, &f, want)
	}
}
