package jobs

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	maxPending = 100 // executions of a thing
	maxEnded   = 100 // that are listed for a thing
	maxNotify  = 10
)

// Execution is the latest attempt of a thing at a job. Times are in seconds since 1970.
type Execution struct {
	UID      string            `json:"uid"` // of the job
	Status   string            `json:"status"`
	Details  map[string]string `json:"details,omitempty"`
	Number   int64             `json:"number"`
	Revision int64             `json:"revision"`
	Queued   int64             `json:"queued"`
	Started  int64             `json:"started,omitempty"`
	Updated  int64             `json:"updated"`
	Forced   bool              `json:"forced,omitempty"`

	Timeout int64          `json:"timeout,omitempty"`  // seconds from Started
	StepEnd int64          `json:"step_end,omitempty"` // of a stepTimeoutInMinutes
	Retries map[string]int `json:"retries,omitempty"`  // that are left, by failure type
	Attempt int64          `json:"attempt,omitempty"`  // retries so far
	Created int64          `json:"created,omitempty"`  // of the job, in milliseconds
	Thing   string         `json:"thing,omitempty"`    // its id; a new thing may have the same name

	id string
}

// queue has the job ids of a thing's executions, the oldest first.
type queue struct {
	Pending []string `json:"pending"`
	Ended   []string `json:"ended"`
}

func (e *Execution) isPending() bool { return e.Status == Queued || e.Status == InProgress }

// deadline returns 0 if there is none.
func (e *Execution) deadline() int64 {
	switch {
	case e.Status != InProgress:
		return 0
	case e.Timeout == 0:
		return e.StepEnd
	}
	return min(e.Started+e.Timeout, cmp.Or(e.StepEnd, e.Started+e.Timeout))
}

type offer struct {
	Job       string
	Execution Execution
	Group     string // if not empty, the offer is only for its members
}

func (job *Job) offer(id string) offer {
	e := Execution{UID: job.UID, Created: job.Created, Retries: map[string]int{}}
	e.Timeout = 60 * job.Settings.Timeout.Minutes
	for _, r := range job.Settings.Retry.Criteria {
		e.Retries[r.Failure] = r.Retries
	}
	return offer{Job: id, Execution: e}
}

// ending ends an execution that is queued, and with Force one in progress. Without a Status it
// deletes any. With a UID it leaves that of another job with the same id.
type ending struct {
	Job, UID, Status string
	Force            bool
}

type executionOps struct {
	enqueue   shard.Change[offer]
	end       shard.Change[ending]
	deadlines *shard.Timer
}

func (j *Jobs) addExecutions() {
	j.enqueue = shard.NewChange(j.s, "enqueue-job", func(tx *shard.Tx, o offer) error {
		record := registry.Things.Get(tx)
		if o.Group == "" || record != nil && slices.Contains(record.Groups, o.Group) {
			j.change(tx, func(t *thing) { t.take(o, record) })
		}
		return nil
	})
	j.end = shard.NewChange(j.s, "end-job", func(tx *shard.Tx, in ending) error {
		j.change(tx, func(t *thing) { t.end(in) })
		return nil
	})
	j.deadlines = shard.NewTxTimer(j.s, "deadlines", 5*time.Second, func(tx *shard.Tx) {
		j.change(tx, func(t *thing) {
			for _, e := range t.pending() {
				if at := e.deadline(); at != 0 && at <= tx.Now.Unix() {
					t.set(e, TimedOut)
				}
			}
		})
	})
}

func get(tx *shard.Tx, id string) *Execution {
	e := executions.Of(id).Get(tx)
	if e != nil {
		e.id = id
	}
	return e
}

// thing changes the executions of the thing of a Tx.
type thing struct {
	*shard.Tx
	Pending, Ended []string
}

func thingOf(tx *shard.Tx) *thing {
	q := cmp.Or(queues.Get(tx), new(queue))
	return &thing{tx, q.Pending, q.Ended}
}

// pending returns the next execution first.
func (t *thing) pending() []*Execution {
	all := iot.Map(t.Pending, func(id string) *Execution { return get(t.Tx, id) })
	all = slices.DeleteFunc(all, func(e *Execution) bool { return e == nil })
	slices.SortStableFunc(all, func(a, b *Execution) int { // IN_PROGRESS comes before QUEUED
		return cmp.Or(strings.Compare(a.Status, b.Status), cmp.Compare(a.Queued, b.Queued),
			cmp.Compare(a.Created, b.Created))
	})
	return all
}

// change calls fn, and tells the thing what is new.
func (j *Jobs) change(tx *shard.Tx, fn func(*thing)) {
	t := thingOf(tx)
	before := t.pending()
	fn(t)
	var q *queue
	if len(t.Pending)+len(t.Ended) > 0 {
		q = &queue{t.Pending, t.Ended[max(len(t.Ended)-maxEnded, 0):]}
	}
	queues.Put(tx, q)
	after, due := t.pending(), int64(0)
	j.notify(tx, before, after)
	for _, e := range after {
		if at := e.deadline(); at != 0 {
			due = min(at, cmp.Or(due, at))
		}
	}
	j.deadlines.Set(tx, due)
}

func (j *Jobs) notify(tx *shard.Tx, before, after []*Execution) {
	topic := "$aws/things/" + tx.Key + "/jobs/notify"
	isNew := func(e *Execution) bool { return !slices.ContainsFunc(before, e.isSame) }
	if len(before) != len(after) || slices.ContainsFunc(after, isNew) {
		byStatus := map[string][]iot.Object{}
		for _, e := range after[:min(len(after), maxNotify)] {
			byStatus[e.Status] = append(byStatus[e.Status], e.summary())
		}
		tx.PublishJSON(topic, iot.Object{"jobs": byStatus})
	}
	switch {
	case len(after) > 0 && (len(before) == 0 || !after[0].isSame(before[0])):
		next := after[0].describe(tx)
		next["jobDocument"] = json.RawMessage(j.document(tx, after[0]))
		tx.PublishJSON(topic+"-next", iot.Object{"execution": next})
	case len(after) == 0 && len(before) > 0:
		tx.PublishJSON(topic+"-next", iot.Object{})
	}
}

func (e *Execution) isSame(other *Execution) bool {
	return e.id == other.id && e.Number == other.Number
}

// take queues an offer, unless the thing has had it. Without a record the thing is deleted.
func (t *thing) take(o offer, record *registry.Thing) {
	old, e := cmp.Or(get(t.Tx, o.Job), new(Execution)), &o.Execution
	e.id, e.Status, e.Number = o.Job, old.Status, old.Number
	switch had := old.UID == e.UID; {
	case record == nil && !had:
		e.Number, e.Queued = e.Number+1, t.Now.Unix()
		t.set(e, Removed)
	case record != nil && (!had || old.Status == Removed || old.Thing != record.ID):
		e.Thing = record.ID
		if t.queue(e); len(t.Pending) > maxPending {
			e.Details = map[string]string{"reason": "the thing has too many pending jobs"}
			t.set(e, Rejected)
		}
	}
}

// queue begins an attempt.
func (t *thing) queue(e *Execution) {
	e.Number, e.Revision, e.Queued = e.Number+1, 0, t.Now.Unix()
	e.Started, e.StepEnd, e.Details = 0, 0, nil
	t.set(e, Queued)
}

// set stores an execution with a status. The empty one deletes it.
func (t *thing) set(e *Execution, status string) {
	if e.Status != status {
		count(t.Tx, e.id, e.Status, status)
	}
	e.Status, e.Revision, e.Updated = status, e.Revision+1, t.Now.Unix()
	if status == InProgress {
		e.Started = cmp.Or(e.Started, e.Updated)
	}
	executions.Of(e.id).Put(t.Tx, e)
	isIt := func(id string) bool { return id == e.id }
	if t.Ended = slices.DeleteFunc(t.Ended, isIt); e.isPending() {
		if !slices.Contains(t.Pending, e.id) {
			t.Pending = append(t.Pending, e.id)
		}
		return
	}
	if t.Pending = slices.DeleteFunc(t.Pending, isIt); status == "" {
		executions.Of(e.id).Put(t.Tx, nil)
		return
	}
	t.Ended = append(t.Ended, e.id)
	operation := strings.ToLower(status)
	t.PublishJSON("$aws/events/jobExecution/"+e.id+"/"+operation, iot.Object{
		"eventType": "JOB_EXECUTION", "eventId": registry.NewID(), "operation": operation,
		"jobId": e.id, "thingArn": iot.ARN("thing/" + t.Key), "status": status,
		"executionNumber": e.Number,
	}.With("statusDetails", e.details()))
	t.retry(*e)
}

func (t *thing) retry(e Execution) {
	for _, failure := range []string{e.Status, anyFailure} {
		if (e.Status == Failed || e.Status == TimedOut) && e.Retries[failure] > 0 {
			e.Retries[failure]--
			e.Attempt++
			t.queue(&e)
			return
		}
	}
}

func (t *thing) end(in ending) {
	switch e := get(t.Tx, in.Job); {
	case e == nil || cmp.Or(in.UID, e.UID) != e.UID:
	case in.Status == "" || e.Status == Queued || e.Status == InProgress && in.Force:
		e.Forced = in.Status == Canceled && e.Status == InProgress
		t.set(e, in.Status)
	case e.Status == InProgress: // it may finish, but is not retried
		e.Retries = nil
		executions.Of(e.id).Put(t.Tx, e)
	}
}

// details returns nil if there are none.
func (e *Execution) details() any {
	if len(e.Details) == 0 {
		return nil
	}
	return e.Details
}

func (e *Execution) summary() iot.Object {
	return iot.Object{
		"jobId": e.id, "queuedAt": e.Queued, "lastUpdatedAt": e.Updated,
		"executionNumber": e.Number, "versionNumber": e.Revision,
	}.With("startedAt", e.Started)
}

func (e *Execution) describe(tx *shard.Tx) iot.Object {
	o := e.summary().With("thingName", tx.Key).With("status", e.Status).
		With("statusDetails", e.details())
	if at := e.deadline(); at != 0 {
		o["approximateSecondsBeforeTimedOut"] = max(at-tx.Now.Unix(), 0)
	}
	return o
}

func (e *Execution) state() iot.Object {
	return iot.Object{"status": e.Status, "versionNumber": e.Revision}.
		With("statusDetails", e.details())
}
