package flow

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
)

// unsent keeps the messages at QoS 0 of an action while its flow is replaced. They are only in
// memory, so its mailbox stays open until the next run of the action takes it over.
type unsent struct {
	mu  sync.Mutex
	all map[string]remains // by the ids of the mailboxes
}

// remains are what a run of an action leaves.
type remains struct {
	c    *broker.Consumer
	jobs []*job // they have left c already
}

// unstored returns the jobs that the store will not bring again, as new ones. Each of them then
// comes after a stored message that it will bring. newest is the last ordinal that was read.
func unstored(all []*job, newest uint64) (jobs []*job) {
	stored := []uint64{0}
	for _, j := range all {
		if !j.done && j.delivery.Ordinal != 0 {
			stored = append(stored, j.delivery.Ordinal)
		}
	}
	slices.Sort(stored)
	for _, j := range all {
		if !j.done && j.delivery.Ordinal == 0 && !j.fromStream {
			after := j.after
			if after <= newest { // or the run has ended before it came to this job
				i, _ := slices.BinarySearch(stored, after+1)
				after = stored[i-1]
			}
			jobs = append(jobs,
				&job{delivery: j.delivery, m: j.m, id: j.id, size: j.size, after: after})
		}
	}
	slices.SortStableFunc(jobs, func(a, b *job) int { return cmp.Compare(a.after, b.after) })
	return jobs
}

func (u *unsent) put(id string, r remains) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.all == nil {
		u.all = make(map[string]remains)
	}
	u.all[id] = r
}

func (u *unsent) take(id string) remains {
	u.mu.Lock()
	defer u.mu.Unlock()
	r := u.all[id]
	delete(u.all, id)
	return r
}

// closeMailbox closes the mailbox of an action that does not run again here.
func (s *mailboxes) closeMailbox(id string) {
	defer s.births.missBirths(id)
	r := s.unsent.take(id)
	if r.c == nil {
		return
	}
	if n := r.c.Abandon(r.deliveries()); n > 0 {
		s.o.Log.Warn(fmt.Sprintf("The action %s stops, and drops %d messages that were queued "+
			"only in memory.", id[len(mailboxIDs):], n))
	}
}
