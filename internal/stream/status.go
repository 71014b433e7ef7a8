package stream

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/store"
)

// Count says how often something has happened on this node since its start.
type Count struct {
	N           int64
	First, Last time.Time
}

// event counts one kind of loss.
type event struct {
	mu    sync.Mutex
	count Count
}

// cuts counts the messages that a limit has removed before max_age or keep would have.
type cuts struct {
	bySize   event // This is max_bytes, or the most messages of a history.
	byTopics event
	byDisk   event
}

func (e *event) add(n int64) {
	if n == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.count.Last = clock.Now().UTC()
	if e.count.N == 0 {
		e.count.First = e.count.Last
	}
	e.count.N += n
}

func (e *event) read() Count {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.count
}

// Status is what one node knows of a stream.
type Status struct {
	Key        string
	Partitions []PartitionStatus // These are the partitions that the node has open.
	Problem    string            // This says why it cannot open one that it owns.
	Dropped    Count             // These messages did not reach the stream.
	Missed     Count             // These were trimmed before a reader on this node had them.
	// These were removed early by max_bytes, by max_topics, and because the disk needed the room.
	CutBySize, CutByTopics, CutByDisk Count

	Readers    []ReaderStatus // These are the first maxReaders on this node, slowest first.
	AllReaders int
}

// PartitionStatus describes an open partition.
type PartitionStatus struct {
	Number          int
	Messages, Bytes int64
	Topics          int    // It is 0 without keep.
	Head            uint64 // This is the newest ordinal.
	Oldest, Newest  int64  // These are the times of its messages, or 0 if it has none.
}

// ReaderStatus describes a Reader that is shown.
type ReaderStatus struct {
	Name, Filter string
	Ordinals     []uint64 // It has passed these, one for each partition.
	Missed       int64
}

// maxReaders is how many readers a Status has.
const maxReaders = 100

// Status returns what this node knows of a stream. It may wait for a disk.
func (s *Streams) Status(st *catalog.Stream) Status {
	status := Status{Key: st.Key()}
	for _, id := range st.Logs {
		if p := s.owners.partition(id); p != nil {
			status.Partitions = append(status.Partitions, p.status())
		} else if err := s.logs.Err(id); err != nil {
			status.Problem = err.Error()
		}
	}
	if r := s.runningOf(st); r != nil {
		status.Dropped, status.Missed = r.dropped.read(), r.missed.read()
		status.CutBySize, status.CutByTopics = r.cuts.bySize.read(), r.cuts.byTopics.read()
		status.CutByDisk = r.cuts.byDisk.read()
		status.Readers = r.readerStatuses()
		status.AllReaders = len(status.Readers)
		status.Readers = status.Readers[:min(len(status.Readers), maxReaders)]
	}
	return status
}

func (p *partition) status() PartitionStatus {
	size, dates := p.log.Size(), p.dates()
	status := PartitionStatus{
		Number: p.number, Messages: size.Messages, Bytes: p.storedBytes(size), Head: size.Newest,
	}
	if p.history != nil {
		status.Topics = p.history.topicCount()
	}
	timeOfFirst := func(reverse bool) int64 {
		// After an error the log is opened again, and the status says why that fails.
		d, found, _ := p.first(store.Span{After: p.floor.Load(), To: size.Newest, Reverse: reverse})
		if !found {
			return 0
		}
		return dates.of(&d)
	}
	status.Oldest, status.Newest = timeOfFirst(false), timeOfFirst(true)
	return status
}

// readerStatuses returns all readers that are shown, the slowest first.
func (r *running) readerStatuses() (all []ReaderStatus) {
	r.mu.Lock()
	for reader := range r.readers {
		all = append(all, reader.status())
	}
	r.mu.Unlock()
	passed := func(s ReaderStatus) (sum uint64) {
		for _, ordinal := range s.Ordinals {
			sum += ordinal
		}
		return sum
	}
	slices.SortFunc(all, func(a, b ReaderStatus) int {
		return cmp.Or(cmp.Compare(passed(a), passed(b)), strings.Compare(a.Name, b.Name))
	})
	return all
}

func (r *Reader) status() ReaderStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	status := ReaderStatus{Name: r.name, Filter: r.selection.Filter, Missed: r.missed}
	for _, p := range r.cursor.Positions {
		status.Ordinals = append(status.Ordinals, p.Ordinal)
	}
	return status
}

// StoredByTenant returns the bytes of the tenants' partitions that this node has open.
func (s *Streams) StoredByTenant() map[string]int64 {
	all := make(map[string]int64)
	for _, st := range s.Catalog.Streams() {
		for _, id := range st.Logs {
			if p := s.owners.partition(id); p != nil && st.Tenant != "" {
				all[st.Tenant] += p.storedBytes(p.log.Size())
			}
		}
	}
	return all
}

// Orphans returns the ids of the logs of this node that belong to no stream that it knows.
func (s *Streams) Orphans() []string { return s.logs.Orphans() }
