package flow

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A stage gives a flow its state: see ADR 125. It has a mailbox and a runner as an action does,
// with one worker. That applies the statement, and gives the results to a mode.Table. One Unit then
// settles the messages, stores the state, and publishes what the Table yields to the actions.
type stage struct {
	r *runner

	keys, silentKeys atomic.Int64
	hint             atomic.Pointer[string] // See mode.Table.Hint.

	mu    sync.Mutex  // guards the following, and is not held while anything waits
	table *mode.Table // nil: the stage does not run on this node
	wake  func()      // makes the worker look at the table
	// awaitingSave get the result of the next commit, which must have the state.
	awaitingSave []chan<- error
}

const (
	// stageBatchBytes is about how much one Unit of a stage holds.
	stageBatchBytes = 1 << 20
	// saveInterval is how long changes from messages at QoS 0 may be only in memory.
	saveInterval = time.Second
	// maxStall is how long a stage may be held up before it assumes that the broker has been, too.
	maxStall = 5 * time.Second
)

// A stageRun is the work of a stage's worker, from the opening of its mailbox to its end.
type stageRun struct {
	*stage
	w      *worker
	inputs flowfile.Inputs

	// The next Unit consists of these.
	applied     []*job
	results     []*store.Message
	resultBytes int
	mustSave    bool

	failed     []*job // They become dead letters after that Unit.
	batchBytes int

	lastSave, lastArrival time.Time
	dropped               int64 // how many messages the mailbox has had no room for
	// accepted is the last store.Message.Accepted, and corrected what the clock makes of it.
	accepted, corrected int64
}

func nowInMilliseconds() int64 { return clock.Now().UnixMilli() }

// run takes the place of worker.run.
func (st *stage) run(w *worker) {
	w.crashLabel = crashLabelOf(st.r.crashKeys[0])
	s := &stageRun{stage: st, w: w, batchBytes: stageBatchBytes, lastArrival: time.Now()}
	if f := st.r.f; f.tenant != "" {
		s.batchBytes, s.inputs.MaxBytes = int(f.bounds.batch()), int(f.bounds.results())
	}
	if err := s.begin(); err != nil {
		w.fail(err)
		return
	}
	defer s.end()
	for w.ctx.Err() == nil {
		if err := s.step(); err != nil {
			w.todo = append(append(s.failed, s.applied...), w.todo...)
			w.fail(err)
			return
		}
	}
	s.noteEnd()
	if err := s.commit(); err != nil {
		w.fail(err)
	}
}

// noteEnd makes the next Unit save the state with the time up to which it has watched its keys.
func (s *stageRun) noteEnd() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.SaveClock()
	s.mustSave = true
}

// step works off one batch of messages, or waits a moment.
func (s *stageRun) step() error {
	w := s.w
	if !s.mayWork() {
		clock.Sleep(w.ctx, settleTime)
		return s.commit() // An operator may have deleted a key.
	}
	s.take()
	if len(w.todo) > 0 && !s.mayWork() { // The flow may have been paused while take has waited.
		return nil
	}
	if err := s.followClock(); err != nil {
		return err
	}
	if len(w.todo) == 0 && s.isCaughtUp() {
		if err := s.advance(nowInMilliseconds()); err != nil {
			return err
		}
	}
	for len(w.todo) > 0 && w.ctx.Err() == nil && s.room() > 0 {
		if err := s.process(w.todo[0]); err != nil {
			return err
		}
	}
	if err := s.commit(); err != nil {
		return err
	}
	s.giveUpFailed()
	return nil
}

// mayWork reports false while the flow is paused, or its user lacks a right.
func (s *stageRun) mayWork() bool {
	f := s.r.f
	now := f.s.current.Load()
	if f.standsStill() { // The clients of a suspended tenant cannot send.
		s.resume()
	}
	if now.managed.Paused[f.name] || now.hasCrashed(s.r) || f.standsStill() {
		s.noteLag(s.w.jobsWithoutWaiting())
		return false
	}
	if err := f.checkRights(); err != nil {
		s.w.failing("waits", err)
		s.noteLag(s.w.jobsWithoutWaiting())
		s.resume()
		return false
	}
	s.w.works()
	return true
}

// jobsWithoutWaiting adds the jobs that have arrived to w.todo, and returns that.
func (w *worker) jobsWithoutWaiting() []*job {
	w.jobs.Put(nil)
	w.todo = append(w.todo, w.arrived()...)
	return w.todo
}

func (s *stageRun) noteLag(waiting []*job) {
	oldest := int64(0)
	if len(waiting) > 0 && waiting[0].delivery.Message.Accepted != 0 {
		oldest = clock.Steady(s.w.accepted(waiting[0])).UnixNano()
	}
	s.r.status.oldest[0].Store(oldest)
}

// take waits until there are jobs, or until the Table needs the clock or must be saved.
func (s *stageRun) take() {
	w := s.w
	if len(w.todo) == 0 {
		s.noteLag(nil)
		began, wait := nowInMilliseconds(), s.idleTime()
		if wait > 0 {
			defer time.AfterFunc(wait, s.wake).Stop()
		}
		w.todo = w.arrived()
		if wait > 0 && nowInMilliseconds()-began > maxStall.Milliseconds() {
			s.resume() // The process has been frozen, or the clock was set.
		}
	}
	if len(w.todo) > 0 {
		s.lastArrival = time.Now()
		s.noteLag(w.todo)
	}
}

// idleTime returns how long the worker may wait for messages. 0 means for ever.
func (s *stageRun) idleTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := s.table.Due()
	if due == mode.Never && !s.table.HasUnsaved() {
		return 0
	}
	const least = 10 * time.Millisecond
	wait := min(due-nowInMilliseconds(), saveInterval.Milliseconds())
	return max(time.Duration(wait)*time.Millisecond, least)
}

// isCaughtUp reports whether the worker has had all messages that the mailbox has got. Messages
// that do not come for long have expired in the store.
func (s *stageRun) isCaughtUp() bool {
	if s.r.status.unstored.Load() == 0 && s.w.c.Waiting() <= 0 {
		s.lastArrival = time.Now()
		return true
	}
	return time.Since(s.lastArrival) > maxStall && len(s.w.jobsWithoutWaiting()) == 0
}

// resume gives each key of silence a whole period, because its messages could not arrive.
func (s *stageRun) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.Resume(nowInMilliseconds())
}

// followClock tells the Table about lost messages, about its memory, and about a clock that was set
// back.
func (s *stageRun) followClock() error {
	f, status := s.r.f, &s.r.status
	dropped := status.dropped[broker.DropQueueFull].Load()
	if dropped != s.dropped || !f.s.o.Broker.HasRoom() {
		s.dropped = dropped
		s.resume()
	}
	s.accepted = 0
	s.mu.Lock()
	s.table.MaxBytes = f.s.current.Load().stateBytes(f.tenant)
	if s.table.AgeOf == nil {
		s.table.AgeOf = f.s.o.Broker.AgeOf
	}
	isAhead, horizon := s.table.IsAhead(nowInMilliseconds()), s.table.Horizon()
	s.mu.Unlock()
	if !isAhead {
		return nil
	}
	if err := s.advance(horizon); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.Rewind(nowInMilliseconds())
	return nil
}

// room returns how many more bytes the next Unit may have.
func (s *stageRun) room() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.batchBytes - s.resultBytes - s.table.Pending()
}

// advance sets the clock of the Table. It commits in between if that has many results.
func (s *stageRun) advance(to int64) error {
	for {
		s.mu.Lock()
		isDone := s.table.Advance(to, s.batchBytes-s.resultBytes)
		s.collect()
		s.mu.Unlock()
		if isDone {
			return nil
		}
		s.mustSave = true
		if err := s.commit(); err != nil {
			return err
		}
		if err := s.w.ctx.Err(); err != nil {
			return err
		}
	}
}

// collect moves the results of the Table to the next Unit. They are always stored, because the
// state says that the actions have them. mu is held.
func (s *stageRun) collect() {
	for _, encoded := range s.table.Results() {
		s.results = append(s.results, s.r.f.resultMessage(encoded))
		s.resultBytes += len(encoded) + recordOverhead
		s.mustSave = true
	}
}

// timeOf returns when the broker has accepted the message of a job, by the clock as it is now.
func (s *stageRun) timeOf(j *job) int64 {
	if j.m.Accepted == 0 {
		return nowInMilliseconds()
	}
	if j.m.Accepted != s.accepted {
		at := clock.Date(s.r.f.s.o.Broker.AcceptedAt(j.m)).Round(time.Millisecond)
		s.accepted, s.corrected = j.m.Accepted, min(at.UnixMilli(), nowInMilliseconds())
	}
	return s.corrected
}

// process gives the first job of the worker to the Table.
func (s *stageRun) process(j *job) error {
	w, at := s.w, s.timeOf(j)
	if err := s.advance(at); err != nil {
		return err
	}
	j.err = w.evaluate(j, func() error { return s.readInputs(j) })
	if w.ctx.Err() != nil {
		return nil //nolint:nilerr // The job stays for the next run.
	}
	w.todo[0], w.todo = nil, w.todo[1:]
	if j.err == nil {
		j.err = s.add(at)
	}
	switch {
	case j.err != nil:
		s.failed = append(s.failed, j)
		return nil
	case len(s.inputs.All) == 0:
		s.r.status.without.Add(1)
	default:
		s.r.status.sent.Add(1)
		w.traced("passed", nil, j)
	}
	s.applied = append(s.applied, j)
	s.mustSave = s.mustSave || j.delivery.Ordinal != 0
	return nil
}

// readInputs is worker.apply for the stage.
func (s *stageRun) readInputs(j *job) error {
	w := s.w
	s.inputs.All = s.inputs.All[:0]
	if passes, err := w.check(j); !passes {
		return err
	}
	if s.r.f.watchesWithoutUser() { // Whether SELECT fails, and why, would tell about the payload.
		return s.inputs.ReadTopic(s.r.f.Flow, &w.message)
	}
	if err := s.inputs.Read(s.r.f.Flow, j.m, &w.message); err != nil || len(s.inputs.All) > 0 {
		return err
	}
	return s.r.excluded(j.m)
}

// add applies the inputs of a job.
func (s *stageRun) add(at int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.table.Add(at, s.inputs.All)
	s.collect()
	return err
}

func (s *stageRun) giveUpFailed() {
	for i, j := range s.failed {
		s.w.giveUp(j, byStatement, j.err)
		s.w.releaseLargeSlot()
		if !j.done { // The run ends.
			s.w.todo = append(s.failed[i:], s.w.todo...)
			break
		}
	}
	s.failed = nil
}

// commit commits the next Unit, and waits until the store has it. After an error the Table is ahead
// of the store, so the run must end.
func (s *stageRun) commit() error {
	u, waiters := s.nextUnit()
	began := time.Now()
	err := s.commitUnit(u)
	for _, waiter := range waiters {
		waiter <- err
	}
	if err != nil {
		return err
	}
	if len(u.Put) > 0 {
		s.r.status.answered(time.Since(began))
	}
	size := int64(0)
	for _, j := range s.applied {
		j.done = true
		size += j.size
		s.r.status.count(j, -1)
	}
	s.w.room.Release(size)
	clear(s.applied)
	s.applied, s.results, s.resultBytes, s.mustSave = s.applied[:0], nil, 0, false
	return nil
}

func (s *stageRun) nextUnit() (u broker.Unit, waiters []chan<- error) {
	u.Publish, u.Settle = s.results, make([]store.Delivery, 0, len(s.applied))
	for _, j := range s.applied {
		if j.delivery.Ordinal != 0 {
			u.Settle = append(u.Settle, j.delivery)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.countKeys()
	waiters, s.awaitingSave = s.awaitingSave, nil
	isUrgent := s.mustSave || len(waiters) > 0 || s.table.Pending() >= s.batchBytes
	isDue := isUrgent || time.Since(s.lastSave) >= saveInterval
	if !isDue || !s.table.HasUnsaved() {
		return u, waiters
	}
	s.lastSave = time.Now()
	// A sync each second would wear a flash disk. While the disk is full, the stage must wait.
	u.Lazy = !isUrgent && s.r.f.s.o.Broker.HasRoom()
	put, deleted := s.table.Save()
	u.Put = []store.Value{{Table: format.FlowStateTable, Key: put.Name, Data: put.Data}}
	for _, name := range deleted {
		u.Delete = append(u.Delete, store.Value{Table: format.FlowStateTable, Key: name})
	}
	return u, waiters
}

// commitUnit retries while the disk is full, or the queue of an action that refuses messages.
func (s *stageRun) commitUnit(u broker.Unit) error {
	if len(u.Settle)+len(u.Publish)+len(u.Put) == 0 {
		return nil
	}
	w, done := s.w, make(chan error, 1)
	for {
		err := w.c.Commit(u, func(err error) { done <- err })
		if err == nil {
			w.works()
			return <-done
		}
		if !errors.Is(err, mqtt.QuotaExceeded) {
			return err
		}
		s.r.status.retries.Add(1)
		w.failing("waits", err)
		if !clock.Sleep(w.ctx, settleTime) {
			return err
		}
		if !s.r.f.s.o.Broker.HasRoom() || s.r.a.Refuse && w.c.Full() {
			s.resume()
		}
	}
}
