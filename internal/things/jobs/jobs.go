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

// The tables of jobs and executions.
const (
	// Records has the jobs, by id.
	Records = shard.Table[Job]("job")
	// documents has the documents of the jobs, by the job's id.
	documents = shard.Table[document]("document")
	// continuousJobs has a copy of each continuous job that is in progress, by id. These jobs go to
	// new members of their groups.
	continuousJobs = shard.Table[Job]("continuous")
	// executions has the executions of one job, by the name of the thing. Select the job with Of.
	executions = shard.Table[Execution]("execution")
	// shardCounts has the numbers of one job's executions, with a record for each shard. Select the
	// job with Of.
	shardCounts = shard.Table[shardCount]("tally")
	// queues has the queue of each thing, by the thing's name.
	queues = shard.Table[queue]("queue")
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

// document is the stored form of a job's document.
type document struct {
	// Text is the JSON object that the job sends to its things.
	Text string `json:"text"`
}

// Jobs has the operations on jobs and their executions, under AWS's names.
type Jobs struct {
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// registry has the things and groups that jobs target.
	registry *registry.Registry
	jobOps
	executionOps
	deviceOps
	// applyMembership is a transaction that gives a thing the continuous jobs of its groups, and
	// ends its executions of other continuous jobs. A job is continuous if it also goes to things
	// that join its groups later.
	applyMembership shard.Change[membership]

	// mu guards documentCache.
	mu sync.Mutex
	// documentCache has the texts of recently used job documents, by the job's random id.
	documentCache map[string]string
}

// New adds the operations.
func New(s *shard.Service, r *registry.Registry) *Jobs {
	j := &Jobs{shards: s, registry: r, documentCache: make(map[string]string)}
	j.registerJobOps()
	j.registerExecutionOps()
	j.registerDeviceOps()
	j.stepTimer = shard.NewTimer(s, "jobs", time.Second, j.runStep)
	j.registerMembershipHooks()
	return j
}

// Purge removes the jobs of a tenant. It first ends their rollouts.
func (j *Jobs) Purge(c iot.Call) error {
	purgeJob := func(id string, _ *Job) error {
		if j.shards.Started() {
			if err := j.deleteJobOp.Do(c, id, true); err != nil {
				return err
			}
		}
		var failure iot.FirstError
		failure.Add(executions.Of(id).Purge(j.shards, c, nil))
		failure.Add(shardCounts.Of(id).Purge(j.shards, c, nil))
		return failure.Err()
	}
	var failure iot.FirstError
	failure.Add(Records.Purge(j.shards, c, purgeJob))
	failure.Add(documents.Purge(j.shards, c, nil))
	failure.Add(continuousJobs.Purge(j.shards, c, nil))
	failure.Add(queues.Purge(j.shards, c, nil))
	return failure.Err()
}

// documentOf returns the document of an execution's job, which may be in another shard.
func (j *Jobs) documentOf(tx *shard.Tx, e *Execution) string {
	const maxCached = 256
	j.mu.Lock()
	text, ok := j.documentCache[e.JobUID]
	j.mu.Unlock()
	if ok {
		return text
	}
	d, err := documents.Read(j.shards, tx.Call(), e.jobID)
	tx.Fail(err)
	if d == nil {
		// The job is being deleted.
		return "{}"
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.documentCache) >= maxCached {
		clear(j.documentCache)
	}
	j.documentCache[e.JobUID] = d.Text
	return d.Text
}

// shardCount is the stored form of the number of a job's executions in one shard.
type shardCount struct {
	// Counts has the number of executions with each status. It has no entry for a status without
	// executions.
	Counts Counts `json:"counts"`
}

// Counts are numbers of executions, by status.
type Counts map[string]int64

func (c Counts) sum() (n int64) {
	for _, count := range c {
		n += count
	}
	return n
}

// Count returns the number of a job's executions in each status.
func (j *Jobs) Count(c iot.Call, id string) (Counts, error) {
	all := make(Counts)
	err := shardCounts.Of(id).Each(j.shards, c, "", func(page []shard.Entry[shardCount]) error {
		for _, e := range page {
			for status, n := range e.Record.Counts {
				all[status] += n
			}
		}
		return nil
	})
	return all, err
}

// moveCount updates the shard's counts for an execution whose status changes. from is empty for a
// new execution, and to for a deleted one.
func moveCount(tx *shard.Tx, id, from, to string) {
	tx.WithShardKey(func() {
		t := cmp.Or(shardCounts.Of(id).Get(tx), &shardCount{Counts{}})
		t.Counts[from]--
		t.Counts[to]++
		maps.DeleteFunc(t.Counts, func(status string, n int64) bool {
			return status == "" || n <= 0
		})
		if len(t.Counts) == 0 {
			t = nil
		}
		shardCounts.Of(id).Put(tx, t)
	})
}
