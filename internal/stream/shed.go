package stream

import (
	"cmp"
	"container/heap"
	"container/list"
)

// When a history is too large, the topic that takes the most room loses its oldest message. So one
// camera cannot erase the readings of all sensors.

// size estimates the messages and bytes that the index has.
func (h *history) size(overhead int64) (messages, bytes int64) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for element := h.byAge.Front(); element != nil; element = element.Next() {
		t := element.Value.(*topicIndex)
		messages, bytes = messages+int64(len(t.ordinals)), bytes+t.weight(overhead)
	}
	return messages, bytes
}

// shed evicts at least so many messages and about so many bytes, and returns how many messages.
func (h *history) shed(messages, bytes, overhead int64) (evicted int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	largest := &byWeight{weight: func(t *topicIndex) int64 { return t.weight(overhead) }}
	if bytes <= 0 {
		largest.weight = func(t *topicIndex) int64 { return int64(len(t.ordinals)) }
	}
	for element := h.byAge.Front(); element != nil; element = element.Next() {
		largest.all = append(largest.all, element)
	}
	heap.Init(largest)
	for ; (evicted < messages || bytes > 0) && largest.Len() > 0; evicted++ {
		t := largest.at(0)
		oldest := t.ordinals[0]
		bytes -= int64(t.meanSize) + overhead
		h.evicted = append(h.evicted, oldest)
		if len(t.ordinals) == 1 {
			h.removeTopic(heap.Pop(largest).(*list.Element))
			h.noteRemoval(oldest)
			continue
		}
		h.noteEviction(t)
		t.ordinals = t.ordinals[1:]
		heap.Fix(largest, 0)
	}
	return evicted
}

// byWeight is a heap of topics with the heaviest one first. Among equal ones, that with the oldest
// message comes first.
type byWeight struct {
	all    []*list.Element
	weight func(*topicIndex) int64
}

func (w *byWeight) at(i int) *topicIndex { return w.all[i].Value.(*topicIndex) }
func (w *byWeight) Len() int             { return len(w.all) }
func (w *byWeight) Swap(i, j int)        { w.all[i], w.all[j] = w.all[j], w.all[i] }
func (w *byWeight) Push(x any)           { w.all = append(w.all, x.(*list.Element)) }

func (w *byWeight) Less(i, j int) bool {
	a, b := w.at(i), w.at(j)
	return cmp.Or(cmp.Compare(w.weight(b), w.weight(a)),
		cmp.Compare(a.ordinals[0], b.ordinals[0])) < 0
}

func (w *byWeight) Pop() any {
	last := w.all[len(w.all)-1]
	w.all = w.all[:len(w.all)-1]
	return last
}
