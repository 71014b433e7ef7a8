// Package jobs rolls out jobs to things, and keeps their executions.
//
// A job is in the shard of its id, whose owner drives it by a timer (rollout.go). An execution is
// in the shard of its thing (execution.go). Each shard counts the executions that it has of a job,
// so a device changes nothing outside of its own shard.
package jobs

import (
	"cmp"
	"log/slog"
	"maps"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/s3"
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

// deleted is the status of the tombstone that DeleteJobExecution leaves until the job is deleted.
// It keeps the thing from getting the job again, and keeps it in the total of the abort criteria.
// No response shows it.
const deleted = "DELETED"

// Jobs has the operations on jobs and their executions, under AWS's names.
type Jobs struct {
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// registry has the things and groups that jobs target.
	registry *registry.Registry
	jobOps
	executionOps
	deviceOps
	templateOps
	// applyMembership is a transaction that gives a thing the continuous jobs of its groups, and
	// ends its executions of other continuous jobs. A job is continuous if it also goes to things
	// that join its groups later.
	applyMembership shard.Change[membership]
	// reader checks new documents, and prepares stored ones for devices.
	reader documentReader
}

// New adds the operations. They refuse all that needs an S3 store until UseStore is called.
func New(s *shard.Service, r *registry.Registry) *Jobs {
	j := &Jobs{shards: s, registry: r}
	j.reader = documentReader{shards: s, store: s3.New(slog.New(slog.DiscardHandler))}
	j.registerJobOps()
	j.registerExecutionOps()
	j.registerDeviceOps()
	j.registerTemplateOps()
	j.stepTimer = shard.NewTimer(s, "jobs", time.Second, j.runStep)
	j.registerMembershipHooks()
	return j
}

// UseStore sets the S3 store. Call it before the first operation.
func (j *Jobs) UseStore(store *s3.Store) { j.reader.store = store }

// Purge removes the jobs and the templates of a tenant. It first ends their rollouts.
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
	failure.Add(templates.Purge(j.shards, c, nil))
	return failure.Err()
}

// shardCount is the stored form of the number of a job's executions in one shard.
type shardCount struct {
	// Counts has the number of executions with each status. It has no entry for a status without
	// executions.
	Counts Counts `json:"counts"`
	// Retrying has the number of pending executions that are retries, by the status with which the
	// attempt before has ended.
	Retrying Counts `json:"retrying,omitempty"`
}

// Counts are numbers of executions, by status.
type Counts map[string]int64

func (c Counts) sum() (n int64) {
	for _, count := range c {
		n += count
	}
	return n
}

// add adds the numbers of other.
func (c Counts) add(other Counts) {
	for status, n := range other {
		c[status] += n
	}
}

// move moves one execution from a status to another. The empty status is not counted.
func (c Counts) move(from, to string) {
	c[from]--
	c[to]++
	maps.DeleteFunc(c, func(status string, n int64) bool { return status == "" || n <= 0 })
}

// Count returns the number of a job's executions in each status.
func (j *Jobs) Count(c iot.Call, id string) (Counts, error) {
	total, err := j.countAll(c, id)
	delete(total.Counts, deleted)
	return total.Counts, err
}

// countAll returns the sums of a job's counts in all shards.
func (j *Jobs) countAll(c iot.Call, id string) (shardCount, error) {
	total := shardCount{Counts{}, Counts{}}
	err := shardCounts.Of(id).Each(j.shards, c, "", func(page []shard.Entry[shardCount]) error {
		for _, e := range page {
			total.Counts.add(e.Record.Counts)
			total.Retrying.add(e.Record.Retrying)
		}
		return nil
	})
	return total, err
}

// changeCounts lets fn change the numbers of a job's executions in the shard of tx.
func changeCounts(tx *shard.Tx, id string, fn func(*shardCount)) {
	tx.WithShardKey(func() {
		t := cmp.Or(shardCounts.Of(id).Get(tx), &shardCount{Counts: Counts{}})
		if t.Retrying == nil {
			t.Retrying = Counts{}
		}
		fn(t)
		if len(t.Counts) == 0 {
			t = nil
		}
		shardCounts.Of(id).Put(tx, t)
	})
}
