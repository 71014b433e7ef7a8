package topic

import (
	"slices"
	"sync"
)

// Names stores one value for each topic name, such as a retained message. It finds the
// names that a filter matches. The zero Names is empty and ready for use.
//
// The names are in one ordered list, which is cut into blocks. Each name needs memory for a
// string, a value and a little spare room, however many levels it has. Match can stop at any
// name and continue from there later.
type Names[V any] struct {
	mu     sync.RWMutex
	blocks []block[V] // guarded by mu; in order, none empty
	n      int        // guarded by mu
}

// A block has consecutive names, at most maxBlock.
type block[V any] struct {
	first string // items[0].name, a copy that saves the search a cache miss
	items []item[V]
	// next is the position after the name that was inserted last, or 0. Names often come in order
	// below each parent, such as those of numbered devices, so the next one may belong there. It is
	// only a guess: deletions do not update it.
	next int
}

type item[V any] struct {
	name  string
	value V
}

const maxBlock = 128

// A place is the position of a name, or the position at which a new name must be inserted.
type place struct{ block, item int }

// Len returns the number of names.
func (t *Names[V]) Len() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.n
}

// Get returns the value of name.
func (t *Names[V]) Get(name string) (v V, ok bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	at, ok := search(t, name)
	if ok {
		v = t.blocks[at.block].items[at.item].value
	}
	return v, ok
}

// Set sets the value of name and returns the old value, if there was one. It keeps name without a
// copy.
func (t *Names[V]) Set(name string, v V) (old V, replaced bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, found := search(t, name)
	if found {
		it := &t.blocks[at.block].items[at.item]
		old, it.value = it.value, v
		return old, true
	}
	t.insert(at, item[V]{name, v})
	t.n++
	return old, false
}

// Add sets the value of name if the name has none, and reports whether it did. It keeps name
// without a copy.
func (t *Names[V]) Add(name string, v V) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, found := search(t, name)
	if !found {
		t.insert(at, item[V]{name, v})
		t.n++
	}
	return !found
}

// Delete removes name and returns the value that it had.
func (t *Names[V]) Delete(name string) (old V, ok bool) {
	return t.DeleteFunc(name, func(V) bool { return true })
}

// DeleteFunc removes name if del returns true for its value. It returns the value, and whether it
// removed the name. It holds the lock while del runs, so del must not use t.
func (t *Names[V]) DeleteFunc(name string, del func(V) bool) (old V, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, ok := search(t, name)
	if !ok {
		return old, false
	}
	old = t.blocks[at.block].items[at.item].value
	if !del(old) {
		return old, false
	}
	t.remove(at)
	t.n--
	return old, true
}

// search returns the place of the first name that is not less than key, and whether that
// name is key. If key would be the last name of its block, the place is one after the end.
func search[V any, B string | []byte](t *Names[V], key B) (place, bool) {
	lo, hi := 0, len(t.blocks) // blocks[:lo] begin at or before key, blocks[hi:] after it
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if compare(t.blocks[mid].first, key) <= 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo == 0 {
		return place{}, false
	}
	i, found := searchBlock(&t.blocks[lo-1], key)
	return place{lo - 1, i}, found
}

// searchBlock is search within one block. It first looks at the names on both sides of b.next.
func searchBlock[V any, B string | []byte](b *block[V], key B) (int, bool) {
	lo, hi := 0, len(b.items) // items[:lo] are before key, items[hi:] after it
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if lo <= b.next && b.next <= hi {
			mid = max(b.next-1, lo)
		}
		switch order := compare(b.items[mid].name, key); {
		case order < 0:
			lo = mid + 1
		case order > 0:
			hi = mid
		default:
			return mid, true
		}
	}
	return lo, false
}

// searchItems returns the position of the first name that is not less than key.
func searchItems[V any, B string | []byte](items []item[V], key B) int {
	lo, hi := 0, len(items)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if compare(items[mid].name, key) < 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// insert inserts an item at a place that search has returned.
func (t *Names[V]) insert(at place, it item[V]) {
	if len(t.blocks) == 0 {
		t.blocks = make([]block[V], 1)
	}
	b := &t.blocks[at.block]
	if len(b.items) < maxBlock {
		b.insert(at.item, it)
		return
	}
	// If names come in order, the block is split where they are inserted, so that it stays as full
	// as possible. Otherwise both blocks get half of the names.
	cut := maxBlock / 2
	if at.item == maxBlock || at.item == b.next {
		cut = max(cut, at.item)
	}
	right := block[V]{items: slices.Clone(b.items[cut:])}
	clear(b.items[cut:])
	b.items, b.next = b.items[:cut], 0
	if at.item > cut || at.item == maxBlock {
		right.insert(at.item-cut, it)
	} else {
		b.insert(at.item, it)
		right.first = right.items[0].name
	}
	t.blocks = slices.Insert(t.blocks, at.block+1, right)
}

func (b *block[V]) insert(at int, it item[V]) {
	b.items = slices.Insert(b.items, at, it)
	b.first, b.next = b.items[0].name, at+1
}

// remove removes the item at a place. It also merges neighbouring blocks that have become
// small, so that the number of blocks follows the number of names.
func (t *Names[V]) remove(at place) {
	b := &t.blocks[at.block]
	b.items = slices.Delete(b.items, at.item, at.item+1)
	if len(b.items) == 0 {
		t.dropBlock(at.block)
		return
	}
	b.first = b.items[0].name
	if !t.merge(at.block-1) && !t.merge(at.block) && len(b.items) <= cap(b.items)/4 {
		b.items = slices.Clone(b.items)
	}
}

// merge joins block i and the next block if both exist and together fill at most half a block.
func (t *Names[V]) merge(i int) bool {
	if i < 0 || i+1 >= len(t.blocks) ||
		len(t.blocks[i].items)+len(t.blocks[i+1].items) > maxBlock/2 {
		return false
	}
	t.blocks[i].items = append(t.blocks[i].items, t.blocks[i+1].items...)
	t.dropBlock(i + 1)
	return true
}

func (t *Names[V]) dropBlock(i int) {
	t.blocks = slices.Delete(t.blocks, i, i+1)
	switch n := len(t.blocks); {
	case n == 0:
		t.blocks = nil
	case n < cap(t.blocks)/4:
		t.blocks = slices.Clone(t.blocks)
	}
}
