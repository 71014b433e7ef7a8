package jobs

import (
	"encoding/json"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// Update has the parameters of the API call UpdateJob.
type Update struct {
	JobID
	Options
}

// UpdateJob replaces the options of a job in progress that the request has. Executions that exist
// keep their timeout and their retries.
func (j *Jobs) UpdateJob(c iot.Call, in *Update) (iot.Object, error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	return nil, j.updateJobOp.Do(c, in.ID, in.Options)
}

func (j *Jobs) updateJob(tx *shard.Tx, in Options) error {
	job := Records.Get(tx)
	if job == nil {
		return iot.Missing("job", tx.Key)
	}
	if job.Status != InProgress {
		return iot.InvalidRequest.Errorf("the job is %s", job.Status)
	}
	job.Settings.override(in)
	if in.hasRollout() {
		// The next thing must not wait for the time that the old rate has set.
		job.Progress.NextOfferAt = 0
	}
	// A step that is under way has the old options, and might switch off the job's timer.
	job.Progress.Generation++
	j.setStatus(tx, job, InProgress)
	return nil
}

// ExecutionDeletion has the parameters of the API call DeleteJobExecution.
type ExecutionDeletion struct {
	JobID
	Thing string `json:"thingName"`
	// Number must be that of the thing's latest attempt at the job. It may be in quotes.
	Number json.Number `json:"executionNumber"`
	// Force also deletes an execution that is queued or in progress.
	Force bool `json:"force"`
}

// DeleteJobExecution deletes an execution. Its thing still counts as one that has had the job.
func (j *Jobs) DeleteJobExecution(c iot.Call, in *ExecutionDeletion) (iot.Object, error) {
	if err := iot.JobID.Check(in.ID); err != nil {
		return nil, err
	}
	if n, err := in.Number.Int64(); err != nil || n < 1 {
		return nil, iot.InvalidRequest.Errorf("expected an executionNumber of at least 1")
	}
	r := &Request{Thing: in.Thing, Job: in.ID, ExecutionNumber: in.Number, Force: in.Force}
	return j.runDeviceOp(c, r, j.deleteExecutionOp)
}

func (j *Jobs) deleteExecution(tx *shard.Tx, r *Request) (iot.Object, error) {
	e, err := r.findExecution(tx)
	if err != nil {
		return nil, err
	}
	if e.isPending() && !r.Force {
		return nil, iot.InvalidTransition.Errorf("the execution is %s: use force", e.Status)
	}
	j.changeQueue(tx, func(t *queueTx) { t.replaceWithTombstone(e) })
	return nil, nil
}
