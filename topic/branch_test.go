package topic

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// branchesOf returns the branches below a prefix, found n at a time, as text.
func branchesOf(names *Names[string], prefix string, n int) (all []string) {
	after := ""
	for {
		some := names.Branches(prefix, after, make([]Branch[string], 0, n))
		for _, b := range some {
			all = append(all, fmt.Sprint(b.Topic, " ", b.Named, " ", b.Below))
			if b.Named && b.Value != b.Topic {
				all = append(all, "with the value of "+b.Value)
			}
			after = b.Topic + "/"
		}
		if len(some) < n {
			return all
		}
	}
}

func TestBranchesAreTheNextLevels(t *testing.T) {
	t.Parallel()
	var names Names[string]
	for _, name := range []string{
		"a", "a/b", "a/b/c", "a/b-c", "a-b", "a-b/c", "/x", "/x/y", "a//b", "a/", "b/c/d",
	} {
		names.Set(name, name)
	}
	for _, c := range []struct {
		prefix string
		want   []string
	}{
		{"", []string{" false 2", "a true 5", "a-b true 1", "b false 1"}},
		{"a/", []string{"a/ true 1", "a/b true 1", "a/b-c true 0"}},
		{"a//", []string{"a//b true 0"}},
		{"/", []string{"/x true 1"}},
		{"b/", []string{"b/c false 1"}},
		{"a/b/c/", nil},
		{"c/", nil},
	} {
		for n := 1; n < 6; n++ {
			if got := branchesOf(&names, c.prefix, n); !slices.Equal(got, c.want) {
				t.Errorf("below %q, %d at a time: %q, want %q", c.prefix, n, got, c.want)
			}
		}
	}
}

// TestBranchesCountAllNames compares the branches of many names with those that a map counts.
func TestBranchesCountAllNames(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	var names Names[string]
	all := map[string]bool{}
	for range 5000 {
		name := fmt.Sprintf("%s/%d", randomName(r), r.IntN(300))
		names.Set(name, name)
		all[name] = true
	}
	for _, prefix := range []string{"", "/", "a/", "a/b/", "b/", "$x/"} {
		below := map[string]int{}
		named := map[string]bool{}
		for name := range all {
			rest, ok := strings.CutPrefix(name, prefix)
			if !ok {
				continue
			}
			level, _, more := strings.Cut(rest, "/")
			if more {
				below[prefix+level]++
			} else {
				named[prefix+level] = true
			}
		}
		for _, b := range names.Branches(prefix, "", make([]Branch[string], 0, 10_000)) {
			if below[b.Topic] != b.Below || named[b.Topic] != b.Named {
				t.Errorf("%q: %d below, named %v; want %d, %v", b.Topic, b.Below, b.Named,
					below[b.Topic], named[b.Topic])
			}
			delete(below, b.Topic)
			delete(named, b.Topic)
		}
		if len(below)+len(named) > 0 {
			t.Errorf("below %q these are missing: %v, %v", prefix, below, named)
		}
	}
}

func TestACursorContinuesAfterANameThatIsGone(t *testing.T) {
	t.Parallel()
	var names Names[string]
	want := []string{"a/", "a/b", "a-b", "b"}
	for _, name := range append([]string{"0"}, want...) {
		names.Set(name, name)
	}
	c := NewCursor("#")
	c.After("a")
	steps := 100
	if got, _ := names.Next(&c, make([]string, 0, 10), &steps); !slices.Equal(got, want) {
		t.Errorf("after a: %q", got)
	}
}

func TestAddLeavesAValueThatIsThere(t *testing.T) {
	t.Parallel()
	var names Names[int]
	if !names.Add("a", 1) || names.Add("a", 2) {
		t.Error("only the first Add should add")
	}
	if v, ok := names.Get("a"); v != 1 || !ok || names.Len() != 1 {
		t.Errorf("the value is %d, %v, of %d", v, ok, names.Len())
	}
}

// BenchmarkBranches opens the top of a tree of a million names, and a level in its middle.
func BenchmarkBranches(b *testing.B) {
	var names Names[struct{}]
	for i := range million {
		names.Set(exactFilter(i), struct{}{})
	}
	for _, prefix := range []string{"", "site7/"} {
		b.Run("1M-names/"+strings.ReplaceAll(prefix, "/", "|"), func(b *testing.B) {
			b.ReportAllocs()
			dst := make([]Branch[struct{}], 0, 100)
			for b.Loop() {
				if n := len(names.Branches(prefix, "", dst)); n != 100 {
					b.Fatal(n)
				}
			}
		})
	}
}
