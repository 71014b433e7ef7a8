package routing

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortedNumbersAgreeWithASlice(t *testing.T) {
	const steps, distinct = 8000, 300
	var s sortedNumbers
	var model []uint64
	r := rand.New(rand.NewPCG(3, 4))
	for step := range steps {
		n := r.Uint64N(distinct)
		if step%2 == 0 {
			n = distinct / 2 // The copies of this number fill several chunks.
		}
		i, has := slices.BinarySearch(model, n)
		if s.has(n) != has {
			t.Fatalf("step %d: it has %d: %v", step, n, !has)
		}
		if step < steps/4 || r.IntN(8) == 0 {
			s.add(n)
			model = slices.Insert(model, i, n)
		} else if s.remove(n) != has {
			t.Fatalf("step %d: it has removed %d: %v", step, n, !has)
		} else if has {
			model = slices.Delete(model, i, i+1)
		}
		if step%50 != 0 {
			continue
		}
		var got []uint64
		s.each(n, n+9, func(n uint64) { got = append(got, n) })
		end, _ := slices.BinarySearch(model, n+10)
		if !slices.Equal(got, model[i:end]) || !slices.Equal(s.list(), model) {
			t.Fatalf("step %d: it has %v, want %v", step, s.list(), model)
		}
	}
}
