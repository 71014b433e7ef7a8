package stream

import (
	"container/list"
	"slices"
	"strings"
	"sync"

	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// history is the index of a partition with keep: the ordinals of the last messages of each topic.
// It is only in memory, and is built by one pass over the log. A change needs partition.turn.
type history struct {
	keep      int
	maxTopics int

	mu        sync.RWMutex
	topics    map[string]*list.Element
	byAge     list.List // It has each *topicIndex, the one that was quiet longest first.
	nameBytes int       // This is the length of all topic names.
	indexed   uint64    // Messages up to this ordinal were added.

	// inherited is the newest ordinal at the opening. evictedBefore has the topics that had lost
	// messages by then.
	inherited     uint64
	evictedBefore coverage.Topics
	// losses has what the record of the partition must have before the evicted messages go. Only
	// partition.maintain uses it.
	losses struct {
		evicted   coverage.Topics
		upTo      uint64 // Whole topics have gone up to this ordinal.
		areStored bool
	}
	// lostUpTo is the newest ordinal that has left the index for another limit than keep.
	lostUpTo uint64

	// evicted has the ordinals that have left the index, but not the log yet, oldest eviction
	// first. Only partition.maintain uses it.
	evicted []uint64
}

type topicIndex struct {
	name        string
	ordinals    []uint64 // They ascend, and there is at least one.
	evictedUpTo uint64   // This is the newest ordinal that keep or the size has evicted.
	meanSize    float32  // This is about the size of each of its messages.
}

// weight estimates the bytes of the topic. The store needs overhead for each message.
func (t *topicIndex) weight(overhead int64) int64 {
	return int64(len(t.ordinals)) * (int64(t.meanSize) + overhead)
}

// topicBytes is the average length that topic names may have. A history with longer ones keeps
// fewer topics, so that its memory stays bounded.
const topicBytes = 256

func newHistory(keep, maxTopics int) *history {
	return &history{keep: keep, maxTopics: maxTopics, topics: make(map[string]*list.Element)}
}

// inherit begins with a log that has the ordinals after floor up to newest, and a record.
func (h *history) inherit(newest, floor uint64, r *coverage.Record) {
	h.inherited, h.lostUpTo, h.evictedBefore = newest, max(floor, r.LostUpTo), r.Evicted
	h.losses.evicted, h.losses.upTo, h.losses.areStored = slices.Clone(r.Evicted), r.LostUpTo, true
}

// noteEviction notes that a topic loses its oldest message. The caller holds mu.
func (h *history) noteEviction(t *topicIndex) {
	if t.evictedUpTo == 0 && h.losses.evicted.Add(t.name) {
		h.losses.areStored = false
	}
	t.evictedUpTo = t.ordinals[0]
}

// noteRemoval notes that a topic has lost all its messages, up to an ordinal. The caller holds mu.
func (h *history) noteRemoval(upTo uint64) {
	h.lostUpTo = max(h.lostUpTo, upTo)
	h.losses.upTo, h.losses.areStored = max(h.losses.upTo, upTo), false
}

// storeLosses is an edit of the partition's record.
func (h *history) storeLosses(r *coverage.Record) bool {
	r.Evicted, r.LostUpTo = slices.Clone(h.losses.evicted), h.losses.upTo
	h.losses.areStored = true
	return true
}

// hadLostBefore reports whether a topic may have lost messages before the opening. An earlier
// release has not recorded that, so a topic that is full counts, too. The caller holds mu.
func (h *history) hadLostBefore(t *topicIndex) bool {
	return t.ordinals[0] <= h.inherited &&
		(len(t.ordinals) == h.keep || h.evictedBefore.Has(t.name))
}

func (h *history) indexedUpTo() uint64 {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.indexed
}

func (h *history) topicCount() int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.topics)
}

// add adds the next messages of the log, which has no others up to an ordinal. It returns how many
// messages it has evicted with their topics, because there are too many.
func (h *history) add(all []store.Delivery, upTo uint64) (lost int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range all {
		t := h.touch(all[i].Message.Topic)
		if len(t.ordinals) == h.keep {
			h.noteEviction(t)
			h.evicted, t.ordinals = append(h.evicted, t.ordinals[0]), t.ordinals[1:]
		}
		if n := len(t.ordinals); n == cap(t.ordinals) { // append would double the memory.
			t.ordinals = append(make([]uint64, 0, n+n/4+1), t.ordinals...)
		}
		t.ordinals = append(t.ordinals, all[i].Ordinal)
		t.meanSize += (float32(all[i].Message.Size()) - t.meanSize) / float32(len(t.ordinals))
		for h.hasTooManyTopics() {
			gone := h.removeTopic(h.byAge.Front()).ordinals
			h.evicted = append(h.evicted, gone...)
			h.noteRemoval(gone[len(gone)-1])
			lost += int64(len(gone))
		}
	}
	h.indexed = upTo
	return lost
}

func (h *history) hasTooManyTopics() bool {
	return len(h.topics) > h.maxTopics || len(h.topics) > 1 && h.nameBytes > h.maxTopics*topicBytes
}

// mayHaveLost reports whether a message after an ordinal that matches a filter may have been
// trimmed.
func (h *history) mayHaveLost(filter string, after uint64) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	hasLost := func(t *topicIndex) bool {
		return t.evictedUpTo > after || after < t.ordinals[0] && h.hadLostBefore(t)
	}
	if filter == "" || h.lostUpTo > after || h.indexed < h.inherited {
		return true
	}
	if !strings.ContainsAny(filter, "+#") {
		element := h.topics[filter]
		return element != nil && hasLost(element.Value.(*topicIndex))
	}
	// The topics with messages after the ordinal are the most recent ones.
	for element := h.byAge.Back(); element != nil; element = element.Prev() {
		t := element.Value.(*topicIndex)
		if t.ordinals[len(t.ordinals)-1] <= after {
			break
		}
		if hasLost(t) && topic.Match(filter, t.name) {
			return true
		}
	}
	return false
}

// completeAfter returns an ordinal after which the history has all messages of a filter. It is 0 if
// it has lost none.
func (h *history) completeAfter(filter string) uint64 {
	h.mu.RLock()
	defer h.mu.RUnlock()
	after := h.lostUpTo
	for element := h.byAge.Front(); element != nil; element = element.Next() {
		t := element.Value.(*topicIndex)
		oldest := t.ordinals[0]
		hasLost := t.evictedUpTo > 0 || h.hadLostBefore(t)
		if hasLost && oldest-1 > after && (filter == "" || topic.Match(filter, t.name)) {
			after = oldest - 1
		}
	}
	return after
}

// ordinalsOf returns a copy of the ordinals of a topic, up to one.
func (h *history) ordinalsOf(name string, upTo uint64) []uint64 {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if element := h.topics[name]; element != nil {
		return slices.Clone(element.Value.(*topicIndex).last(h.keep, upTo))
	}
	return nil
}

// touch returns the index of a topic, and makes it the most recent one. The caller holds mu.
func (h *history) touch(name string) *topicIndex {
	element := h.topics[name]
	if element == nil {
		name = strings.Clone(name) // It shares its memory with other texts of the message.
		element = h.byAge.PushBack(&topicIndex{name: name})
		h.topics[name] = element
		h.nameBytes += len(name)
	}
	h.byAge.MoveToBack(element)
	return element.Value.(*topicIndex)
}

// removeTopic removes a topic from the index. The caller holds mu.
func (h *history) removeTopic(element *list.Element) *topicIndex {
	t := h.byAge.Remove(element).(*topicIndex)
	delete(h.topics, t.name)
	h.nameBytes -= len(t.name)
	return t
}

// forget removes the oldest messages of the log from the index.
func (h *history) forget(all []store.Delivery) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range all {
		if h.removeOldest(&all[i]) {
			h.lostUpTo = max(h.lostUpTo, all[i].Ordinal)
		}
	}
}

// removeOldest removes a message if it is the oldest one of its topic in the index, and reports
// that. The caller holds mu.
func (h *history) removeOldest(d *store.Delivery) bool {
	element := h.topics[d.Message.Topic]
	if element == nil {
		return false
	}
	t := element.Value.(*topicIndex)
	if t.ordinals[0] != d.Ordinal {
		return false
	}
	t.ordinals = t.ordinals[1:]
	if len(t.ordinals) == 0 {
		h.removeTopic(element)
	}
	return true
}

// last returns the last n ordinals of the topic among those up to an ordinal.
func (t *topicIndex) last(n int, upTo uint64) []uint64 {
	end, _ := slices.BinarySearch(t.ordinals, upTo+1)
	return t.ordinals[max(end-n, 0):end]
}

// isAmongLast reports whether a message is one of the last n of its topic, up to an ordinal.
func (h *history) isAmongLast(d *store.Delivery, n int, upTo uint64) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	element := h.topics[d.Message.Topic]
	if element == nil {
		return false
	}
	_, found := slices.BinarySearch(element.Value.(*topicIndex).last(n, upTo), d.Ordinal)
	return found
}

// lookupTopics is the number of topics up to which a filter with wildcards is compared with all of
// them for each page. Beyond it, one pass over the log is cheaper.
const lookupTopics = 10_000

// lookUp returns the first limit ordinals of a span that are among the last n of their topic, for
// the topics of a filter. ok is false if the caller should scan the log instead.
func (h *history) lookUp(filter string, n int, span store.Span, limit int) (all []uint64, ok bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	bound := span.To // Higher ordinals cannot be among the first limit.
	collect := func(t *topicIndex) {
		last := t.last(n, span.To)
		first, _ := slices.BinarySearch(last, span.After+1)
		end, _ := slices.BinarySearch(last, bound+1)
		all = append(all, last[first:max(first, min(end, first+limit))]...)
		if len(all) >= 2*limit {
			slices.Sort(all)
			all = all[:limit]
			bound = all[limit-1]
		}
	}
	switch {
	case filter != "" && !strings.ContainsAny(filter, "+#"):
		if element := h.topics[filter]; element != nil {
			collect(element.Value.(*topicIndex))
		}
	case len(h.topics) > lookupTopics:
		return nil, false
	default:
		for element := h.byAge.Front(); element != nil; element = element.Next() {
			if t := element.Value.(*topicIndex); filter == "" || topic.Match(filter, t.name) {
				collect(t)
			}
		}
	}
	slices.Sort(all)
	return all[:min(len(all), limit)], true
}
