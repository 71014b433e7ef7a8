package filters_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/lib/filters"
	"github.com/uniomq/unio/topic"
)

// paths returns all texts of up to three of the levels.
func paths(levels ...string) (all []string) {
	for _, a := range levels {
		all = append(all, a)
		for _, b := range levels {
			all = append(all, a+"/"+b)
			for _, c := range levels {
				all = append(all, strings.Join([]string{a, b, c}, "/"))
			}
		}
	}
	return all
}

func TestAnIntersectionMatchesWhatBothFiltersMatch(t *testing.T) {
	t.Parallel()
	var valid []string
	for _, filter := range paths("a", "$b", "+", "#") {
		if topic.ValidFilter(filter) == nil {
			valid = append(valid, filter)
		}
	}
	names := paths("a", "$b", "c")
	for _, a := range valid {
		for _, b := range valid {
			both, ok := filters.Intersection(a, b)
			for _, name := range names {
				want := topic.Match(a, name) && topic.Match(b, name)
				if got := ok && topic.Match(both, name); got != want {
					t.Fatalf("%q and %q give %q, which matches %q: %v", a, b, both, name, got)
				}
			}
		}
	}
}
