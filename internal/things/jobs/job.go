package jobs

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	maxDocument   = 32 << 10
	maxTargets    = 100
	maxContinuous = 100 // jobs of a tenant that are in progress
)

// Job is the record of a job. Times are in milliseconds since 1970.
type Job struct {
	UID      string   `json:"uid"` // tells it from earlier jobs with its id
	Status   string   `json:"status"`
	Targets  []string `json:"targets"` // thing/NAME or thinggroup/NAME
	Settings Settings `json:"settings"`
	Created  int64    `json:"created"`
	Updated  int64    `json:"updated"`

	Forced  bool   `json:"forced,omitempty"`
	Reason  string `json:"reason,omitempty"`
	Comment string `json:"comment,omitempty"`

	Progress progress `json:"progress"`
}

// JobID is the input of the operations that need only the id of a job.
type JobID struct {
	ID string `json:"jobId"`
}

// NewJob is the input of CreateJob.
type NewJob struct {
	JobID
	Targets  []string `json:"targets"`
	Document string   `json:"document"`
	Settings
}

// Deletion is the input of DeleteJob.
type Deletion struct {
	JobID
	Force bool `json:"force"`
}

// Cancellation is the input of CancelJob.
type Cancellation struct {
	Deletion
	Reason  string `json:"reasonCode"`
	Comment string `json:"comment"`
}

type creation struct {
	Job      *Job
	Document string
}

type jobOps struct {
	create  shard.Change[creation]
	cancel  *shard.Op[*Cancellation, *Job]
	remove  shard.Change[bool]
	advance shard.Change[step]
	driver  *shard.Timer
}

func (j *Jobs) addJobs() {
	j.create = shard.NewChange(j.s, "create-job", func(tx *shard.Tx, in creation) error {
		if old := Records.Get(tx); old != nil && old.UID == in.Job.UID {
			return nil // a retry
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
	j.cancel = shard.NewOp(j.s, "cancel-job", j.cancelJob)
	j.remove = shard.NewChange(j.s, "delete-job", func(tx *shard.Tx, force bool) error {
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
	j.advance = shard.NewChange(j.s, "advance-job", j.note)
}

func (j *Jobs) cancelJob(tx *shard.Tx, in *Cancellation) (*Job, error) {
	job := Records.Get(tx)
	switch {
	case job == nil:
		return nil, iot.Missing("job", tx.Key)
	case job.Status != InProgress && job.Status != Canceled:
		return nil, iot.InvalidRequest.Errorf("the job is %s", job.Status)
	case len(in.Reason) > 128 || len(in.Comment) > 2028:
		return nil, iot.InvalidRequest.Errorf("the reasonCode or the comment is too long")
	}
	job.Forced = job.Forced || in.Force
	job.Reason, job.Comment = cmp.Or(in.Reason, job.Reason), cmp.Or(in.Comment, job.Comment)
	j.setStatus(tx, job, Canceled)
	return job, nil
}

// setStatus stores a job, and begins the work that follows from its status.
func (j *Jobs) setStatus(tx *shard.Tx, job *Job, status string) {
	job.Status, job.Updated = status, tx.Now.UnixMilli()
	if status != InProgress {
		job.Progress = progress{Round: job.Progress.Round + 1}
		continuous.Put(tx, nil)
	} else if job.Settings.Selection == isContinuous {
		continuous.Put(tx, job)
	}
	Records.Put(tx, job)
	j.driver.Set(tx, 1)
}

// CreateJob returns before the rollout begins.
func (j *Jobs) CreateJob(c iot.Call, in *NewJob) (iot.Object, error) {
	if err := cmp.Or(iot.JobID.Check(in.ID), in.check(), in.Settings.check()); err != nil {
		return nil, err
	}
	job := &Job{UID: registry.NewID(), Settings: in.Settings}
	job.Targets = iot.Map(in.Targets, iot.Resource)
	for _, target := range job.Targets {
		if err := j.addTarget(c, &job.Progress, target); err != nil {
			return nil, err
		}
	}
	if in.Selection == isContinuous {
		if all, err := continuous.Scan(j.s, c, "", "", maxContinuous); err != nil {
			return nil, err
		} else if len(all) == maxContinuous {
			return nil, iot.LimitExceeded.Errorf("expected at most %d continuous jobs",
				maxContinuous)
		}
	}
	return job.name(in.ID), j.create.Do(c, in.ID, creation{job, in.Document})
}

func (in *NewJob) check() error {
	in.Document = strings.TrimPrefix(in.Document, "\ufeff")
	if err := iot.CheckDepth([]byte(in.Document)); err != nil {
		return err
	}
	switch {
	case len(in.Targets) == 0 || len(in.Targets) > maxTargets:
		return iot.InvalidRequest.Errorf("expected 1 to %d targets", maxTargets)
	case len(in.Document) > maxDocument || !json.Valid([]byte(in.Document)) ||
		!strings.HasPrefix(strings.TrimSpace(in.Document), "{"):
		return iot.InvalidRequest.Errorf("expected a document that is a JSON object of at most 32 KiB")
	case strings.Count(in.Document, "[")+strings.Count(in.Document, "{") > 5000:
		return iot.InvalidRequest.Errorf("expected a document with at most 5,000 objects and arrays")
	case strings.Contains(in.Document, "${aws:iot:"):
		return iot.InvalidRequest.Errorf("Unio does not fill in ${aws:iot:...}: put the value there")
	}
	return nil
}

func (j *Jobs) addTarget(c iot.Call, p *progress, target string) error {
	switch kind, name, _ := strings.Cut(target, "/"); kind {
	case "thing":
		p.Things = append(p.Things, name)
		_, err := registry.Things.Need(j.s, c, "thing", name)
		return err
	case "thinggroup":
		family, err := j.registry.WithDescendants(c, name)
		p.Groups = slices.Compact(slices.Sorted(slices.Values(append(p.Groups, family...))))
		return err
	}
	return iot.InvalidRequest.Errorf("expected the ARN of a thing or a group, not %.140q", target)
}

func (job *Job) name(id string) iot.Object {
	return iot.Object{"jobId": id, "jobArn": iot.ARN("job/" + id)}.
		With("description", job.Settings.Description)
}

func (job *Job) summary(id string) iot.Object {
	o := job.name(id).With("status", job.Status).With("targetSelection", job.Settings.Selection).
		With("createdAt", job.Created/1000).With("lastUpdatedAt", job.Updated/1000)
	if job.Status == Completed {
		o["completedAt"] = job.Updated / 1000
	}
	return o
}

func (c Counts) details() iot.Object {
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
	job, err := Records.Need(j.s, c, "job", in.ID)
	if err != nil {
		return nil, err
	}
	counts, err := j.Count(c, in.ID)
	o := job.summary(in.ID).With("targets", iot.Map(job.Targets, iot.ARN)).
		With("forceCanceled", job.Forced).With("reasonCode", job.Reason).
		With("comment", job.Comment).With("jobProcessDetails", counts.details())
	settings, failed := json.Marshal(job.Settings)
	err = cmp.Or(err, failed, json.Unmarshal(settings, &o))
	return iot.Object{"job": o}, err
}

// GetJobDocument returns the text.
func (j *Jobs) GetJobDocument(c iot.Call, in *JobID) (iot.Object, error) {
	d, err := documents.Need(j.s, c, "job", in.ID)
	if err != nil {
		return nil, err
	}
	return iot.Object{"document": d.Text}, nil
}

// JobQuery is the input of ListJobs.
type JobQuery struct {
	iot.Page
	Status    string `json:"status"`
	Selection string `json:"targetSelection"`
	Group     string `json:"thingGroupName"`
}

// ListJobs returns jobs in the order of their ids.
func (j *Jobs) ListJobs(c iot.Call, in *JobQuery) (iot.Object, error) {
	items, next, err := Records.List(j.s, c, "", in.Page, shard.Items(func(id string, x *Job) any {
		if !fits(in.Status, x.Status) || !fits(in.Selection, x.Settings.Selection) ||
			in.Group != "" && !x.hasGroup(in.Group) {
			return nil
		}
		return x.summary(id)
	}))
	return iot.Object{"jobs": items}.With("nextToken", next), err
}

func fits(wanted, found string) bool { return wanted == "" || wanted == found }

// CancelJob ends the rollout. The queued executions are canceled afterwards, and with force those
// in progress.
func (j *Jobs) CancelJob(c iot.Call, in *Cancellation) (iot.Object, error) {
	job, err := j.cancel.Do(c, in.ID, in)
	if err != nil {
		return nil, err
	}
	return job.name(in.ID), nil
}

// DeleteJob begins to delete a job with its executions.
func (j *Jobs) DeleteJob(c iot.Call, in *Deletion) (iot.Object, error) {
	return nil, j.remove.Do(c, in.ID, in.Force)
}
