package jobs

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// ExecutionID is the input of DescribeJobExecution.
type ExecutionID struct {
	JobID
	Thing  string `json:"thingName"`
	Number int64  `json:"executionNumber"`
}

func (e *Execution) overview() iot.Object {
	return iot.Object{
		"status": e.Status, "queuedAt": e.Queued, "lastUpdatedAt": e.Updated,
		"executionNumber": e.Number, "retryAttempt": e.Attempt,
	}.With("startedAt", e.Started)
}

// DescribeJobExecution returns the latest attempt. Earlier ones are not kept.
func (j *Jobs) DescribeJobExecution(c iot.Call, in *ExecutionID) (iot.Object, error) {
	if err := iot.JobID.Check(in.ID); err != nil {
		return nil, err
	}
	e, err := executions.Of(in.ID).Read(j.s, c, in.Thing)
	if e == nil || cmp.Or(in.Number, e.Number) != e.Number {
		return nil, cmp.Or(err, iot.NotFound.Errorf("the thing has no such execution of the job %s",
			in.ID))
	}
	return iot.Object{"execution": e.overview().With("jobId", in.ID).
		With("thingArn", iot.ARN("thing/"+in.Thing)).With("versionNumber", e.Revision).
		With("forceCanceled", e.Forced).
		With("statusDetails", iot.Object{}.With("detailsMap", e.details()))}, nil
}

// ExecutionQuery is the input of the lists of executions.
type ExecutionQuery struct {
	iot.Page
	JobID
	Thing  string `json:"thingName"`
	Status string `json:"status"`
}

// OfJob returns a page of a job's executions, in the order of their things.
func (j *Jobs) OfJob(
	c iot.Call, in *ExecutionQuery, item func(thing string, e *Execution) any,
) (items []any, next string, _ error) {
	if _, err := Records.Need(j.s, c, "job", in.ID); err != nil {
		return nil, "", err
	}
	return executions.Of(in.ID).List(j.s, c, "", in.Page,
		shard.Items(func(thing string, e *Execution) any {
			if !fits(in.Status, e.Status) {
				return nil
			}
			return item(thing, e)
		}))
}

// ListJobExecutionsForJob is OfJob.
func (j *Jobs) ListJobExecutionsForJob(c iot.Call, in *ExecutionQuery) (iot.Object, error) {
	items, next, err := j.OfJob(c, in, func(name string, e *Execution) any {
		return iot.Object{"thingArn": iot.ARN("thing/" + name), "jobExecutionSummary": e.overview()}
	})
	return iot.Object{"executionSummaries": items}.With("nextToken", next), err
}

// OfThing returns the pending executions of a thing and the last ended ones, by job id.
func (j *Jobs) OfThing(c iot.Call, thing string) ([]shard.Entry[Execution], error) {
	q, err := queues.Read(j.s, c, thing)
	if q == nil {
		return nil, err
	}
	var all []shard.Entry[Execution]
	for _, id := range slices.Sorted(slices.Values(append(q.Pending, q.Ended...))) {
		e, err := executions.Of(id).Read(j.s, c, thing)
		if err != nil {
			return nil, err
		}
		if e != nil {
			all = append(all, shard.Entry[Execution]{Key: id, Record: e})
		}
	}
	return all, nil
}

// ListJobExecutionsForThing is OfThing.
func (j *Jobs) ListJobExecutionsForThing(c iot.Call, in *ExecutionQuery) (iot.Object, error) {
	if _, err := registry.Things.Need(j.s, c, "thing", in.Thing); err != nil {
		return nil, err
	}
	all, err := j.OfThing(c, in.Thing)
	all = slices.DeleteFunc(all, func(e shard.Entry[Execution]) bool {
		return !fits(in.Status, e.Record.Status) || !fits(in.ID, e.Key) || e.Key <= in.NextToken
	})
	page, next := registry.Slice(shard.Keys(all), in.Page)
	return iot.Object{"executionSummaries": iot.Map(all[:len(page)],
		func(e shard.Entry[Execution]) iot.Object {
			return iot.Object{"jobId": e.Key, "jobExecutionSummary": e.Record.overview()}
		})}.With("nextToken", next), err
}
