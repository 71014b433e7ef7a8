// Package fairbuf shares something of a fixed size between owners, such as tenants, so that the
// owner who fills it loses. It has two rules:
//
//   - Where old entries make room for new ones, the owner with the most gives one up. [Ring] and
//     [First] do that, and a [Tally] finds that owner for other structures.
//   - Where entries cannot be taken back, an owner may hold only as much as stays free: [Admits].
//
// Neither rule needs to know the owners in advance. The types have no locks.
package fairbuf

// Admits reports whether an owner may hold own, if all owners together then hold used of capacity.
// One owner gets half of it at most, and each further one half of the rest.
func Admits(own, used, capacity int) bool { return own <= capacity-used }

// Share returns memoryLimit/divisor, but no more than most. Without a limit it returns most.
func Share(memoryLimit int64, divisor, most int) int {
	if memoryLimit <= 0 {
		return most
	}
	return int(min(memoryLimit/int64(divisor), int64(most)))
}

// First returns at most limit of the items, in their order. It leaves out the last items of the
// owners who have the most.
func First[T any](items []T, limit int, ownerOf func(*T) string) []T {
	if len(items) <= limit {
		return items
	}
	// The rank of an item is the number of earlier items of its owner.
	ranks, itemsOfRank := make([]int, len(items)), make([]int, len(items))
	counts := make(map[string]int)
	for i := range items {
		owner := ownerOf(&items[i])
		ranks[i] = counts[owner]
		counts[owner]++
		itemsOfRank[ranks[i]]++
	}
	// All items below the rank cutoff are kept, and spare items of that rank.
	cutoff, spare := 0, limit
	for itemsOfRank[cutoff] <= spare {
		spare -= itemsOfRank[cutoff]
		cutoff++
	}
	kept := make([]T, 0, limit)
	for i, rank := range ranks {
		switch {
		case rank < cutoff:
			kept = append(kept, items[i])
		case rank == cutoff && spare > 0:
			kept = append(kept, items[i])
			spare--
		}
	}
	return kept
}
