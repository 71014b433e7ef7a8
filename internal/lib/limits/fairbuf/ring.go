package fairbuf

import (
	"cmp"
	"slices"
)

// A Ring keeps the latest values of several owners. The zero value is empty.
type Ring[T any] struct {
	byOwner map[string][]numbered[T] // the oldest first
	counts  Tally
	length  int
	added   uint64
}

// numbered is a value with its place among those of all owners.
type numbered[T any] struct {
	number uint64
	value  T
}

// Add adds a value. If the Ring then has more than capacity values, the owner with the most loses
// its oldest one.
func (r *Ring[T]) Add(owner string, value T, capacity int) {
	if r.byOwner == nil {
		r.byOwner = make(map[string][]numbered[T])
	}
	for r.length >= capacity {
		loser := r.counts.Largest()
		if r.counts.Of(owner) == r.counts.Of(loser) {
			loser = owner
		}
		r.removeOldest(loser)
	}
	r.added++
	r.byOwner[owner] = append(r.byOwner[owner], numbered[T]{r.added, value})
	r.counts.Add(owner, 1)
	r.length++
}

func (r *Ring[T]) removeOldest(owner string) {
	values := r.byOwner[owner]
	clear(values[:1])
	r.byOwner[owner] = values[1:]
	if len(values) == 1 {
		delete(r.byOwner, owner)
	}
	r.counts.Add(owner, -1)
	r.length--
}

// Values returns a copy of all values, the oldest first.
func (r *Ring[T]) Values() []T {
	all := make([]numbered[T], 0, r.length)
	for _, values := range r.byOwner {
		all = append(all, values...)
	}
	slices.SortFunc(all, func(a, b numbered[T]) int { return cmp.Compare(a.number, b.number) })
	values := make([]T, len(all))
	for i := range all {
		values[i] = all[i].value
	}
	return values
}
