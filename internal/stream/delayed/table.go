package delayed

import (
	"cmp"
	"container/heap"
	"crypto/sha256"
	"maps"
	"slices"
	"time"
	"unique"

	"github.com/uniomq/unio/internal/lib/clock"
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
	from   unique.Handle[publisher]
	// heap has the entry at this index.
	heap  *dueHeap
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

// A table has an entry for each message that waits. An entry is in the heap until it is due, and
// then in the line of its tenant. So the messages of one tenant can wait without holding up others.
type table struct {
	usages
	byOrdinal map[uint64]*entry
	byKey     map[keyHash]*entry
	heap      dueHeap
	lines     map[string]*line // The keys are tenants, and no line is empty.
}

// A line has the entries of one tenant that are due.
type line struct {
	dueHeap
	// pausedUntil is set while the tenant is suspended, or its subscribers have no room.
	pausedUntil time.Time
}

func newTable() *table {
	return &table{
		byOrdinal: make(map[uint64]*entry), byKey: make(map[keyHash]*entry),
		lines: make(map[string]*line),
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
	heap.Remove(e.heap, e.index)
	if l := t.lines[e.tenant]; l != nil && l.Len() == 0 {
		delete(t.lines, e.tenant)
	}
}

// lineUp moves the entries that are due at a date into their lines, at most limit of them.
func (t *table) lineUp(now int64, limit int) {
	for ; limit > 0 && len(t.heap) > 0 && t.heap[0].Due <= now; limit-- {
		e := heap.Pop(&t.heap).(*entry)
		if t.lines[e.tenant] == nil {
			t.lines[e.tenant] = new(line)
		}
		heap.Push(&t.lines[e.tenant].dueHeap, e)
	}
}

// unpaused returns the tenants whose lines may go on, sorted.
func (t *table) unpaused(now time.Time) []string {
	isPaused := func(tenant string) bool { return t.lines[tenant].pausedUntil.After(now) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.lines)), isPaused)
}

// untilNext returns how long it is until there is something to publish, at most limit.
func (t *table) untilNext(limit time.Duration) time.Duration {
	if len(t.heap) > 0 {
		limit = min(limit, time.UnixMilli(t.heap[0].Due).Sub(clock.Now()))
	}
	for _, l := range t.lines {
		limit = min(limit, max(time.Until(l.pausedUntil), 0))
	}
	return limit
}

// firstDue returns the earliest due time of the lines that are not paused, and of the heap.
func (t *table) firstDue(now time.Time) (due int64, ok bool) {
	var all []int64
	if len(t.heap) > 0 {
		all = append(all, t.heap[0].Due)
	}
	for _, tenant := range t.unpaused(now) {
		all = append(all, t.lines[tenant].dueHeap[0].Due)
	}
	if len(all) == 0 {
		return 0, false
	}
	return slices.Min(all), true
}

// positions returns those of a tenant's entries, or of all if tenant is empty, in no order.
func (t *table) positions(tenant string) (all []position) {
	for _, e := range t.byOrdinal {
		if tenant == "" || e.tenant == tenant {
			all = append(all, e.position)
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
	e.heap, e.index = h, len(*h)
	*h = append(*h, e)
}

func (h *dueHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return e
}
