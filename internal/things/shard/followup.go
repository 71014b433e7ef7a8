package shard

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
)

// followUpGraceSeconds is how long the caller of an Op has for its follow-ups, before the shard's
// owner runs them.
const followUpGraceSeconds = 2

// A FollowUp is work outside a shard that a change in the shard needs. It is stored with the
// change, and runs before Op.Do returns. If it is interrupted or fails, the shard's owner retries
// it. So it may run twice, late, or concurrently with another one, and it must act on the present
// state.
type FollowUp[I any] struct {
	// service runs the transactions on the shards.
	service *Service
	// name identifies the function in the stored calls that are still to be run.
	name string
}

// task is one stored call of a FollowUp, a function that does work outside a shard after a
// transaction in the shard has committed.
type task struct {
	// ID is random, and identifies the task when it is done and is removed from the store.
	ID string `json:"id"`
	// Name is the name of the function to call.
	Name string `json:"name"`
	// Input is the function's argument, as JSON.
	Input json.RawMessage `json:"input"`
}

// outbox is the stored list of the tasks that transactions on one key, such as a thing's name, have
// left to be run after their commits, and that are not known to be done.
type outbox struct {
	// Tasks are in the order in which they were added.
	Tasks []task `json:"tasks"`
}

const outboxes = Table[outbox]("outbox")

// outboxOps is the part of a Service that runs follow-ups: functions that do work outside a shard
// after a transaction has committed. Each call is stored as a task in the outbox of the
// transaction's key until it is done.
type outboxOps struct {
	// followUps has the function of each FollowUp, by its name.
	followUps map[string]func(c iot.Call, key string, input json.RawMessage) error
	// removeTasks removes the tasks with the given ids from the outbox of a key.
	removeTasks Change[[]string]
	// outboxTimer runs the tasks that their callers have not finished in time.
	outboxTimer *Timer
}

// addOutbox registers the Op and the Timer of the outboxes.
func (s *Service) addOutbox() {
	s.followUps = make(map[string]func(iot.Call, string, json.RawMessage) error)
	s.removeTasks = NewChange(s, "settle", func(tx *Tx, ids []string) error {
		o := cmp.Or(outboxes.Get(tx), new(outbox))
		o.Tasks = slices.DeleteFunc(o.Tasks,
			func(t task) bool { return slices.Contains(ids, t.ID) })
		if len(o.Tasks) == 0 {
			o = nil
			s.outboxTimer.Set(tx, 0)
		}
		outboxes.Put(tx, o)
		return nil
	})
	s.outboxTimer = NewTimer(s, "outbox", time.Second, func(c iot.Call, key string) (bool, error) {
		o, err := outboxes.Read(s, c, key)
		if err == nil {
			err = s.runTasks(c, key, cmp.Or(o, new(outbox)).Tasks)
		}
		return false, err
	})
}

// NewFollowUp adds a FollowUp. Its name is stored. Call it before Start.
func NewFollowUp[I any](
	s *Service, name string, run func(c iot.Call, key string, in I) error,
) FollowUp[I] {
	s.followUps[name] = func(c iot.Call, key string, input json.RawMessage) error {
		var in I
		if err := json.Unmarshal(input, &in); err != nil {
			return err
		}
		return run(c, key, in)
	}
	return FollowUp[I]{s, name}
}

// Add schedules the FollowUp to run after the commit of tx, with the key of tx. It replaces a
// waiting task with the same input.
func (f FollowUp[I]) Add(tx *Tx, in I) {
	input, err := json.Marshal(in)
	tx.Fail(err)
	t := task{rand.Text(), f.name, input}
	o := cmp.Or(outboxes.Get(tx), new(outbox))
	tx.IgnoringLimits(func() {
		if len(o.Tasks) == 0 {
			f.service.outboxTimer.Set(tx, tx.Now.Unix()+1+followUpGraceSeconds)
		}
		o.Tasks = slices.DeleteFunc(o.Tasks, func(old task) bool {
			return old.Name == t.Name && slices.Equal(old.Input, t.Input)
		})
		o.Tasks = append(o.Tasks, t)
		outboxes.Put(tx, o)
	})
	tx.tasks = append(tx.tasks, t)
}

// runTasks runs tasks, and removes those that succeed from the outbox. It returns the first error.
func (s *Service) runTasks(c iot.Call, key string, tasks []task) error {
	var failure iot.FirstError
	var done []string
	for _, t := range tasks {
		var err error
		if run := s.followUps[t.Name]; run != nil {
			err = run(c, key, t.Input)
		} else {
			err = unknownOpError(t.Name)
		}
		failure.Add(err)
		if err == nil {
			done = append(done, t.ID)
		}
	}
	if len(done) > 0 || failure.Err() == nil {
		failure.Add(s.removeTasks.Do(c, key, done))
	}
	return failure.Err()
}

// runTasksOfResults runs the tasks of all results concurrently. keys has the key of each result.
func (s *Service) runTasksOfResults(c iot.Call, keys []string, results []opResult) error {
	g := s.newCallGroup()
	for i, r := range results {
		if len(r.Tasks) > 0 {
			g.run(func() error { return s.runTasks(c, keys[i], r.Tasks) })
		}
	}
	return g.Wait()
}
