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
	stepSize = 256  // things
	maxBurst = 5000 // milliseconds for which a rollout catches up
)

// progress is what is left to do for the status of a job.
type progress struct {
	Round  int      `json:"round"` // grows with each change of the status
	Things []string `json:"things,omitempty"`
	Groups []string `json:"groups,omitempty"`
	After  string   `json:"after,omitempty"` // in the first group, or among the executions
	Next   int64    `json:"next,omitempty"`  // when the rate allows the next thing
}

// step is the result of drive.
type step struct {
	UID      string
	Progress progress
	Done     bool
	Counts   Counts
}

// drive does the next step for a job. A step may be repeated.
func (j *Jobs) drive(c iot.Call, id string) (busy bool, err error) {
	job, err := Records.Read(j.s, c, id)
	if err != nil {
		return false, err
	}
	job = cmp.Or(job, new(Job))
	s := step{UID: job.UID, Progress: job.Progress}
	if s.Counts, err = j.Count(c, id); err != nil {
		return false, err
	}
	switch p := &s.Progress; {
	case job.Status == Canceled || job.Status == Deleting:
		busy, err = true, j.sweep(c, id, job, &s)
	case job.Status != InProgress:
		s.Done = true
	case slices.ContainsFunc(job.Settings.Abort.Criteria,
		func(a abortCriterion) bool { return a.isMet(s.Counts) }):
		_, err = j.CancelJob(c, &Cancellation{
			Deletion{JobID: JobID{id}}, "ABORTED", "the failures have reached the abort threshold",
		})
		return err == nil, err
	case len(p.Things)+len(p.Groups) > 0:
		if p.Next > clock.Now().UnixMilli() {
			return false, nil
		}
		busy, err = j.rollOut(c, id, job, p, job.Settings.perMinute(s.Counts))
	case job.Settings.Selection == isContinuous && len(job.Settings.Abort.Criteria) == 0,
		job.Settings.Selection == isSnapshot && s.Counts[Queued]+s.Counts[InProgress] == 0:
		s.Done = true
	default:
		return false, nil
	}
	if err == nil {
		err = j.advance.Do(c, id, s)
	}
	return busy && err == nil, err
}

// rollOut offers the job to as many things as the rate allows. It reports whether that allows more.
func (j *Jobs) rollOut(
	c iot.Call, id string, job *Job, p *progress, perMinute float64,
) (bool, error) {
	now, interval := clock.Now().UnixMilli(), 60_000/perMinute
	p.Next = max(cmp.Or(p.Next, now), now-maxBurst)
	n := int(min(stepSize, 1+(float64(now-p.Next)+0.5)/interval))
	things, o := []string(nil), job.offer(id)
	if len(p.Things) > 0 {
		n = min(n, len(p.Things))
		things, p.Things = p.Things[:n], p.Things[n:]
	} else {
		o.Group = p.Groups[0]
		page, err := j.members(c, job, o.Group, p.After, n+1)
		if err != nil {
			return false, err
		}
		if len(page) <= n {
			p.Groups, p.After = p.Groups[1:], ""
		} else {
			page, p.After = page[:n], page[n-1].Key
		}
		things = shard.Keys(slices.DeleteFunc(page, func(e shard.Entry[registry.Member]) bool {
			return job.Settings.Selection == isSnapshot && e.Record.Since > job.Created
		}))
	}
	_, err := j.enqueue.DoAll(c, things, o)
	p.Next += int64(math.Ceil(interval * float64(len(things))))
	return p.Next <= now, err
}

// members returns the first members of one of a job's groups that come after a name. There are none
// if the group was deleted, and its name now belongs to a group outside of the job's targets.
func (j *Jobs) members(
	c iot.Call, job *Job, name, after string, n int,
) ([]shard.Entry[registry.Member], error) {
	page, err := registry.Members.Of(name).Scan(j.s, c, "", after, n)
	if len(page) == 0 || job.hasGroup(name) {
		return page, err
	}
	// The group is read after its members, so it is not older than they are.
	group, err := registry.Groups.Read(j.s, c, name)
	if err != nil || group != nil && !slices.ContainsFunc(group.Parents, job.hasGroup) {
		return nil, err
	}
	return page, nil
}

// hasGroup reports whether the job names a group as a target.
func (job *Job) hasGroup(name string) bool {
	return slices.Contains(job.Targets, "thinggroup/"+name)
}

// sweep cancels or deletes some executions.
func (j *Jobs) sweep(c iot.Call, id string, job *Job, s *step) error {
	page, err := executions.Of(id).Scan(j.s, c, "", s.Progress.After, stepSize)
	if s.Done = len(page) == 0; s.Done {
		return err
	}
	s.Progress.After = page[len(page)-1].Key
	_, err = j.end.DoAll(c, shard.Keys(page), job.ending(id))
	return err
}

func (job *Job) ending(id string) ending {
	if job.Status == Deleting {
		return ending{Job: id, UID: job.UID, Force: true}
	}
	return ending{Job: id, UID: job.UID, Status: Canceled, Force: job.Forced}
}

// note stores a step, unless the status has changed meanwhile.
func (j *Jobs) note(tx *shard.Tx, s step) error {
	job := Records.Get(tx)
	if job == nil {
		j.driver.Set(tx, 0)
	}
	if job == nil || job.UID != s.UID || job.Progress.Round != s.Progress.Round {
		return nil
	}
	job.Progress = s.Progress
	if Records.Put(tx, job); !s.Done {
		return nil
	}
	if job.Status == InProgress && job.Settings.Selection == isSnapshot {
		j.setStatus(tx, job, Completed)
	}
	j.driver.Set(tx, 0)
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
		With("jobProcessDetails", s.Counts.details()))
	return nil
}
