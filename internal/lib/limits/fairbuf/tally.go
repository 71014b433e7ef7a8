package fairbuf

import "container/heap"

// A Tally counts what each owner holds, and knows who holds the most. It needs no memory for an
// owner who holds nothing. The zero value is empty.
type Tally struct {
	byOwner map[string]*holding
	largest holdings
}

// holding is what one owner holds.
type holding struct {
	owner  string
	amount int
	index  int // in Tally.largest
}

// Add changes what an owner holds. The amount may be negative.
func (t *Tally) Add(owner string, amount int) {
	h := t.byOwner[owner]
	if h == nil {
		if t.byOwner == nil {
			t.byOwner = make(map[string]*holding)
		}
		h = &holding{owner: owner}
		t.byOwner[owner] = h
		heap.Push(&t.largest, h)
	}
	h.amount += amount
	if h.amount > 0 {
		heap.Fix(&t.largest, h.index)
		return
	}
	heap.Remove(&t.largest, h.index)
	delete(t.byOwner, owner)
}

// Of returns what an owner holds.
func (t *Tally) Of(owner string) int {
	if h := t.byOwner[owner]; h != nil {
		return h.amount
	}
	return 0
}

// Largest returns an owner who holds the most. The Tally must not be empty.
func (t *Tally) Largest() string { return t.largest[0].owner }

// holdings is a heap.Interface with the largest holding first.
type holdings []*holding

func (h *holdings) Len() int           { return len(*h) }
func (h *holdings) Less(i, j int) bool { return (*h)[i].amount > (*h)[j].amount }

func (h *holdings) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].index, all[j].index = i, j
}

func (h *holdings) Push(x any) {
	added := x.(*holding)
	added.index = len(*h)
	*h = append(*h, added)
}

func (h *holdings) Pop() any {
	all, last := *h, len(*h)-1
	removed := all[last]
	all[last] = nil
	*h = all[:last]
	return removed
}
