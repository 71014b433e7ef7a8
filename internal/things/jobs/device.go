package jobs

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// nextJobID stands for the thing's next pending execution where a job's id is expected.
	nextJobID = "$next"
	// maxDetails is the size of the largest statusDetails, in bytes.
	maxDetails = 8 << 10
)

// Request has the parameters with which a device reads or updates its execution of a job. Numbers
// may be in quotes.
type Request struct {
	// Thing is the name of the thing.
	Thing string `json:"thingName"`
	// Job is the id of the job, or $next for the thing's next pending job.
	Job string `json:"jobId"`
	// Status is the new status that the device reports, such as IN_PROGRESS or SUCCEEDED.
	Status string `json:"status"`
	// Details are names and values of the device's choice that describe its progress. They replace
	// those that it has reported before, unless Details is nil.
	Details map[string]string `json:"statusDetails"`
	// StepMinutes makes the execution time out that many minutes from now. The value -1 removes
	// this deadline.
	StepMinutes json.Number `json:"stepTimeoutInMinutes,omitempty"`
	// ExpectedVersion makes the request fail if the execution has another version, which grows with
	// each update. Empty or 0 accepts any.
	ExpectedVersion json.Number `json:"expectedVersion,omitempty"`
	// ExecutionNumber selects one of the thing's attempts at the job, which count from 1. Only the
	// latest one is kept, and empty or 0 selects it.
	ExecutionNumber json.Number `json:"executionNumber,omitempty"`
	// IncludeState adds the execution's state to the response of an update.
	IncludeState bool `json:"includeJobExecutionState"`
	// IncludeDocument adds the job's document to the response. If it is nil, the response to a read
	// has the document, and the response to an update has not.
	IncludeDocument *bool `json:"includeJobDocument"`
	// Force lets CancelJobExecution cancel an execution that is in progress.
	Force bool `json:"force"`
}

type deviceOp = *shard.Op[*Request, iot.Object]

// deviceOps are the transactions behind the requests of devices. Each runs on the node that owns
// the shard of the thing's name.
type deviceOps struct {
	// listPendingOp lists the thing's pending executions.
	listPendingOp deviceOp
	// startNextOp starts the thing's next execution, and describes it.
	startNextOp deviceOp
	// describeExecutionOp describes one execution.
	describeExecutionOp deviceOp
	// updateExecutionOp stores the status that a device reports.
	updateExecutionOp deviceOp
	// cancelExecutionOp cancels one execution.
	cancelExecutionOp deviceOp
	// deleteExecutionOp deletes one execution.
	deleteExecutionOp deviceOp
}

func (j *Jobs) registerDeviceOps() {
	j.listPendingOp = shard.NewOp(j.shards, "pending-jobs", listPending)
	j.startNextOp = shard.NewOp(j.shards, "start-job",
		func(tx *shard.Tx, r *Request) (iot.Object, error) {
			r.Job = nextJobID
			r.IncludeDocument = nil
			r.ExecutionNumber = ""
			if e, _ := r.findExecution(tx); e != nil && e.Status == Queued {
				j.changeQueue(tx, func(t *queueTx) { r.apply(t, e, InProgress) })
			}
			return j.describeExecution(tx, r)
		})
	j.describeExecutionOp = shard.NewOp(j.shards, "describe-execution", j.describeExecution)
	j.updateExecutionOp = shard.NewOp(j.shards, "update-execution", j.updateExecution)
	j.cancelExecutionOp = shard.NewOp(j.shards, "cancel-execution", j.cancelExecution)
	j.deleteExecutionOp = shard.NewOp(j.shards, "delete-execution", j.deleteExecution)
}

func listPending(tx *shard.Tx, _ *Request) (iot.Object, error) {
	all := map[string][]iot.Object{InProgress: {}, Queued: {}}
	for _, e := range newQueueTx(tx).pendingExecutions() {
		all[e.Status] = append(all[e.Status], e.summary())
	}
	return iot.Object{"inProgressJobs": all[InProgress], "queuedJobs": all[Queued]}, nil
}

func (j *Jobs) cancelExecution(tx *shard.Tx, r *Request) (iot.Object, error) {
	e, err := r.findChangeable(tx)
	if err != nil {
		return nil, err
	}
	e.ForceCanceled = e.Status == InProgress
	if e.ForceCanceled && !r.Force {
		return nil, iot.InvalidTransition.Errorf("the execution is in progress: use force")
	}
	j.changeQueue(tx, func(t *queueTx) { r.apply(t, e, Canceled) })
	return nil, nil
}

// findExecution returns the execution that the request names. For $next it returns nil and no error
// if none is pending.
func (r *Request) findExecution(tx *shard.Tx) (*Execution, error) {
	if r.Job == nextJobID {
		if pending := newQueueTx(tx).pendingExecutions(); len(pending) > 0 {
			return pending[0], nil
		}
		return nil, nil
	}
	e := getExecution(tx, r.Job)
	if n, _ := r.ExecutionNumber.Int64(); !e.isVisible() || n != 0 && n != e.Number {
		return nil, iot.NotFound.Errorf("the thing has no such execution of the job %s", r.Job)
	}
	return e, nil
}

// findChangeable returns the execution that the request names, if it is pending and has the
// expected version.
func (r *Request) findChangeable(tx *shard.Tx) (*Execution, error) {
	e, err := r.findExecution(tx)
	if err != nil {
		return nil, err
	}
	if r.Job == nextJobID {
		// A change must name its job, and Check refuses $next as an id.
		return nil, iot.JobID.Check(r.Job)
	}
	refusal := &iot.Error{Details: iot.Object{"executionState": e.state()}}
	switch n, _ := r.ExpectedVersion.Int64(); {
	case n != 0 && n != e.Revision:
		refusal.Kind = iot.VersionConflict
		refusal.Message = "the execution has another version"
	case !e.isPending():
		refusal.Kind = iot.InvalidTransition
		refusal.Message = "the execution is " + e.Status
	default:
		return e, nil
	}
	return nil, refusal
}

// apply stores the request's details and step timeout in an execution, and gives it a status.
func (r *Request) apply(t *queueTx, e *Execution, status string) {
	if r.Details != nil {
		e.Details = r.Details
	}
	if n, _ := r.StepMinutes.Int64(); n > 0 {
		e.StepDeadline = t.Now.Unix() + 60*n
	} else if n < 0 {
		e.StepDeadline = 0
	}
	t.setStatus(e, status)
}

func (j *Jobs) describeExecution(tx *shard.Tx, r *Request) (iot.Object, error) {
	e, err := r.findExecution(tx)
	if e == nil {
		return iot.Object{}, err
	}
	o := e.describe(tx)
	if r.IncludeDocument == nil || *r.IncludeDocument {
		o["jobDocument"], err = j.reader.forDevice(tx, e)
	}
	return iot.Object{"execution": o}, err
}

func (j *Jobs) updateExecution(tx *shard.Tx, r *Request) (iot.Object, error) {
	if !slices.Contains([]string{InProgress, Succeeded, Failed, Rejected}, r.Status) {
		return nil, iot.InvalidRequest.Errorf("expected the status IN_PROGRESS, SUCCEEDED, FAILED "+
			"or REJECTED, not %.40q", r.Status)
	}
	e, err := r.findChangeable(tx)
	if err != nil {
		return nil, err
	}
	j.changeQueue(tx, func(t *queueTx) { r.apply(t, e, r.Status) })
	o := iot.Object{}
	if r.IncludeState {
		o["executionState"] = e.state()
	}
	if r.IncludeDocument != nil && *r.IncludeDocument {
		o["jobDocument"], err = j.reader.forDevice(tx, e)
	}
	return o, err
}

// endCanceled ends a thing's executions of canceled and deleted jobs, without waiting for the job's
// own steps to reach the thing.
func (j *Jobs) endCanceled(c iot.Call, thing string) error {
	q, err := queues.Read(j.shards, c, thing)
	if q == nil {
		return err
	}
	all, err := Records.ReadAll(j.shards, c, q.Pending...)
	for i, job := range all {
		job = cmp.Or(job, &Job{Status: Deleting})
		if err == nil && (job.Status == Canceled || job.Status == Deleting) {
			err = j.endExecutionOp.Do(c, thing, job.endingFor(q.Pending[i]))
		}
	}
	return err
}

// runDeviceOp checks a device's request, and runs op for it.
func (j *Jobs) runDeviceOp(c iot.Call, r *Request, op deviceOp) (iot.Object, error) {
	size := 0
	for name, value := range r.Details {
		size += len(name) + len(value) + 6
	}
	if size > maxDetails {
		return nil, iot.InvalidRequest.Errorf("expected at most 8 KiB of statusDetails")
	}
	for _, n := range []json.Number{r.ExpectedVersion, r.ExecutionNumber, r.StepMinutes} {
		if _, err := n.Int64(); n != "" && err != nil {
			return nil, iot.InvalidRequest.Errorf("expected a whole number, not %.40s", n)
		}
	}
	if n, _ := r.StepMinutes.Int64(); n < -1 || n > maxTimeoutMinutes {
		return nil, iot.InvalidRequest.Errorf("expected a stepTimeoutInMinutes of 1 to 10,080, or -1")
	}
	if r.Job != "" && r.Job != nextJobID && !iot.JobID.Valid(r.Job) {
		return nil, iot.JobID.Check(r.Job)
	}
	if err := iot.ThingName.Check(r.Thing); err != nil {
		return nil, err
	}
	if err := j.endCanceled(c, r.Thing); err != nil {
		return nil, err
	}
	return op.Do(c, r.Thing, r)
}

// GetPendingJobExecutions returns the pending executions of a thing, the oldest first.
func (j *Jobs) GetPendingJobExecutions(c iot.Call, r *Request) (iot.Object, error) {
	return j.runDeviceOp(c, r, j.listPendingOp)
}

// StartNextPendingJobExecution starts the next execution, unless it is in progress.
func (j *Jobs) StartNextPendingJobExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.runDeviceOp(c, r, j.startNextOp)
}

// GetExecution is DescribeJobExecution for a device.
func (j *Jobs) GetExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.runDeviceOp(c, r, j.describeExecutionOp)
}

// UpdateJobExecution reports the status of an execution.
func (j *Jobs) UpdateJobExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.runDeviceOp(c, r, j.updateExecutionOp)
}

// CancelJobExecution cancels an execution that is queued, or with Force one that is in progress.
func (j *Jobs) CancelJobExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.runDeviceOp(c, r, j.cancelExecutionOp)
}
