package jobs

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	nextID     = "$next" // in place of a job id
	maxDetails = 8 << 10
)

// Request is the input of the operations of a device. Numbers may be in quotes.
type Request struct {
	Thing       string            `json:"thingName"`
	Job         string            `json:"jobId"`
	Status      string            `json:"status"`
	Details     map[string]string `json:"statusDetails"`
	StepMinutes json.Number       `json:"stepTimeoutInMinutes,omitempty"`
	Expected    json.Number       `json:"expectedVersion,omitempty"`
	Number      json.Number       `json:"executionNumber,omitempty"`
	WithState   bool              `json:"includeJobExecutionState"`
	Document    *bool             `json:"includeJobDocument"`
	Force       bool              `json:"force"` // of CancelJobExecution
}

type deviceOp = *shard.Op[*Request, iot.Object]

type deviceOps struct{ getPending, startNext, describe, update, cancelOne deviceOp }

func (j *Jobs) addDevices() {
	j.getPending = shard.NewOp(j.s, "pending-jobs", listPending)
	j.startNext = shard.NewOp(j.s, "start-job", func(tx *shard.Tx, r *Request) (iot.Object, error) {
		r.Job, r.Document, r.Number = nextID, nil, ""
		if e, _ := r.find(tx); e != nil && e.Status == Queued {
			j.change(tx, func(t *thing) { r.apply(t, e, InProgress) })
		}
		return j.describeExecution(tx, r)
	})
	j.describe = shard.NewOp(j.s, "describe-execution", j.describeExecution)
	j.update = shard.NewOp(j.s, "update-execution", j.updateExecution)
	j.cancelOne = shard.NewOp(j.s, "cancel-execution", j.cancelExecution)
}

func listPending(tx *shard.Tx, _ *Request) (iot.Object, error) {
	all := map[string][]iot.Object{InProgress: {}, Queued: {}}
	for _, e := range thingOf(tx).pending() {
		all[e.Status] = append(all[e.Status], e.summary())
	}
	return iot.Object{"inProgressJobs": all[InProgress], "queuedJobs": all[Queued]}, nil
}

func (j *Jobs) cancelExecution(tx *shard.Tx, r *Request) (iot.Object, error) {
	e, err := r.changeable(tx)
	if err != nil {
		return nil, err
	}
	if e.Forced = e.Status == InProgress; e.Forced && !r.Force {
		return nil, iot.InvalidTransition.Errorf("the execution is in progress: use force")
	}
	j.change(tx, func(t *thing) { r.apply(t, e, Canceled) })
	return nil, nil
}

// find returns nil without an error if there is no next execution.
func (r *Request) find(tx *shard.Tx) (*Execution, error) {
	if r.Job == nextID {
		return append(thingOf(tx).pending(), nil)[0], nil
	}
	e := get(tx, r.Job)
	if n, _ := r.Number.Int64(); e == nil || n != 0 && n != e.Number {
		return nil, iot.NotFound.Errorf("the thing has no such execution of the job %s", r.Job)
	}
	return e, nil
}

func (r *Request) changeable(tx *shard.Tx) (*Execution, error) {
	e, err := r.find(tx)
	if e == nil || r.Job == nextID {
		return nil, cmp.Or(err, iot.JobID.Check(r.Job))
	}
	refusal := &iot.Error{Details: iot.Object{"executionState": e.state()}}
	switch n, _ := r.Expected.Int64(); {
	case n != 0 && n != e.Revision:
		refusal.Kind, refusal.Message = iot.VersionConflict, "the execution has another version"
	case !e.isPending():
		refusal.Kind, refusal.Message = iot.InvalidTransition, "the execution is "+e.Status
	default:
		return e, nil
	}
	return nil, refusal
}

func (r *Request) apply(t *thing, e *Execution, status string) {
	if r.Details != nil {
		e.Details = r.Details
	}
	if n, _ := r.StepMinutes.Int64(); n > 0 {
		e.StepEnd = t.Now.Unix() + 60*n
	} else if n < 0 {
		e.StepEnd = 0
	}
	t.set(e, status)
}

func (j *Jobs) describeExecution(tx *shard.Tx, r *Request) (iot.Object, error) {
	e, err := r.find(tx)
	if e == nil {
		return iot.Object{}, err
	}
	o := e.describe(tx)
	if r.Document == nil || *r.Document {
		o["jobDocument"] = j.document(tx, e)
	}
	return iot.Object{"execution": o}, nil
}

func (j *Jobs) updateExecution(tx *shard.Tx, r *Request) (iot.Object, error) {
	if !slices.Contains([]string{InProgress, Succeeded, Failed, Rejected}, r.Status) {
		return nil, iot.InvalidRequest.Errorf("expected the status IN_PROGRESS, SUCCEEDED, FAILED "+
			"or REJECTED, not %.40q", r.Status)
	}
	e, err := r.changeable(tx)
	if err != nil {
		return nil, err
	}
	j.change(tx, func(t *thing) { r.apply(t, e, r.Status) })
	o := iot.Object{}
	if r.WithState {
		o["executionState"] = e.state()
	}
	if r.Document != nil && *r.Document {
		o["jobDocument"] = j.document(tx, e)
	}
	return o, nil
}

// endCanceled ends a thing's executions of canceled and deleted jobs, before the sweep does.
func (j *Jobs) endCanceled(c iot.Call, thing string) error {
	q, err := queues.Read(j.s, c, thing)
	if q == nil {
		return err
	}
	all, err := Records.ReadAll(j.s, c, q.Pending...)
	for i, job := range all {
		job = cmp.Or(job, &Job{Status: Deleting})
		if err == nil && (job.Status == Canceled || job.Status == Deleting) {
			err = j.end.Do(c, thing, job.ending(q.Pending[i]))
		}
	}
	return err
}

func (j *Jobs) do(c iot.Call, r *Request, op deviceOp) (iot.Object, error) {
	size := 0
	for name, value := range r.Details {
		size += len(name) + len(value) + 6
	}
	if size > maxDetails {
		return nil, iot.InvalidRequest.Errorf("expected at most 8 KiB of statusDetails")
	}
	for _, n := range []json.Number{r.Expected, r.Number, r.StepMinutes} {
		if _, err := n.Int64(); n != "" && err != nil {
			return nil, iot.InvalidRequest.Errorf("expected a whole number, not %.40s", n)
		}
	}
	if n, _ := r.StepMinutes.Int64(); n < -1 || n > maxMinutes {
		return nil, iot.InvalidRequest.Errorf("expected a stepTimeoutInMinutes of 1 to 10,080, or -1")
	}
	if r.Job != "" && r.Job != nextID && !iot.JobID.Valid(r.Job) {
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

// GetPendingJobExecutions returns those of a thing, the oldest first.
func (j *Jobs) GetPendingJobExecutions(c iot.Call, r *Request) (iot.Object, error) {
	return j.do(c, r, j.getPending)
}

// StartNextPendingJobExecution starts the next execution, unless it is in progress.
func (j *Jobs) StartNextPendingJobExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.do(c, r, j.startNext)
}

// GetExecution is DescribeJobExecution for a device.
func (j *Jobs) GetExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.do(c, r, j.describe)
}

// UpdateJobExecution reports the status of an execution.
func (j *Jobs) UpdateJobExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.do(c, r, j.update)
}

// CancelJobExecution cancels one that is queued, or with force one in progress.
func (j *Jobs) CancelJobExecution(c iot.Call, r *Request) (iot.Object, error) {
	return j.do(c, r, j.cancelOne)
}
