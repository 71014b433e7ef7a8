package api

import (
	"net/http"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/shard"
)

// ThingJob is a job as the admin API shows it.
type ThingJob struct {
	// ID is the id that the job was created with.
	ID string `json:"id"`
	// Status says whether the job is in progress, completed, canceled or being deleted.
	Status string `json:"status" enum:"IN_PROGRESS,COMPLETED,CANCELED,DELETION_IN_PROGRESS"`
	// Selection is CONTINUOUS if later members of the job's groups get it too, and otherwise
	// SNAPSHOT.
	Selection string `json:"selection" enum:"SNAPSHOT,CONTINUOUS"`
	// Description is the free text that the job was created with.
	Description string   `json:"description,omitempty"`
	Comment     string   `json:"comment,omitempty" doc:"why it is canceled"`
	Targets     []string `json:"targets" nullable:"false" doc:"thing/NAME or thinggroup/NAME"`
	// Created is when the job was created.
	Created time.Time `json:"created"`
	// Updated is when the job's status was last set.
	Updated    time.Time        `json:"updated"`
	RollingOut bool             `json:"rolling_out" doc:"further things will get it"`
	Counts     map[string]int64 `json:"counts" doc:"its executions, by status"`
	Document   string           `json:"document,omitempty" doc:"not in lists; needs the scope payloads:read"`
}

// ThingJobPage is a part of the jobs, in the order of their ids.
type ThingJobPage struct {
	// Items are the jobs of this page.
	Items []ThingJob `json:"items" nullable:"false"`
	Next  string     `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// JobExecution is the latest attempt of a thing at a job.
type JobExecution struct {
	// Job is the id of the job.
	Job string `json:"job"`
	// Thing is the name of the thing.
	Thing string `json:"thing"`
	// Status says how far the attempt has come, such as QUEUED, IN_PROGRESS, SUCCEEDED or FAILED.
	Status  string `json:"status" enum:"QUEUED,IN_PROGRESS,SUCCEEDED,FAILED,REJECTED,TIMED_OUT,CANCELED,REMOVED"`
	Attempt int64  `json:"attempt" doc:"from 1"`
	// Updated is when the execution was last changed.
	Updated time.Time         `json:"updated"`
	Details map[string]string `json:"details,omitempty" doc:"from the device; needs the scope payloads:read"`
}

// JobExecutionPage is a part of a job's executions, in the order of their things.
type JobExecutionPage struct {
	// Items are the executions of this page.
	Items []JobExecution `json:"items" nullable:"false"`
	Next  string         `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// listQuery has the parameters of a list without filters.
type listQuery struct {
	Within
	Paging
}

// NamedJob are the parameters of an operation about one job.
type NamedJob struct {
	Within
	// ID is the id of the job.
	ID string `path:"id" maxLength:"64"`
}

// executionQuery has the parameters of the list of a job's executions.
type executionQuery struct {
	NamedJob
	Paging
	// Status limits the list to executions with this status. It may be empty.
	Status string `query:"status" enum:"QUEUED,IN_PROGRESS,SUCCEEDED,FAILED,REJECTED,TIMED_OUT,CANCELED,REMOVED"`
}

func (s *Sources) mountJobs(a *admin.API) {
	const all, one = "/thing-jobs", "/thing-jobs/{id}"
	addOperation(a, s, accounts.ReadClients, operation(http.MethodGet, all, "list-thing-jobs",
		"List the jobs for things, with their progress"), s.listJobs)
	addOperation(a, s, accounts.ReadClients, operation(http.MethodGet, one, "get-thing-job",
		"Get a job with its progress"), s.getJob)
	addOperation(a, s, accounts.ReadClients, operation(http.MethodGet, one+"/executions",
		"list-job-executions", "List the things of a job"), s.listExecutions)
}

// describeJob returns a job as the API shows it, without its document.
func (s *Sources) describeJob(c iot.Call, id string, j *jobs.Job) (ThingJob, error) {
	counts, err := s.Jobs.Count(c, id)
	return ThingJob{
		ID: id, Status: j.Status, Selection: j.Settings.Selection, Comment: j.Comment,
		Description: j.Settings.Description, Targets: j.Targets, Created: timeOfMillis(j.Created),
		Updated: timeOfMillis(j.Updated), Counts: counts,
		RollingOut: len(j.Progress.Things)+len(j.Progress.Groups) > 0,
	}, err
}

func (s *Sources) listJobs(c iot.Call, in *listQuery) (*response[ThingJobPage], error) {
	var failure iot.FirstError
	all, next, err := jobs.Records.List(s.Shards, c, "", in.page(),
		shard.Items(func(id string, j *jobs.Job) any {
			job, err := s.describeJob(c, id, j)
			failure.Add(err)
			return job
		}))
	if err == nil {
		err = failure.Err()
	}
	return &response[ThingJobPage]{ThingJobPage{itemsAs[ThingJob](all), next}}, err
}

func (s *Sources) getJob(c iot.Call, in *NamedJob) (*response[ThingJob], error) {
	j, err := jobs.Records.Require(s.Shards, c, "job", in.ID)
	if err != nil {
		return nil, err
	}
	job, err := s.describeJob(c, in.ID, j)
	if err == nil && admin.CallerOf(c).May(accounts.ReadPayloads) {
		var o iot.Object
		o, err = s.Jobs.GetJobDocument(c, &jobs.JobID{ID: in.ID})
		job.Document, _ = o["document"].(string)
	}
	return &response[ThingJob]{job}, err
}

// describeExecution returns an execution as the API shows it. It leaves out the details unless the
// caller may read payloads.
func describeExecution(c iot.Call, job, thing string, e *jobs.Execution) JobExecution {
	out := JobExecution{
		Job:     job,
		Thing:   thing,
		Status:  e.Status,
		Attempt: e.Number,
		Updated: timeOfMillis(1000 * e.UpdatedAt),
	}
	if admin.CallerOf(c).May(accounts.ReadPayloads) {
		out.Details = e.Details
	}
	return out
}

func (s *Sources) listExecutions(
	c iot.Call, in *executionQuery,
) (*response[JobExecutionPage], error) {
	q := &jobs.ExecutionQuery{Page: in.page(), JobID: jobs.JobID{ID: in.ID}, Status: in.Status}
	all, next, err := s.Jobs.ExecutionsOfJob(c, q,
		func(thing string, e *jobs.Execution) any { return describeExecution(c, in.ID, thing, e) })
	return &response[JobExecutionPage]{JobExecutionPage{itemsAs[JobExecution](all), next}}, err
}

func (s *Sources) executionsOfThing(c iot.Call, thing string) ([]JobExecution, error) {
	all, err := s.Jobs.ExecutionsOfThing(c, thing)
	return iot.Map(all, func(e shard.Entry[jobs.Execution]) JobExecution {
		return describeExecution(c, e.Key, thing, e.Record)
	}), err
}
