package jobs

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// stepSize is the number of things that one step of a job handles.
	stepSize = 256
	// maxCatchUpMillis is how far behind its rate a rollout may be and still catch up.
	maxCatchUpMillis = 5000
)

// progress is the work that is left for the current status of a job: the rollout, or ending the
// executions. The work is done in steps, each of which handles some things.
type progress struct {
	// Generation is incremented when the job is updated or leaves the status InProgress, and with
	// each later change. A step that began in an earlier generation is discarded.
	Generation int `json:"round"`
	// Things has the things among the targets that have not got the job yet.
	Things []string `json:"things,omitempty"`
	// Groups has the groups whose members have not all got the job yet.
	Groups []string `json:"groups,omitempty"`
	// LastThing is the name of the last thing that was handled: among the members of the first
	// group during the rollout, and otherwise among the executions.
	LastThing string `json:"after,omitempty"`
	// NextOfferAt is when the rate of the rollout lets the next thing get the job, in milliseconds
	// since 1970. It is zero before the first step.
	NextOfferAt int64 `json:"next,omitempty"`
}

// step is the result of one step of a job's work, in which some things get the job or have their
// executions ended. It travels between nodes as JSON, so the names of its fields must stay.
type step struct {
	// UID is the random id of the job that the step was made for. It tells the job from earlier
	// jobs with the same name.
	UID string
	// Progress is the job's progress after the step.
	Progress progress
	// Done is true if no work is left for the job's status.
	Done bool
	// Counts are the numbers of executions before the step, for the event that reports the job's
	// end.
	Counts Counts
}

// runStep does the next piece of work for a job, and reports whether more can follow at once. A
// step is safe to repeat.
func (j *Jobs) runStep(c iot.Call, id string) (busy bool, err error) {
	job, err := Records.Read(j.shards, c, id)
	if err != nil {
		return false, err
	}
	job = cmp.Or(job, new(Job))
	total, err := j.countAll(c, id)
	if err != nil {
		return false, err
	}
	s := step{UID: job.UID, Progress: job.Progress, Counts: total.Counts}
	switch p := &s.Progress; {
	case job.Status == Canceled || job.Status == Deleting:
		busy = true
		err = j.endExecutions(c, id, job, &s)
	case job.Status != InProgress:
		s.Done = true
	case slices.ContainsFunc(job.Settings.Abort.Criteria,
		func(a abortCriterion) bool { return a.isMet(total) }):
		_, err = j.CancelJob(c, &Cancellation{
			Deletion{JobID: JobID{id}}, "ABORTED", "the failures have reached the abort threshold",
		})
		return err == nil, err
	case len(p.Things)+len(p.Groups) > 0:
		if p.NextOfferAt > clock.Now().UnixMilli() {
			return false, nil
		}
		busy, err = j.rollOut(c, id, job, p, job.Settings.perMinute(s.Counts))
	case job.Settings.Selection == selectionContinuous && len(job.Settings.Abort.Criteria) == 0,
		job.Settings.Selection == selectionSnapshot && s.Counts[Queued]+s.Counts[InProgress] == 0:
		s.Done = true
	default:
		return false, nil
	}
	if err == nil {
		err = j.saveStepOp.Do(c, id, s)
	}
	return busy && err == nil, err
}

// rollOut offers the job to as many things as the rate allows. It reports whether the rate allows
// more at once.
func (j *Jobs) rollOut(
	c iot.Call, id string, job *Job, p *progress, perMinute float64,
) (bool, error) {
	now := clock.Now().UnixMilli()
	interval := 60_000 / perMinute
	p.NextOfferAt = max(cmp.Or(p.NextOfferAt, now), now-maxCatchUpMillis)
	n := int(min(stepSize, 1+(float64(now-p.NextOfferAt)+0.5)/interval))
	var things []string
	o := job.offerFor(id)
	if len(p.Things) > 0 {
		n = min(n, len(p.Things))
		things = p.Things[:n]
		p.Things = p.Things[n:]
	} else {
		o.Group = p.Groups[0]
		page, err := j.members(c, job, o.Group, p.LastThing, n+1)
		if err != nil {
			return false, err
		}
		if len(page) <= n {
			p.Groups = p.Groups[1:]
			p.LastThing = ""
		} else {
			page = page[:n]
			p.LastThing = page[n-1].Key
		}
		things = shard.Keys(slices.DeleteFunc(page, func(e shard.Entry[registry.Member]) bool {
			return job.Settings.Selection == selectionSnapshot && e.Record.Since > job.Created
		}))
	}
	_, err := j.enqueueOp.DoAll(c, things, o)
	p.NextOfferAt += int64(math.Ceil(interval * float64(len(things))))
	return p.NextOfferAt <= now, err
}

// members returns the first members of one of a job's groups that come after a name. There are none
// if the group was deleted, and its name now belongs to a group outside of the job's targets.
func (j *Jobs) members(
	c iot.Call, job *Job, name, after string, n int,
) ([]shard.Entry[registry.Member], error) {
	page, err := registry.Members.Of(name).Scan(j.shards, c, "", after, n)
	if len(page) == 0 || job.hasGroup(name) {
		return page, err
	}
	// The group is read after its members, so it is not older than they are.
	group, err := registry.Groups.Read(j.shards, c, name)
	if err != nil || group != nil && !slices.ContainsFunc(group.Ancestors, job.hasGroup) {
		return nil, err
	}
	return page, nil
}

// hasGroup reports whether the job names a group as a target.
func (job *Job) hasGroup(name string) bool {
	return slices.Contains(job.Targets, "thinggroup/"+name)
}

// endExecutions cancels or deletes the next executions of a canceled or deleted job.
func (j *Jobs) endExecutions(c iot.Call, id string, job *Job, s *step) error {
	page, err := executions.Of(id).Scan(j.shards, c, "", s.Progress.LastThing, stepSize)
	s.Done = len(page) == 0
	if s.Done {
		return err
	}
	s.Progress.LastThing = page[len(page)-1].Key
	_, err = j.endExecutionOp.DoAll(c, shard.Keys(page), job.endingFor(id))
	return err
}

// endingFor returns the order that ends an execution of a canceled or deleted job.
func (job *Job) endingFor(id string) ending {
	if job.Status == Deleting {
		return ending{Job: id, UID: job.UID, Force: true}
	}
	return ending{Job: id, UID: job.UID, Status: Canceled, Force: job.ForceCanceled}
}

// saveStep stores the result of a step, unless the job's status has changed meanwhile. After the
// last step it publishes the job's event.
func (j *Jobs) saveStep(tx *shard.Tx, s step) error {
	job := Records.Get(tx)
	if job == nil {
		j.stepTimer.Set(tx, 0)
	}
	if job == nil || job.UID != s.UID || job.Progress.Generation != s.Progress.Generation {
		return nil
	}
	job.Progress = s.Progress
	Records.Put(tx, job)
	if !s.Done {
		return nil
	}
	if job.Status == InProgress && job.Settings.Selection == selectionSnapshot {
		j.setStatus(tx, job, Completed)
	}
	j.stepTimer.Set(tx, 0)
	operation := strings.ToLower(job.Status)
	switch job.Status {
	case InProgress:
		return nil
	case Deleting:
		operation = "deleted"
		Records.Put(tx, nil)
		documents.Put(tx, nil)
	}
	tx.PublishJSON("$aws/events/job/"+tx.Key+"/"+operation, job.summary(tx.Key).
		With("eventType", "JOB").With("eventId", registry.NewID()).
		With("operation", operation).With("targets", iot.Map(job.Targets, iot.ARN)).
		With("jobProcessDetails", s.Counts.processDetails()))
	return nil
}
