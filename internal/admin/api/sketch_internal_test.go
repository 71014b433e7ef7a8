package api

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/cluster/fanout"
)

// filterParts returns what three machines know of n filters, each of which two of them have.
func filterParts(n int) []fanout.Answer[*filterPart] {
	all := make([]fanout.Answer[*filterPart], 3)
	for i := range all {
		all[i].Value = &filterPart{}
		for f := range n {
			if f%3 != i {
				all[i].Value.Some.add(fmt.Sprintf("site/%d/+", f))
			}
		}
		all[i].Value.Some.finish()
	}
	return all
}

func TestFiltersThatSeveralMachinesHaveCountOnce(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 5000} {
		if got := distinct(filterParts(n)); got != n {
			t.Errorf("%d filters count as %d", n, got)
		}
	}
	const many = 200_000
	if got := distinct(filterParts(many)); got < many*94/100 || got > many*106/100 {
		t.Errorf("%d filters count as %d", many, got)
	}
}
