package delayed

import (
	"cmp"
	"container/heap"
	"crypto/sha256"
	"maps"
	"slices"
)

// A keyHash stands for a delay-key together with its topic. The zero value means no key.
type keyHash [16]byte

func hashKey(topic, key string) keyHash {
	if key == "" {
		return keyHash{}
	}
	sum := sha256.Sum256([]byte(topic + "\x00" + key))
	return keyHash(sum[:len(keyHash{})])
}

// A position is the place of a message in the order of publication.
type position struct {
	Due     int64 // It is a date in milliseconds since 1970.
	Ordinal uint64
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.Due, other.Due), cmp.Compare(p.Ordinal, other.Ordinal))
}

// An entry is a message of the log that waits.
type entry struct {
	position
	size   int64
	key    keyHash
	tenant string
	// index is the entry's place in the heap, or -1 while it is parked.
	index int
}

// usage is an amount of delayed messages.
type usage struct {
	Messages int
	Bytes    int64
}

// usages has the usage of the whole broker, and that of each tenant that has messages.
type usages struct {
	All     usage
	Tenants map[string]usage
}

// add changes the amounts, which do not fall below zero. tenant may be empty.
func (u *usages) add(tenant string, messages int, bytes int64) {
	sum := func(to usage) usage {
		return usage{max(to.Messages+messages, 0), max(to.Bytes+bytes, 0)}
	}
	u.All = sum(u.All)
	switch own := sum(u.Tenants[tenant]); {
	case tenant == "":
	case own == usage{}:
		delete(u.Tenants, tenant)
	case u.Tenants == nil:
		u.Tenants = map[string]usage{tenant: own}
	default:
		u.Tenants[tenant] = own
	}
}

// A table has an entry for each message that waits. An entry is in the heap, unless it is parked:
// then it is due, but its tenant is suspended or cannot be read.
type table struct {
	usages
	byOrdinal map[uint64]*entry
	byKey     map[keyHash]*entry
	heap      dueHeap
	parked    map[string]map[*entry]bool // by tenant
}

func newTable() *table {
	return &table{
		byOrdinal: make(map[uint64]*entry), byKey: make(map[keyHash]*entry),
		parked: make(map[string]map[*entry]bool),
	}
}

// insert adds an entry. The table must have none with its key.
func (t *table) insert(e *entry) {
	t.byOrdinal[e.Ordinal] = e
	if e.key != (keyHash{}) {
		t.byKey[e.key] = e
	}
	heap.Push(&t.heap, e)
	t.add(e.tenant, 1, e.size)
}

// remove removes an entry that is in the table.
func (t *table) remove(e *entry) {
	delete(t.byOrdinal, e.Ordinal)
	delete(t.byKey, e.key)
	t.add(e.tenant, -1, -e.size)
	if e.index >= 0 {
		heap.Remove(&t.heap, e.index)
		return
	}
	delete(t.parked[e.tenant], e)
	if len(t.parked[e.tenant]) == 0 {
		delete(t.parked, e.tenant)
	}
}

// first returns the entry of the heap that is due first, or nil.
func (t *table) first() *entry {
	if len(t.heap) == 0 {
		return nil
	}
	return t.heap[0]
}

// park takes an entry out of the heap.
func (t *table) park(e *entry) {
	heap.Remove(&t.heap, e.index)
	if t.parked[e.tenant] == nil {
		t.parked[e.tenant] = make(map[*entry]bool)
	}
	t.parked[e.tenant][e] = true
}

// unpark puts the parked entries of a tenant back into the heap.
func (t *table) unpark(tenant string) {
	for e := range t.parked[tenant] {
		heap.Push(&t.heap, e)
	}
	delete(t.parked, tenant)
}

func (t *table) parkedTenants() []string { return slices.Collect(maps.Keys(t.parked)) }

// positions returns those of a tenant's entries, or of all if tenant is empty, in no order.
func (t *table) positions(tenant string) (all []position) {
	for _, e := range t.heap {
		if tenant == "" || e.tenant == tenant {
			all = append(all, e.position)
		}
	}
	for name, parked := range t.parked {
		if tenant == "" || name == tenant {
			for e := range parked {
				all = append(all, e.position)
			}
		}
	}
	return all
}

// dueHeap implements heap.Interface.
type dueHeap []*entry

func (h *dueHeap) Len() int           { return len(*h) }
func (h *dueHeap) Less(i, j int) bool { return (*h)[i].compare((*h)[j].position) < 0 }

func (h *dueHeap) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].index, all[j].index = i, j
}

func (h *dueHeap) Push(x any) {
	e := x.(*entry)
	e.index = len(*h)
	*h = append(*h, e)
}

func (h *dueHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	e.index = -1
	*h = slices.Delete(*h, last, last+1)
	return e
}
