package jobs

import (
	"cmp"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// maxTargets is the number of targets of one job.
	maxTargets = 100
	// maxContinuous is the number of continuous jobs that a tenant may have in progress.
	maxContinuous = 100
)

// Job is the stored form of a job.
type Job struct {
	// UID is random, and distinguishes the job from earlier jobs with the same id.
	UID string `json:"uid"`
	// Status is InProgress, Completed, Canceled or Deleting.
	Status string `json:"status"`
	// Targets has the things and groups that get the job, as thing/NAME or thinggroup/NAME.
	Targets []string `json:"targets"`
	// Settings are the options that the job was created with, such as its rate of rollout, its
	// timeout and its retries.
	Settings Settings `json:"settings"`
	// Source is the URL from which the document was read. It is empty if the request had it.
	Source string `json:"source,omitempty"`
	// Template is the id of the template that the job was made from, or empty.
	Template string `json:"template,omitempty"`
	// Created is when the job was created, in milliseconds since 1970.
	Created int64 `json:"created"`
	// Updated is when the status was last set, in milliseconds since 1970.
	Updated int64 `json:"updated"`

	// ForceCanceled is true if the job's cancellation also ends the executions in progress.
	ForceCanceled bool `json:"forced,omitempty"`
	// ReasonCode is the code that was given when the job was canceled.
	ReasonCode string `json:"reason,omitempty"`
	// Comment is the text that was given when the job was canceled.
	Comment string `json:"comment,omitempty"`

	// Progress says which things still have to get the job or, after it was canceled or deleted,
	// how far the ending of its executions has come.
	Progress progress `json:"progress"`
}

// JobID has the parameters of the API calls that need only the id of a job.
type JobID struct {
	ID string `json:"jobId"`
}

// NewJob has the parameters of the API call CreateJob.
type NewJob struct {
	JobID
	// Targets has the ARNs of things and groups.
	Targets []string `json:"targets"`
	// TemplateARN names a template that has the defaults for the other parameters. It may be empty.
	TemplateARN string `json:"jobTemplateArn"`
	Content
	Settings
}

// Deletion has the parameters of the API call DeleteJob.
type Deletion struct {
	JobID
	// Force lets DeleteJob delete a job in progress, and CancelJob cancel executions in progress.
	Force bool `json:"force"`
}

// Cancellation has the parameters of the API call CancelJob.
type Cancellation struct {
	Deletion
	// ReasonCode is a short code for why the job is canceled. It may be empty.
	ReasonCode string `json:"reasonCode"`
	// Comment is free text about why the job is canceled.
	Comment string `json:"comment"`
}

// creation has what is needed to store a new job. It travels between nodes as JSON, so the names of
// its fields must stay.
type creation struct {
	// Job is the new job, still without its status and times.
	Job *Job
	// Document is the text of the job's document.
	Document string
}

// jobOps are the transactions on a job. Each runs on the node that owns the shard of the job's id.
type jobOps struct {
	// createJobOp stores a new job, and starts its rollout.
	createJobOp shard.Change[creation]
	// updateJobOp replaces options of a job.
	updateJobOp shard.Change[Options]
	// cancelJobOp gives a job the status Canceled, and returns it.
	cancelJobOp *shard.Op[*Cancellation, *Job]
	// deleteJobOp marks a job as being deleted. If its argument is true, it does so even for a job
	// in progress.
	deleteJobOp shard.Change[bool]
	// saveStepOp stores the job's progress after a step, in which some things have got the job or
	// have had their executions ended.
	saveStepOp shard.Change[step]
	// stepTimer runs the next step of each job that still has to be rolled out, or whose executions
	// still have to be ended.
	stepTimer *shard.Timer
}

func (j *Jobs) registerJobOps() {
	j.createJobOp = shard.NewChange(j.shards, "create-job", func(tx *shard.Tx, in creation) error {
		if old := Records.Get(tx); old != nil && old.UID == in.Job.UID {
			// This is a retry of a call that has succeeded.
			return nil
		} else if old != nil && old.Status == Deleting {
			return iot.Exists.Errorf("the job %s is being deleted: retry later", tx.Key)
		} else if old != nil {
			return iot.Exists.Errorf("the job %s exists", tx.Key)
		}
		in.Job.Created = tx.Now.UnixMilli()
		documents.Put(tx, &document{in.Document})
		j.setStatus(tx, in.Job, InProgress)
		return nil
	})
	j.updateJobOp = shard.NewChange(j.shards, "update-job", j.updateJob)
	j.cancelJobOp = shard.NewOp(j.shards, "cancel-job", j.cancelJob)
	j.deleteJobOp = shard.NewChange(j.shards, "delete-job", func(tx *shard.Tx, force bool) error {
		switch job := Records.Get(tx); {
		case job == nil:
			return iot.Missing("job", tx.Key)
		case job.Status == InProgress && !force:
			return iot.InvalidTransition.Errorf("the job is in progress: cancel it, or use force")
		default:
			j.setStatus(tx, job, Deleting)
			return nil
		}
	})
	j.saveStepOp = shard.NewChange(j.shards, "advance-job", j.saveStep)
}

func (j *Jobs) cancelJob(tx *shard.Tx, in *Cancellation) (*Job, error) {
	job := Records.Get(tx)
	switch {
	case job == nil:
		return nil, iot.Missing("job", tx.Key)
	case job.Status != InProgress && job.Status != Canceled:
		return nil, iot.InvalidRequest.Errorf("the job is %s", job.Status)
	case len(in.ReasonCode) > 128 || len(in.Comment) > 2028:
		return nil, iot.InvalidRequest.Errorf("the reasonCode or the comment is too long")
	}
	job.ForceCanceled = job.ForceCanceled || in.Force
	job.ReasonCode = cmp.Or(in.ReasonCode, job.ReasonCode)
	job.Comment = cmp.Or(in.Comment, job.Comment)
	j.setStatus(tx, job, Canceled)
	return job, nil
}

// setStatus stores a job, and begins the work that follows from its status.
func (j *Jobs) setStatus(tx *shard.Tx, job *Job, status string) {
	job.Status = status
	job.Updated = tx.Now.UnixMilli()
	if status != InProgress {
		job.Progress = progress{Generation: job.Progress.Generation + 1}
		continuousJobs.Put(tx, nil)
	} else if job.Settings.Selection == selectionContinuous {
		continuousJobs.Put(tx, job)
	}
	Records.Put(tx, job)
	// A time in the past makes the next step due at once.
	j.stepTimer.Set(tx, 1)
}

// CreateJob creates a job, and returns before its rollout begins.
func (j *Jobs) CreateJob(c iot.Call, in *NewJob) (iot.Object, error) {
	in.Selection = cmp.Or(in.Selection, selectionSnapshot)
	if err := j.checkNewJob(in); err != nil {
		return nil, err
	}
	t, templateID, err := j.findTemplate(c, in.TemplateARN)
	if err != nil {
		return nil, err
	}
	if err := j.override(c, t, in.Content, in.Options); err != nil {
		return nil, err
	}
	job := &Job{
		UID: registry.NewID(), Settings: Settings{in.Selection, t.Options},
		Source: t.Content.Source, Template: templateID,
	}
	job.Targets = iot.Map(in.Targets, iot.Resource)
	for _, target := range job.Targets {
		if err := j.addTarget(c, &job.Progress, target); err != nil {
			return nil, err
		}
	}
	if in.Selection == selectionContinuous {
		if all, err := continuousJobs.Scan(j.shards, c, "", "", maxContinuous); err != nil {
			return nil, err
		} else if len(all) == maxContinuous {
			return nil, iot.LimitExceeded.Errorf("expected at most %d continuous jobs",
				maxContinuous)
		}
	}
	return job.identity(in.ID), j.createJobOp.Do(c, in.ID, creation{job, t.Content.Document})
}

// checkNewJob checks the parameters that a template cannot have.
func (j *Jobs) checkNewJob(in *NewJob) error {
	if err := iot.JobID.Check(in.ID); err != nil {
		return err
	}
	switch {
	case len(in.Targets) == 0 || len(in.Targets) > maxTargets:
		return iot.InvalidRequest.Errorf("expected 1 to %d targets", maxTargets)
	case in.Selection != selectionSnapshot && in.Selection != selectionContinuous:
		return iot.InvalidRequest.Errorf("expected the targetSelection SNAPSHOT or CONTINUOUS")
	}
	return nil
}

// addTarget adds a thing, or a group with all groups below it, to the work of a new rollout.
func (j *Jobs) addTarget(c iot.Call, p *progress, target string) error {
	switch kind, name, _ := strings.Cut(target, "/"); kind {
	case "thing":
		p.Things = append(p.Things, name)
		_, err := registry.Things.Require(j.shards, c, "thing", name)
		return err
	case "thinggroup":
		family, err := j.registry.WithDescendants(c, name)
		p.Groups = slices.Compact(slices.Sorted(slices.Values(append(p.Groups, family...))))
		return err
	}
	return iot.InvalidRequest.Errorf("expected the ARN of a thing or a group, not %.140q", target)
}

// identity returns the members that identify a job in a response.
func (job *Job) identity(id string) iot.Object {
	return iot.Object{"jobId": id, "jobArn": iot.ARN("job/" + id)}.
		With("description", job.Settings.Description)
}

// summary returns the job as a list shows it.
func (job *Job) summary(id string) iot.Object {
	o := job.identity(id).With("status", job.Status).With("targetSelection",
		job.Settings.Selection).
		With("createdAt", job.Created/1000).With("lastUpdatedAt", job.Updated/1000)
	if job.Status == Completed {
		o["completedAt"] = job.Updated / 1000
	}
	return o
}

// processDetails returns the counts as AWS's jobProcessDetails.
func (c Counts) processDetails() iot.Object {
	o := iot.Object{}
	for status, name := range map[string]string{
		Queued: "Queued", InProgress: "InProgress", Succeeded: "Succeeded", Failed: "Failed",
		Rejected: "Rejected", TimedOut: "TimedOut", Canceled: "Canceled", Removed: "Removed",
	} {
		o["numberOf"+name+"Things"] = c[status]
	}
	return o
}

// DescribeJob returns a job with the numbers of its executions.
func (j *Jobs) DescribeJob(c iot.Call, in *JobID) (iot.Object, error) {
	job, err := Records.Require(j.shards, c, "job", in.ID)
	if err != nil {
		return nil, err
	}
	counts, err := j.Count(c, in.ID)
	if err != nil {
		return nil, err
	}
	o := job.summary(in.ID).With("targets", iot.Map(job.Targets, iot.ARN)).
		With("forceCanceled", job.ForceCanceled).With("reasonCode", job.ReasonCode).
		With("comment", job.Comment).With("jobProcessDetails", counts.processDetails())
	if job.Template != "" {
		o["jobTemplateArn"] = templateARN(job.Template)
	}
	return iot.Object{"job": o}.With("documentSource", job.Source), addMembers(o, job.Settings)
}

// JobQuery has the parameters of the API call ListJobs.
type JobQuery struct {
	iot.Page
	// Status limits the list to jobs with this status. It may be empty.
	Status string `json:"status"`
	// Selection limits the list to the jobs that also go to later members of their groups
	// (CONTINUOUS), or to the others (SNAPSHOT). It may be empty.
	Selection string `json:"targetSelection"`
	// Group limits the list to jobs that name this group as a target. It may be empty.
	Group string `json:"thingGroupName"`
}

// ListJobs returns jobs in the order of their ids.
func (j *Jobs) ListJobs(c iot.Call, in *JobQuery) (iot.Object, error) {
	items, next, err := Records.List(j.shards, c, "", in.Page,
		shard.Items(func(id string, x *Job) any {
			if !matchesFilter(in.Status, x.Status) ||
				!matchesFilter(in.Selection, x.Settings.Selection) ||
				in.Group != "" && !x.hasGroup(in.Group) {
				return nil
			}
			return x.summary(id)
		}))
	return iot.Object{"jobs": items}.With("nextToken", next), err
}

// matchesFilter reports whether a value passes a filter of a list. An empty filter passes
// everything.
func matchesFilter(wanted, found string) bool { return wanted == "" || wanted == found }

// CancelJob ends the rollout. The queued executions are canceled afterwards, and with force those
// in progress.
func (j *Jobs) CancelJob(c iot.Call, in *Cancellation) (iot.Object, error) {
	job, err := j.cancelJobOp.Do(c, in.ID, in)
	if err != nil {
		return nil, err
	}
	return job.identity(in.ID), nil
}

// DeleteJob begins to delete a job with its executions.
func (j *Jobs) DeleteJob(c iot.Call, in *Deletion) (iot.Object, error) {
	return nil, j.deleteJobOp.Do(c, in.ID, in.Force)
}
