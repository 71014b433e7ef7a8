// Package jobs rolls out jobs to things, and keeps their executions.
//
// A job is in the shard of its id, whose owner drives it by a timer (rollout.go). An execution is
// in the shard of its thing (execution.go). Each shard counts the executions that it has of a job,
// so a device changes nothing outside of its own shard.
package jobs

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// The tables. The keys of the first three are job ids.
const (
	Records    = shard.Table[Job]("job")
	documents  = shard.Table[document]("document")
	continuous = shard.Table[Job]("continuous")      // those that take new members of their groups
	executions = shard.Table[Execution]("execution") // of a job, by thing
	tallies    = shard.Table[tally]("tally")         // of a job, by shard
	queues     = shard.Table[queue]("queue")         // by thing
)

// The statuses of jobs and executions.
const (
	Queued     = "QUEUED"
	InProgress = "IN_PROGRESS"
	Succeeded  = "SUCCEEDED"
	Failed     = "FAILED"
	Rejected   = "REJECTED"
	TimedOut   = "TIMED_OUT"
	Canceled   = "CANCELED"
	Removed    = "REMOVED"
	Completed  = "COMPLETED"
	Deleting   = "DELETION_IN_PROGRESS"
)

type document struct {
	Text string `json:"text"`
}

// Jobs has the operations, under AWS's names.
type Jobs struct {
	s        *shard.Service
	registry *registry.Registry
	jobOps
	executionOps
	deviceOps
	follow shard.Change[membership]

	mu    sync.Mutex
	cache map[string]string // documents, by Job.UID
}

// New adds the operations.
func New(s *shard.Service, r *registry.Registry) *Jobs {
	j := &Jobs{s: s, registry: r, cache: make(map[string]string)}
	j.addJobs()
	j.addExecutions()
	j.addDevices()
	j.driver = shard.NewTimer(s, "jobs", time.Second, j.drive)
	j.addMembers()
	return j
}

// Purge removes the jobs of a tenant. It first ends their rollouts.
func (j *Jobs) Purge(c iot.Call) error {
	return cmp.Or(Records.Purge(j.s, c, func(id string, _ *Job) error {
		if j.s.Started() {
			if err := j.remove.Do(c, id, true); err != nil {
				return err
			}
		}
		return cmp.Or(executions.Of(id).Purge(j.s, c, nil),
			tallies.Of(id).Purge(j.s, c, nil))
	}), documents.Purge(j.s, c, nil), continuous.Purge(j.s, c, nil), queues.Purge(j.s, c, nil))
}

// document returns that of an execution's job, which may be in another shard.
func (j *Jobs) document(tx *shard.Tx, e *Execution) string {
	const most = 256
	j.mu.Lock()
	text, ok := j.cache[e.UID]
	j.mu.Unlock()
	if ok {
		return text
	}
	d, err := documents.Read(j.s, tx.Call(), e.id)
	if tx.Fail(err); d == nil {
		return "{}" // the job is being deleted
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.cache) >= most {
		clear(j.cache)
	}
	j.cache[e.UID] = d.Text
	return d.Text
}

// tally has the number of a job's executions in one shard, by status.
type tally struct {
	Counts Counts `json:"counts"`
}

// Counts are numbers of executions, by status.
type Counts map[string]int64

func (c Counts) sum() (n int64) {
	for _, some := range c {
		n += some
	}
	return n
}

// Count returns the Counts of a job.
func (j *Jobs) Count(c iot.Call, id string) (Counts, error) {
	all := make(Counts)
	err := tallies.Of(id).Each(j.s, c, "", func(page []shard.Entry[tally]) error {
		for _, e := range page {
			for status, n := range e.Record.Counts {
				all[status] += n
			}
		}
		return nil
	})
	return all, err
}

// count moves an execution from one status to another. Either may be empty.
func count(tx *shard.Tx, id, from, to string) {
	tx.ShardKey(func() {
		t := cmp.Or(tallies.Of(id).Get(tx), &tally{Counts{}})
		t.Counts[from]--
		t.Counts[to]++
		maps.DeleteFunc(t.Counts, func(status string, n int64) bool {
			return status == "" || n <= 0
		})
		if len(t.Counts) == 0 {
			t = nil
		}
		tallies.Of(id).Put(tx, t)
	})
}
