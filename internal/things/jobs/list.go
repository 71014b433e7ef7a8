package jobs

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// ExecutionID has the parameters of the API call DescribeJobExecution.
type ExecutionID struct {
	JobID
	Thing string `json:"thingName"`
	// Number selects one of the thing's attempts at the job, which count from 1. Only the latest
	// one is kept, and 0 selects it.
	Number int64 `json:"executionNumber"`
}

// overview returns the execution as the control plane shows it.
func (e *Execution) overview() iot.Object {
	return iot.Object{
		"status": e.Status, "queuedAt": e.QueuedAt, "lastUpdatedAt": e.UpdatedAt,
		"executionNumber": e.Number, "retryAttempt": e.RetryCount,
	}.With("startedAt", e.StartedAt)
}

// DescribeJobExecution returns the latest attempt. Earlier ones are not kept.
func (j *Jobs) DescribeJobExecution(c iot.Call, in *ExecutionID) (iot.Object, error) {
	if err := iot.JobID.Check(in.ID); err != nil {
		return nil, err
	}
	e, err := executions.Of(in.ID).Read(j.shards, c, in.Thing)
	if err != nil {
		return nil, err
	}
	if !e.isVisible() || cmp.Or(in.Number, e.Number) != e.Number {
		return nil, iot.NotFound.Errorf("the thing has no such execution of the job %s", in.ID)
	}
	return iot.Object{"execution": e.overview().With("jobId", in.ID).
		With("thingArn", iot.ARN("thing/"+in.Thing)).With("versionNumber", e.Revision).
		With("forceCanceled", e.ForceCanceled).
		With("statusDetails", iot.Object{}.With("detailsMap", e.details()))}, nil
}

// ExecutionQuery has the parameters of the API calls that return lists of executions.
type ExecutionQuery struct {
	iot.Page
	JobID
	// Thing is the thing whose executions ListJobExecutionsForThing lists.
	Thing string `json:"thingName"`
	// Status limits the list to executions with this status. It may be empty.
	Status string `json:"status"`
}

// ExecutionsOfJob returns a page of a job's executions, in the order of their things.
func (j *Jobs) ExecutionsOfJob(
	c iot.Call, in *ExecutionQuery, item func(thing string, e *Execution) any,
) (items []any, next string, _ error) {
	if _, err := Records.Require(j.shards, c, "job", in.ID); err != nil {
		return nil, "", err
	}
	return executions.Of(in.ID).List(j.shards, c, "", in.Page,
		shard.Items(func(thing string, e *Execution) any {
			if !e.isVisible() || !matchesFilter(in.Status, e.Status) {
				return nil
			}
			return item(thing, e)
		}))
}

// ListJobExecutionsForJob is AWS's operation for ExecutionsOfJob.
func (j *Jobs) ListJobExecutionsForJob(c iot.Call, in *ExecutionQuery) (iot.Object, error) {
	items, next, err := j.ExecutionsOfJob(c, in, func(name string, e *Execution) any {
		return iot.Object{"thingArn": iot.ARN("thing/" + name), "jobExecutionSummary": e.overview()}
	})
	return iot.Object{"executionSummaries": items}.With("nextToken", next), err
}

// ExecutionsOfThing returns the pending executions of a thing and the last ended ones, by job id.
func (j *Jobs) ExecutionsOfThing(c iot.Call, thing string) ([]shard.Entry[Execution], error) {
	q, err := queues.Read(j.shards, c, thing)
	if q == nil {
		return nil, err
	}
	var all []shard.Entry[Execution]
	for _, id := range slices.Sorted(slices.Values(append(q.Pending, q.Ended...))) {
		e, err := executions.Of(id).Read(j.shards, c, thing)
		if err != nil {
			return nil, err
		}
		if e.isVisible() {
			all = append(all, shard.Entry[Execution]{Key: id, Record: e})
		}
	}
	return all, nil
}

// ListJobExecutionsForThing is AWS's operation for ExecutionsOfThing.
func (j *Jobs) ListJobExecutionsForThing(c iot.Call, in *ExecutionQuery) (iot.Object, error) {
	if _, err := registry.Things.Require(j.shards, c, "thing", in.Thing); err != nil {
		return nil, err
	}
	all, err := j.ExecutionsOfThing(c, in.Thing)
	all = slices.DeleteFunc(all, func(e shard.Entry[Execution]) bool {
		return !matchesFilter(in.Status, e.Record.Status) || !matchesFilter(in.ID, e.Key) ||
			e.Key <= in.NextToken
	})
	page, next := registry.PageOf(shard.Keys(all), in.Page)
	return iot.Object{"executionSummaries": iot.Map(all[:len(page)],
		func(e shard.Entry[Execution]) iot.Object {
			return iot.Object{"jobId": e.Key, "jobExecutionSummary": e.Record.overview()}
		})}.With("nextToken", next), err
}
