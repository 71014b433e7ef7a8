package lru

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestCacheKeepsWhatAListOfUsesWould(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var cache Cache[int, int]
	var uses []int // The most recently used key is the last one.
	values := make(map[int]int)
	for step := range 5000 {
		key := random.IntN(12)
		wasCached := slices.Contains(uses, key)
		uses = slices.DeleteFunc(uses, func(other int) bool { return other == key })
		switch random.IntN(4) {
		case 0:
			cache.Delete(key)
		case 1:
			value, ok := cache.Get(key)
			if ok != wasCached || ok && value != values[key] {
				t.Fatalf("step %d: got %d, %t; want %d, %t",
					step, value, ok, values[key], wasCached)
			}
			if ok {
				uses = append(uses, key)
			}
		default:
			limit := random.IntN(10)
			cache.Put(key, step, limit)
			values[key] = step
			uses = append(uses, key)
			uses = uses[max(len(uses)-limit, 0):]
		}
		if cache.Len() != len(uses) {
			t.Fatalf("step %d: got %d entries, want %d", step, cache.Len(), len(uses))
		}
	}
}
