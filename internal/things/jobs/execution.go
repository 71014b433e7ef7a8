package jobs

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// maxPending is the number of queued and running executions of one thing.
	maxPending = 100
	// maxEnded is the number of ended executions that are listed for one thing.
	maxEnded = 100
	// maxNotify is the number of executions in one message on the topic jobs/notify.
	maxNotify = 10
)

// Execution is the stored form of a thing's latest attempt at a job.
type Execution struct {
	// JobUID is the random id that tells the job from earlier jobs with the same id.
	JobUID string `json:"uid"`
	// Status is Queued or InProgress while the execution is pending, and then says how it has
	// ended.
	Status string `json:"status"`
	// Details are the names and values with which the device has last described its progress.
	Details map[string]string `json:"details,omitempty"`
	// Number counts the thing's attempts at jobs with this id, from 1. The API calls it
	// executionNumber.
	Number int64 `json:"number"`
	// Revision grows with each update of the attempt. The API calls it versionNumber.
	Revision int64 `json:"revision"`
	// QueuedAt is when the attempt was queued, in seconds since 1970.
	QueuedAt int64 `json:"queued"`
	// StartedAt is when the attempt got the status InProgress, in seconds since 1970. It is zero
	// before that.
	StartedAt int64 `json:"started,omitempty"`
	// UpdatedAt is when the attempt was last changed, in seconds since 1970.
	UpdatedAt int64 `json:"updated"`
	// ForceCanceled is true if the execution was canceled while it was in progress.
	ForceCanceled bool `json:"forced,omitempty"`

	// TimeoutSeconds is how long after StartedAt the attempt times out. Zero means never.
	TimeoutSeconds int64 `json:"timeout,omitempty"`
	// StepDeadline is when the attempt times out by a deadline that the device has set itself, in
	// seconds since 1970. It is zero if the device has set none.
	StepDeadline int64 `json:"step_end,omitempty"`
	// RetriesLeft is the number of retries that are left, by the type of failure.
	RetriesLeft map[string]int `json:"retries,omitempty"`
	// RetryCount is the number of retries so far.
	RetryCount int64 `json:"attempt,omitempty"`
	// RetryCause is the status of the attempt before, while this attempt is a pending retry.
	RetryCause string `json:"cause,omitempty"`
	// HasLeft is true if the thing has left the targets of a continuous job after the execution had
	// ended, and has not returned.
	HasLeft bool `json:"reopened,omitempty"`
	// JobCreated is when the job was created, in milliseconds since 1970. It orders executions that
	// were queued in the same second.
	JobCreated int64 `json:"created,omitempty"`
	// ThingID is the thing's random id. It distinguishes the thing from a later one of the same
	// name.
	ThingID string `json:"thing,omitempty"`

	// jobID is the id of the job. It is not stored, but filled in by getExecution.
	jobID string
}

// queue is the stored list of the jobs of which one thing has executions.
type queue struct {
	// Pending has the ids of the jobs whose executions are queued or in progress, the oldest first.
	Pending []string `json:"pending"`
	// Ended has the ids of the last jobs whose executions have ended, up to maxEnded, the oldest
	// first.
	Ended []string `json:"ended"`
}

func (e *Execution) isPending() bool { return e.Status == Queued || e.Status == InProgress }

func (e *Execution) hasFailed() bool {
	return e.Status == Failed || e.Status == TimedOut || e.Status == Rejected
}

// isVisible reports whether e is an execution, and neither nil nor a tombstone.
func (e *Execution) isVisible() bool { return e != nil && e.Status != deleted }

// repeatsOnReturn reports whether the thing is outside the targets of a continuous job, and gets
// the job again when it returns.
func (e *Execution) repeatsOnReturn() bool {
	return e.Status == Removed || e.HasLeft && (e.hasFailed() || e.Status == deleted)
}

// deadline returns when the execution times out, in seconds since 1970, or 0 if it does not.
func (e *Execution) deadline() int64 {
	switch {
	case e.Status != InProgress:
		return 0
	case e.TimeoutSeconds == 0:
		return e.StepDeadline
	}
	return min(e.StartedAt+e.TimeoutSeconds, cmp.Or(e.StepDeadline, e.StartedAt+e.TimeoutSeconds))
}

// offer asks for an execution of a job to be queued for a thing. It travels between nodes as JSON,
// so the names of its fields must stay.
type offer struct {
	// Job is the id of the job.
	Job string
	// Execution is the template for the new execution, with the job's timeout and retries.
	Execution Execution
	// Group is the group that the thing must still be a member of. If it is empty, any thing gets
	// the execution.
	Group string
}

// offerFor returns the offer that gives a thing an execution of the job.
func (job *Job) offerFor(id string) offer {
	e := Execution{JobUID: job.UID, JobCreated: job.Created, RetriesLeft: map[string]int{}}
	e.TimeoutSeconds = 60 * job.Settings.Timeout.Minutes
	for _, r := range job.Settings.Retry.Criteria {
		e.RetriesLeft[r.Failure] = r.Retries
	}
	return offer{Job: id, Execution: e}
}

// ending asks for a thing's execution of a job to be ended. It travels between nodes as JSON, so
// the names of its fields must stay.
type ending struct {
	// Job is the id of the job.
	Job string
	// UID is the job's random id. An execution of another job with the same name in Job is left
	// alone. If UID is empty, any job of that name matches.
	UID string
	// Status is the new status. If it is empty, the execution is deleted, whatever its status is.
	Status string
	// Force also ends an execution that is in progress. Without it, only a queued one is ended.
	Force bool
}

// executionOps are the transactions that the rollout runs on a thing. Each runs on the node that
// owns the shard of the thing's name.
type executionOps struct {
	// enqueueOp queues an execution for a thing.
	enqueueOp shard.Change[offer]
	// endExecutionOp ends or deletes an execution.
	endExecutionOp shard.Change[ending]
	// deadlineTimer gives executions the status TimedOut when their deadlines have passed.
	deadlineTimer *shard.Timer
}

func (j *Jobs) registerExecutionOps() {
	j.enqueueOp = shard.NewChange(j.shards, "enqueue-job", func(tx *shard.Tx, o offer) error {
		record := registry.Things.Get(tx)
		if o.Group == "" || record != nil && slices.Contains(record.Groups, o.Group) {
			j.changeQueue(tx, func(t *queueTx) { t.acceptOffer(o, record) })
		}
		return nil
	})
	j.endExecutionOp = shard.NewChange(j.shards, "end-job", func(tx *shard.Tx, in ending) error {
		j.changeQueue(tx, func(t *queueTx) { t.endExecution(in) })
		return nil
	})
	j.deadlineTimer = shard.NewTxTimer(j.shards, "deadlines", 5*time.Second, func(tx *shard.Tx) {
		j.changeQueue(tx, func(t *queueTx) {
			for _, e := range t.pendingExecutions() {
				if at := e.deadline(); at != 0 && at <= tx.Now.Unix() {
					t.setStatus(e, TimedOut)
				}
			}
		})
	})
}

// getExecution returns the execution of a job for the thing of tx, or nil.
func getExecution(tx *shard.Tx, jobID string) *Execution {
	e := executions.Of(jobID).Get(tx)
	if e != nil {
		e.jobID = jobID
	}
	return e
}

// queueTx is a transaction on the executions of one thing. It holds the lists of the thing's jobs
// while they are changed.
type queueTx struct {
	*shard.Tx
	// Pending has the ids of the jobs whose executions are queued or in progress, the oldest first.
	Pending []string
	// Ended has the ids of the last jobs whose executions have ended, the oldest first.
	Ended []string
}

// newQueueTx reads the queue of the thing of tx.
func newQueueTx(tx *shard.Tx) *queueTx {
	q := cmp.Or(queues.Get(tx), new(queue))
	return &queueTx{tx, q.Pending, q.Ended}
}

// pendingExecutions returns the executions that are queued or in progress, in the order in which
// the thing should work on them.
func (t *queueTx) pendingExecutions() []*Execution {
	all := iot.Map(t.Pending, func(id string) *Execution { return getExecution(t.Tx, id) })
	all = slices.DeleteFunc(all, func(e *Execution) bool { return e == nil })
	// The order of the texts puts IN_PROGRESS before QUEUED.
	slices.SortStableFunc(all, func(a, b *Execution) int {
		return cmp.Or(strings.Compare(a.Status, b.Status), cmp.Compare(a.QueuedAt, b.QueuedAt),
			cmp.Compare(a.JobCreated, b.JobCreated))
	})
	return all
}

// changeQueue lets fn change the executions of the thing of tx. Then it stores the queue, notifies
// the thing, and sets the timer for the next deadline.
func (j *Jobs) changeQueue(tx *shard.Tx, fn func(*queueTx)) {
	t := newQueueTx(tx)
	before := t.pendingExecutions()
	fn(t)
	var q *queue
	if len(t.Pending)+len(t.Ended) > 0 {
		q = &queue{t.Pending, t.Ended[max(len(t.Ended)-maxEnded, 0):]}
	}
	queues.Put(tx, q)
	after := t.pendingExecutions()
	var nextDeadline int64
	j.notify(tx, before, after)
	for _, e := range after {
		if at := e.deadline(); at != 0 {
			nextDeadline = min(at, cmp.Or(nextDeadline, at))
		}
	}
	j.deadlineTimer.Set(tx, nextDeadline)
}

// notify publishes to jobs/notify if the set of pending executions has changed, and to
// jobs/notify-next if the first one has.
func (j *Jobs) notify(tx *shard.Tx, before, after []*Execution) {
	topic := "$aws/things/" + tx.Key + "/jobs/notify"
	isNew := func(e *Execution) bool { return !slices.ContainsFunc(before, e.isSameAttempt) }
	if len(before) != len(after) || slices.ContainsFunc(after, isNew) {
		byStatus := map[string][]iot.Object{}
		for _, e := range after[:min(len(after), maxNotify)] {
			byStatus[e.Status] = append(byStatus[e.Status], e.summary())
		}
		tx.PublishJSON(topic, iot.Object{"jobs": byStatus})
	}
	switch {
	case len(after) > 0 && (len(before) == 0 || !after[0].isSameAttempt(before[0])):
		next := after[0].describe(tx)
		// Without the document the thing still learns of the job, and gets the error when it asks.
		if text, err := j.reader.forDevice(tx, after[0]); err == nil {
			next["jobDocument"] = json.RawMessage(text)
		}
		tx.PublishJSON(topic+"-next", iot.Object{"execution": next})
	case len(after) == 0 && len(before) > 0:
		tx.PublishJSON(topic+"-next", iot.Object{})
	}
}

func (e *Execution) isSameAttempt(other *Execution) bool {
	return e.jobID == other.jobID && e.Number == other.Number
}

// acceptOffer queues an execution for an offer, unless the thing has had the job already. record is
// nil if the thing has been deleted, and the execution then gets the status Removed.
func (t *queueTx) acceptOffer(o offer, record *registry.Thing) {
	old := cmp.Or(getExecution(t.Tx, o.Job), new(Execution))
	e := &o.Execution
	e.jobID = o.Job
	e.Status = old.Status
	e.Number = old.Number
	e.RetryCause = old.RetryCause
	switch hadJob := old.JobUID == e.JobUID; {
	case record == nil && !hadJob:
		e.Number++
		e.QueuedAt = t.Now.Unix()
		t.setStatus(e, Removed)
	case record != nil && (!hadJob || old.repeatsOnReturn() || old.ThingID != record.ID):
		e.ThingID = record.ID
		t.queueAttempt(e)
		if len(t.Pending) > maxPending {
			e.Details = map[string]string{"reason": "the thing has too many pending jobs"}
			t.setStatus(e, Rejected)
		}
	case record != nil && old.HasLeft:
		old.HasLeft = false
		executions.Of(o.Job).Put(t.Tx, old)
	}
}

// queueAttempt begins a new attempt at an execution.
func (t *queueTx) queueAttempt(e *Execution) {
	e.Number++
	e.Revision = 0
	e.QueuedAt = t.Now.Unix()
	e.StartedAt = 0
	e.StepDeadline = 0
	e.Details = nil
	t.setStatus(e, Queued)
}

// setStatus stores an execution with a status, and updates the queue and the counts. The empty
// status deletes the execution. If the execution has ended, setStatus publishes the event, and
// retries it if that is allowed.
func (t *queueTx) setStatus(e *Execution, status string) {
	if e.Status != status {
		t.count(e, status)
	}
	e.Status = status
	e.Revision++
	e.UpdatedAt = t.Now.Unix()
	if status == InProgress {
		e.StartedAt = cmp.Or(e.StartedAt, e.UpdatedAt)
	}
	executions.Of(e.jobID).Put(t.Tx, e)
	isThisJob := func(id string) bool { return id == e.jobID }
	t.Ended = slices.DeleteFunc(t.Ended, isThisJob)
	if e.isPending() {
		if !slices.Contains(t.Pending, e.jobID) {
			t.Pending = append(t.Pending, e.jobID)
		}
		return
	}
	t.Pending = slices.DeleteFunc(t.Pending, isThisJob)
	if status == "" {
		executions.Of(e.jobID).Put(t.Tx, nil)
		return
	}
	t.Ended = append(t.Ended, e.jobID)
	operation := strings.ToLower(status)
	t.PublishJSON("$aws/events/jobExecution/"+e.jobID+"/"+operation, iot.Object{
		"eventType": "JOB_EXECUTION", "eventId": registry.NewID(), "operation": operation,
		"jobId": e.jobID, "thingArn": iot.ARN("thing/" + t.Key), "status": status,
		"executionNumber": e.Number,
	}.With("statusDetails", e.details()))
	t.retryIfAllowed(*e)
}

// replaceWithTombstone deletes an execution, but remembers that the thing has had the job.
func (t *queueTx) replaceWithTombstone(e *Execution) {
	tombstone := &Execution{
		JobUID: e.JobUID, Status: deleted, Number: e.Number, ThingID: e.ThingID,
		HasLeft: e.HasLeft || e.Status == Removed,
	}
	t.setStatus(e, "")
	changeCounts(t.Tx, e.jobID, func(c *shardCount) { c.Counts.move("", deleted) })
	executions.Of(e.jobID).Put(t.Tx, tombstone)
}

// count updates the shard's counts for an execution that is about to get another status. If that
// ends a retry, it clears the RetryCause.
func (t *queueTx) count(e *Execution, status string) {
	changeCounts(t.Tx, e.jobID, func(c *shardCount) {
		c.Counts.move(e.Status, status)
		if status != Queued && status != InProgress {
			c.Retrying.move(e.RetryCause, "")
			e.RetryCause = ""
		}
	})
}

// retryIfAllowed queues an execution again if it has failed or timed out, and has a retry left.
func (t *queueTx) retryIfAllowed(e Execution) {
	for _, failure := range []string{e.Status, anyFailure} {
		if (e.Status == Failed || e.Status == TimedOut) && e.RetriesLeft[failure] > 0 {
			e.RetriesLeft[failure]--
			e.RetryCount++
			e.RetryCause = e.Status
			changeCounts(t.Tx, e.jobID, func(c *shardCount) { c.Retrying.move("", e.Status) })
			t.queueAttempt(&e)
			return
		}
	}
}

// endExecution carries out an ending.
func (t *queueTx) endExecution(in ending) {
	switch e := getExecution(t.Tx, in.Job); {
	case e == nil || cmp.Or(in.UID, e.JobUID) != e.JobUID:
	case in.Status == "" || e.Status == Queued || e.Status == InProgress && in.Force:
		e.ForceCanceled = in.Status == Canceled && e.Status == InProgress
		t.setStatus(e, in.Status)
	case e.Status == InProgress:
		// The execution may finish, but is not retried.
		e.RetriesLeft = nil
		executions.Of(e.jobID).Put(t.Tx, e)
	case in.Status == Removed && e.Status != Removed && !e.HasLeft:
		e.HasLeft = true
		executions.Of(e.jobID).Put(t.Tx, e)
	}
}

// details returns the statusDetails for a response, or nil if there are none.
func (e *Execution) details() any {
	if len(e.Details) == 0 {
		return nil
	}
	return e.Details
}

// summary returns the execution as a device's list of pending jobs shows it.
func (e *Execution) summary() iot.Object {
	return iot.Object{
		"jobId": e.jobID, "queuedAt": e.QueuedAt, "lastUpdatedAt": e.UpdatedAt,
		"executionNumber": e.Number, "versionNumber": e.Revision,
	}.With("startedAt", e.StartedAt)
}

// describe returns the execution as a device gets it, without the job's document.
func (e *Execution) describe(tx *shard.Tx) iot.Object {
	o := e.summary().With("thingName", tx.Key).With("status", e.Status).
		With("statusDetails", e.details())
	if at := e.deadline(); at != 0 {
		o["approximateSecondsBeforeTimedOut"] = max(at-tx.Now.Unix(), 0)
	}
	return o
}

// state returns AWS's executionState.
func (e *Execution) state() iot.Object {
	return iot.Object{"status": e.Status, "versionNumber": e.Revision}.
		With("statusDetails", e.details())
}
