package routing

import (
	"iter"
	"math/rand/v2"
	"slices"
)

// exactRoutes maps the hashes of filters without wildcards to destinations, in eight bytes each. A
// collision only sends a message to a destination that has no use for it. Each add has its own
// entry, so the removal of a filter leaves those that collide with it.
type exactRoutes struct {
	buckets [][]uint64 // Each is sorted. An entry is a hash with a slot in its low bits.
	factor  uint64     // random, so that clients cannot fill one bucket
	slots   []*routeSet
}

const (
	slotMask   = 1<<16 - 1
	bucketBits = 12
)

func routeHash[S string | []byte](name S) uint64 { return digest(name) &^ slotMask }

func (x *exactRoutes) bucket(hash uint64) *[]uint64 {
	return &x.buckets[hash*x.factor>>(64-bucketBits)]
}

func (x *exactRoutes) add(hash uint64, to *routeSet) {
	if x.buckets == nil {
		x.buckets, x.factor = make([][]uint64, 1<<bucketBits), rand.Uint64()|1
	}
	to.hashed++
	if to.hashed == 1 {
		if !slices.Contains(x.slots, nil) {
			x.slots = append(x.slots, nil)
		}
		to.slot = uint64(slices.Index(x.slots, nil))
		x.slots[to.slot] = to
	}
	b := x.bucket(hash)
	i, _ := slices.BinarySearch(*b, hash|to.slot)
	*b = slices.Insert(*b, i, hash|to.slot)
}

func (x *exactRoutes) remove(hash uint64, to *routeSet) {
	if to.hashed == 0 {
		return
	}
	b := x.bucket(hash)
	if i, ok := slices.BinarySearch(*b, hash|to.slot); ok {
		*b = slices.Delete(*b, i, i+1)
		to.hashed--
		if to.hashed == 0 {
			x.slots[to.slot] = nil
		}
	}
}

// clear removes the routes to a destination. It reads all entries.
func (x *exactRoutes) clear(to *routeSet) {
	if to.hashed == 0 {
		return
	}
	for i, b := range x.buckets {
		kept := b[:0]
		for _, e := range b {
			if e&slotMask != to.slot {
				kept = append(kept, e)
			}
		}
		x.buckets[i] = kept
	}
	to.hashed, x.slots[to.slot] = 0, nil
}

func (x *exactRoutes) has(hash uint64, to *routeSet) bool {
	if to.hashed == 0 {
		return false
	}
	_, found := slices.BinarySearch(*x.bucket(hash), hash|to.slot)
	return found
}

// all yields the destination and the hash of each route.
func (x *exactRoutes) all(yield func(*routeSet, uint64) bool) {
	for _, b := range x.buckets {
		for _, e := range b {
			if !yield(x.slots[e&slotMask], e&^slotMask) {
				return
			}
		}
	}
}

// match returns the destinations of a topic, some perhaps twice.
func (x *exactRoutes) match(name []byte) iter.Seq[*routeSet] {
	return func(yield func(*routeSet) bool) {
		if x.buckets == nil {
			return
		}
		hash := routeHash(name)
		b := *x.bucket(hash)
		i, _ := slices.BinarySearch(b, hash)
		for i < len(b) && b[i]&^slotMask == hash && yield(x.slots[b[i]&slotMask]) {
			i++
		}
	}
}
