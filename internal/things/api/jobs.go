package api

import (
	"cmp"
	"net/http"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/shard"
)

// ThingJob is a job for things.
type ThingJob struct {
	ID          string           `json:"id"`
	Status      string           `json:"status" enum:"IN_PROGRESS,COMPLETED,CANCELED,DELETION_IN_PROGRESS"`
	Selection   string           `json:"selection" enum:"SNAPSHOT,CONTINUOUS"`
	Description string           `json:"description,omitempty"`
	Comment     string           `json:"comment,omitempty" doc:"why it is canceled"`
	Targets     []string         `json:"targets" nullable:"false" doc:"thing/NAME or thinggroup/NAME"`
	Created     time.Time        `json:"created"`
	Updated     time.Time        `json:"updated"`
	RollingOut  bool             `json:"rolling_out" doc:"further things will get it"`
	Counts      map[string]int64 `json:"counts" doc:"its executions, by status"`
	Document    string           `json:"document,omitempty" doc:"not in lists; needs the scope payloads:read"`
}

// ThingJobPage is a part of the jobs, in the order of their ids.
type ThingJobPage struct {
	Items []ThingJob `json:"items" nullable:"false"`
	Next  string     `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// JobExecution is the latest attempt of a thing at a job.
type JobExecution struct {
	Job     string            `json:"job"`
	Thing   string            `json:"thing"`
	Status  string            `json:"status" enum:"QUEUED,IN_PROGRESS,SUCCEEDED,FAILED,REJECTED,TIMED_OUT,CANCELED,REMOVED"`
	Attempt int64             `json:"attempt" doc:"from 1"`
	Updated time.Time         `json:"updated"`
	Details map[string]string `json:"details,omitempty" doc:"from the device; needs the scope payloads:read"`
}

// JobExecutionPage is a part of a job's executions, in the order of their things.
type JobExecutionPage struct {
	Items []JobExecution `json:"items" nullable:"false"`
	Next  string         `json:"next,omitempty" doc:"the parameter after for the next page"`
}

type listQuery struct {
	Within
	Paging
}

// NamedJob are the parameters of an operation about one job.
type NamedJob struct {
	Within
	ID string `path:"id" maxLength:"64"`
}

type executionQuery struct {
	NamedJob
	Paging
	Status string `query:"status" enum:"QUEUED,IN_PROGRESS,SUCCEEDED,FAILED,REJECTED,TIMED_OUT,CANCELED,REMOVED"`
}

func (s *Sources) mountJobs(a *admin.API) {
	const all, one = "/thing-jobs", "/thing-jobs/{id}"
	add(a, s, accounts.ReadClients, describe(http.MethodGet, all, "list-thing-jobs",
		"List the jobs for things, with their progress"), s.listJobs)
	add(a, s, accounts.ReadClients, describe(http.MethodGet, one, "get-thing-job",
		"Get a job with its progress"), s.getJob)
	add(a, s, accounts.ReadClients, describe(http.MethodGet, one+"/executions",
		"list-job-executions", "List the things of a job"), s.listExecutions)
}

func (s *Sources) jobOf(c iot.Call, id string, j *jobs.Job) (ThingJob, error) {
	counts, err := s.Jobs.Count(c, id)
	return ThingJob{
		ID: id, Status: j.Status, Selection: j.Settings.Selection, Comment: j.Comment,
		Description: j.Settings.Description, Targets: j.Targets, Created: date(j.Created),
		Updated: date(j.Updated), Counts: counts,
		RollingOut: len(j.Progress.Things)+len(j.Progress.Groups) > 0,
	}, err
}

func (s *Sources) listJobs(c iot.Call, in *listQuery) (*response[ThingJobPage], error) {
	var failed error
	all, next, err := jobs.Records.List(s.Shards, c, "", in.page(),
		shard.Items(func(id string, j *jobs.Job) any {
			job, err := s.jobOf(c, id, j)
			failed = cmp.Or(failed, err)
			return job
		}))
	return &response[ThingJobPage]{ThingJobPage{items[ThingJob](all), next}}, cmp.Or(err, failed)
}

func (s *Sources) getJob(c iot.Call, in *NamedJob) (*response[ThingJob], error) {
	j, err := jobs.Records.Need(s.Shards, c, "job", in.ID)
	if err != nil {
		return nil, err
	}
	job, err := s.jobOf(c, in.ID, j)
	if err == nil && admin.CallerOf(c).May(accounts.ReadPayloads) {
		var o iot.Object
		o, err = s.Jobs.GetJobDocument(c, &jobs.JobID{ID: in.ID})
		job.Document, _ = o["document"].(string)
	}
	return &response[ThingJob]{job}, err
}

func executionOf(c iot.Call, job, thing string, e *jobs.Execution) JobExecution {
	out := JobExecution{job, thing, e.Status, e.Number, date(1000 * e.Updated), nil}
	if admin.CallerOf(c).May(accounts.ReadPayloads) {
		out.Details = e.Details
	}
	return out
}

func (s *Sources) listExecutions(
	c iot.Call, in *executionQuery,
) (*response[JobExecutionPage], error) {
	q := &jobs.ExecutionQuery{Page: in.page(), JobID: jobs.JobID{ID: in.ID}, Status: in.Status}
	all, next, err := s.Jobs.OfJob(c, q,
		func(thing string, e *jobs.Execution) any { return executionOf(c, in.ID, thing, e) })
	return &response[JobExecutionPage]{JobExecutionPage{items[JobExecution](all), next}}, err
}

func (s *Sources) jobsOf(c iot.Call, thing string) ([]JobExecution, error) {
	all, err := s.Jobs.OfThing(c, thing)
	return iot.Map(all, func(e shard.Entry[jobs.Execution]) JobExecution {
		return executionOf(c, e.Key, thing, e.Record)
	}), err
}
