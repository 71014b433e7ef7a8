package flow

import (
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// inherit continues the counters of a flow that was restarted only for a schema or a connector. old
// has ended, and may be nil.
func (f *running) inherit(old *running) {
	if old == nil || f.definition == nil || len(f.runners) != len(old.runners) ||
		!reflect.DeepEqual(f.definition, old.definition) {
		return
	}
	for i, r := range f.runners {
		before := old.runners[i].status.counters()
		for j, n := range r.status.counters() {
			n.Add(before[j].Load())
		}
	}
}

func (s *status) counters() []*atomic.Int64 {
	all := []*atomic.Int64{&s.matched, &s.passed, &s.filtered, &s.sent, &s.without, &s.retries}
	for i := range s.failed {
		all = append(all, &s.failed[i])
	}
	for i := range s.dropped {
		all = append(all, &s.dropped[i])
	}
	return all
}

// Discarded is a queue that was deleted because its flow no longer has the action.
type Discarded struct {
	Flow, Action string
	Messages     int
	At           time.Time
}

// discards has the last maxDiscards of them.
type discards struct {
	mu  sync.Mutex
	all []Discarded
}

const maxDiscards = 100

func (d *discards) add(one Discarded) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all[max(len(d.all)+1-maxDiscards, 0):], one)
}

func (d *discards) forget(tenant string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = slices.DeleteFunc(d.all,
		func(one Discarded) bool { return ownerOf(one.Flow) == tenant })
}

// Discarded returns the queues that were deleted in the last hour, of flows that still exist.
func (s *Flows) Discarded() []Discarded {
	s.mailboxes.discards.mu.Lock()
	defer s.mailboxes.discards.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.mailboxes.discards.all),
		func(d Discarded) bool {
			return time.Since(d.At) > time.Hour || d.Action == "" ||
				s.current.Load().flows[d.Flow] == nil
		})
}
