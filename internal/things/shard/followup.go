package shard

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
)

const followUpTime = 2 // seconds for which the tasks of a request are left to it

// A FollowUp is what a change needs outside of its shard. It is stored with the change, and runs
// before Op.Do returns. If that is interrupted or fails, the shard's owner retries it. So it may
// run twice, late, and beside another one: it must act on the present state.
type FollowUp[I any] struct {
	s    *Service
	name string
}

// task is one call of a FollowUp.
type task struct {
	ID    string          `json:"id"`
	Name  string          `json:"name"`
	Input json.RawMessage `json:"input"`
}

// outbox has the tasks of a key that are not known to be done.
type outbox struct {
	Tasks []task `json:"tasks"`
}

const outboxes = Table[outbox]("outbox")

type outboxOps struct {
	followUps map[string]func(c iot.Call, key string, input json.RawMessage) error
	settle    Change[[]string]
	overdue   *Timer
}

func (s *Service) addOutbox() {
	s.followUps = make(map[string]func(iot.Call, string, json.RawMessage) error)
	s.settle = NewChange(s, "settle", func(tx *Tx, ids []string) error {
		o := cmp.Or(outboxes.Get(tx), new(outbox))
		o.Tasks = slices.DeleteFunc(o.Tasks,
			func(t task) bool { return slices.Contains(ids, t.ID) })
		if len(o.Tasks) == 0 {
			o = nil
			s.overdue.Set(tx, 0)
		}
		outboxes.Put(tx, o)
		return nil
	})
	s.overdue = NewTimer(s, "outbox", time.Second, func(c iot.Call, key string) (bool, error) {
		o, err := outboxes.Read(s, c, key)
		if err == nil {
			err = s.finish(c, key, cmp.Or(o, new(outbox)).Tasks)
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

// Add makes it follow the commit of tx, with the key of that. It replaces an equal one that waits.
func (f FollowUp[I]) Add(tx *Tx, in I) {
	input, err := json.Marshal(in)
	tx.Fail(err)
	t, o := task{rand.Text(), f.name, input}, cmp.Or(outboxes.Get(tx), new(outbox))
	tx.Regardless(func() {
		if len(o.Tasks) == 0 {
			f.s.overdue.Set(tx, tx.Now.Unix()+1+followUpTime)
		}
		o.Tasks = append(slices.DeleteFunc(o.Tasks, func(old task) bool {
			return old.Name == t.Name && slices.Equal(old.Input, t.Input)
		}), t)
		outboxes.Put(tx, o)
	})
	tx.tasks = append(tx.tasks, t)
}

// finish runs tasks, and removes those that succeed.
func (s *Service) finish(c iot.Call, key string, tasks []task) (failed error) {
	var done []string
	for _, t := range tasks {
		var err error
		if run := s.followUps[t.Name]; run != nil {
			err = run(c, key, t.Input)
		} else {
			err = lacks(t.Name)
		}
		if failed = cmp.Or(failed, err); err == nil {
			done = append(done, t.ID)
		}
	}
	if len(done) > 0 || failed == nil {
		failed = cmp.Or(failed, s.settle.Do(c, key, done))
	}
	return failed
}

// finishAll is finish for the results of requests.
func (s *Service) finishAll(c iot.Call, keys []string, results []result) error {
	g := s.newGroup()
	for i, r := range results {
		if len(r.Tasks) > 0 {
			g.run(func() error { return s.finish(c, keys[i], r.Tasks) })
		}
	}
	return g.Wait()
}
