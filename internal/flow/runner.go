package flow

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/store"
)

// runner runs one action of a flow.
type runner struct {
	f       *running
	a       *flowfile.Action
	id      string // of the mailbox
	retries string // the topic of the dead letters that it gets again
	status  status
	streak  streak
	stop    func()
	edited  int64    // see lastEdit
	births  *births  // nil: the action does not decode Sparkplug
	standby *standby // nil without births, or without a cluster

	// busy gets a value when a worker has taken messages.
	busy chan struct{}
	// stopping ends with beginStop, before the node hands the queue over.
	stopping         context.Context
	beginStop        context.CancelFunc
	hasSpilledAtStop atomic.Bool

	crashKeys []string // of the action, and of the connectors that it uses
}

const (
	// grace is how long an attempt may go on after the end of its action. After that the message is
	// sent again when the action runs the next time.
	grace = 2 * time.Second
	// readSize is how many messages are read at once, and maxBytes how many bytes of them may be in
	// the hands of the workers. As many bytes of messages at QoS 0 may wait before that.
	readSize = 256
	maxBytes = 16 << 20
	overhead = 512 // what a message takes besides its texts
)

func (r *runner) start() {
	o := r.mailbox()
	elsewhere := o
	elsewhere.Match = r.match // births are kept where the action runs
	filled, unshare := r.f.s.mailboxes.shareFull(elsewhere, func() bool {
		c := r.status.consumer.Load()
		return c != nil && o.Refuse && c.Full()
	})
	o.Filled = filled
	standDown := r.standBy()
	stop := r.f.s.mailboxes.host(o, r.a.FromEarliest, r.awaitStage, r, r.run)
	r.stop = func() {
		stop()
		standDown()
		unshare()
	}
}

func (r *runner) failedHere(err error) { r.fail("is not running", err) }

func (r *runner) leftHere() { r.status.enter(Elsewhere) }

// run works until ctx ends or something fails. It begins with the jobs that are left, and leaves
// those of its own that are only in memory.
func (r *runner) run(ctx context.Context, left *remains, name string) (cause error) {
	c := left.c
	if err := r.recallEdit(); err != nil {
		return err
	}
	closeMarker, err := r.openMarker(ctx)
	if err != nil {
		return err
	}
	defer closeMarker()
	defer r.status.unstored.Store(0)
	r.status.consumer.Store(c) // first, because an earlier outage ends if the queue is empty
	r.status.enter(Running)
	defer func() {
		if errors.Is(cause, errSpill) {
			r.status.carryOutageOver()
		} else {
			r.status.consumer.Store(nil)
			r.status.enter(Elsewhere)
		}
	}()
	if c.IsSpilling() {
		left.spill()
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	last, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	stop, err := r.keepBirths(ctx, fail)
	if err != nil {
		return err
	}
	defer stop()

	in := reader{
		r: r, c: c, name: name, room: semaphore.NewWeighted(r.inWorkers()),
		seed: maphash.MakeSeed(), unkept: uint64(rand.Uint32()), fail: fail,
	}
	var workers sync.WaitGroup
	for i := range r.a.Workers {
		w := &worker{
			r: r, number: i, c: c, room: in.room, ctx: ctx, last: last, fail: fail,
			committing: new(atomic.Int32),
		}
		w.jobs.Init()
		in.workers = append(in.workers, w)
		if r.isStage() {
			workers.Go(func() { r.f.stage.run(w) })
		} else {
			workers.Go(w.run)
		}
	}
	if r.f.reader != nil {
		workers.Go(func() { fail(r.readSource(ctx, c)) })
	}
	hasJobs := len(left.jobs) > 0
	workers.Go(func() {
		if err := r.spillWhileHeldUp(ctx, c, hasJobs); err != nil {
			fail(err)
		}
	})
	unread := left.jobs
	in.backfill, err = in.fillFromStream(ctx)
	if err != nil {
		fail(err)
	} else {
		unread = in.read(ctx, left.jobs)
	}
	defer time.AfterFunc(grace, end).Stop()
	for _, w := range in.workers {
		w.jobs.Close()
	}
	workers.Wait()
	var unfinished []*job
	for _, w := range in.workers {
		unfinished = append(unfinished, w.left()...)
	}
	if len(unfinished) == 0 && in.backfill.conclude(last) {
		unread = in.read(ctx, unread) // It only skips, because ctx has ended.
	}
	left.jobs = unstored(append(unfinished, unread...), in.newest)
	return context.Cause(ctx)
}

// inWorkers returns how many bytes of messages the workers of the action may have.
func (r *runner) inWorkers() int64 {
	if r.f.tenant != "" {
		return r.f.bounds.inWorkers()
	}
	return maxBytes
}

// mailbox describes the mailbox of the action.
func (r *runner) mailbox() broker.MailboxOptions {
	filters, match := r.filters(), r.match
	own := []string{r.retries}
	if !r.isStage() {
		own = append(own, r.f.results)
	}
	if r.readsResults() {
		filters = nil
	} else if r.births != nil {
		match = r.matchWithBirths
	}
	memory, queued := int64(maxBytes), r.a.MaxBytes
	if r.f.tenant != "" {
		memory, queued = r.f.bounds.unstored(), min(queued, r.f.bounds.queued())
	}
	// The room bounds the queue in each respect for which no limit is set.
	floor := queueroom.StoredFloor
	if r.a.MaxQueued > 0 {
		floor.Messages = 0
	}
	if queued > 0 {
		floor.Bytes = 0
	}
	return broker.MailboxOptions{
		ID: r.id, Stored: true, Match: match, StoreQoS0: r.a.StoreQoS0, Tenant: r.f.tenant,
		Once: len(filters) > 1, Exempt: r.isRetry,
		MaxMessages: cmp.Or(r.a.MaxQueued, broker.None), MaxBytes: cmp.Or(queued, broker.None),
		Floor: floor, MaxMemory: memory, Refuse: r.a.Refuse,
		Filters: append(r.inputs(filters), subscriptions(own...)...),
	}
}

// inputs returns the subscriptions for the filters of the flow.
func (r *runner) inputs(filters []string) []store.Subscription {
	all := subscriptions(filters...)
	if r.f.Mode != nil && r.f.Mode.Silence > 0 {
		for i := range all {
			all[i].ID = broker.SignsOfLife
		}
	}
	return all
}

func subscriptions(filters ...string) (all []store.Subscription) {
	const options = 2 | 1<<3 | 2<<4 // QoS 2, Retain As Published, and no retained messages
	for _, filter := range filters {
		all = append(all, store.Subscription{Filter: filter, Options: options})
	}
	return all
}

// match reports whether the flow is about a message. The broker calls it while it routes. If the
// condition has an error, the flow takes the message, so that its error action gets it. It
// also does if the conditions of all flows together are not brief, or this one needs a shadow: then
// a worker decides.
func (r *runner) match(m *store.Message, memo *broker.Memo) bool {
	if r.isRetry(m) {
		return true
	}
	if isResultTopic(m.Topic) && !r.f.isOwnRecord(m) || r.readsResults() {
		return r.matchResult(m)
	}
	if r.f.source.hides(r.f.Statement, m.Topic) && !r.f.ingests(m.Topic) {
		return false
	}
	if r.f.isOwnProblem(m) || r.f.disabled.Load() {
		return false
	}
	mayRead := r.f.mayRead(m)
	if !mayRead && isMadeUp(m) { // It was never meant for a flow, so the flow has lost nothing.
		return false
	}
	r.status.matched.Add(1)
	if !mayRead {
		r.status.dropped[broker.DropUnauthorized].Add(1)
		return false
	}
	if r.isTooLarge(m) {
		return false
	}
	decoded := r.decode(m, memo)
	r.births.use(decoded)
	passes, err := r.f.Statement.Check(decoded)
	if passes || err != nil && errors.Is(err, value.ErrBrief) {
		r.status.passed.Add(1)
	} else if err == nil {
		r.status.filtered.Add(1)
	}
	return passes || err != nil
}

// views are a message as the broker's flows see it, and as those of its tenant do. Each view has
// a budget of its own, and no other tenant's flows get the message.
type views [2]struct {
	message *lang.Message
	filled  bool
}

// decode returns a message for statements. It is made once for all flows of an owner.
func (r *runner) decode(m *store.Message, memo *broker.Memo) *lang.Message {
	both, ok := memo.Value.(*views)
	if !ok {
		both = new(views)
	}
	if !ok || !memo.Valid {
		both[0].filled, both[1].filled = false, false
		*memo = broker.Memo{Value: both, Valid: true}
	}
	v := &both[min(len(r.f.tenant), 1)]
	if v.message == nil {
		v.message = &lang.Message{Budget: value.Budget{Brief: true}}
	}
	if !v.filled {
		v.filled = true
		r.f.fill(v.message, m, "")
		if r.f.tenant != "" {
			v.message.Budget.Shorten(tenantConditionSteps)
		}
	}
	return v.message
}

// reader takes messages out of the mailbox and gives them to the workers.
type reader struct {
	r       *runner
	c       *broker.Consumer
	name    string
	room    *semaphore.Weighted
	seed    maphash.Seed
	workers []*worker
	message lang.Message
	fail    context.CancelCauseFunc
	unkept  uint64 // numbers the messages that are only in memory
	newest  uint64 // the ordinal of the last stored message that was read
	earlier []*job // of an earlier run, and not given out yet

	backfill *backfill // It is nil unless this run has had a stream to work off.
}

// read gives out the jobs of the mailbox, and those of an earlier run at their places among them.
// When ctx ends, it returns the rest.
func (in *reader) read(ctx context.Context, earlier []*job) []*job {
	buffer := make([]store.Delivery, 0, readSize)
	if in.r.f.bounded() {
		buffer = buffer[:0:1] // What it has read does not count until a worker has it.
	}
	for _, j := range earlier { // The bound may be lower than in their run.
		j.size = min(j.size, in.r.inWorkers())
		in.r.unwrap(j)
	}
	in.earlier = earlier
	in.r.status.unstored.Add(int64(len(earlier)))
	for jobs := []*job(nil); ; jobs = jobs[:0] {
		all := in.c.Next(buffer)
		for _, d := range all {
			if err := in.r.recoverBirth(d); err != nil {
				in.fail(err)
			}
			if in.backfill.hasSent(d.Message) {
				in.skip(d)
				continue
			}
			jobs = in.add(jobs, in.job(d))
		}
		jobs = in.due(jobs, in.newest)
		if clear(all); len(all)+len(jobs) == 0 {
			var late <-chan time.Time
			if len(in.earlier) > 0 {
				late = time.After(grace)
			}
			select {
			case <-in.c.Ready():
			case <-late: // the store has lost what they wait for
				jobs = in.due(jobs, math.MaxUint64)
			case <-ctx.Done():
				return in.earlier
			}
		}
		for i, j := range jobs {
			if in.room.Acquire(ctx, j.size) != nil {
				return append(jobs[i:], in.earlier...)
			}
			in.worker(ctx, j).jobs.Put(j)
		}
		clear(jobs)
	}
}

// add appends a new job, after those of an earlier run that have come before it.
func (in *reader) add(jobs []*job, j *job) []*job {
	in.r.status.count(j, 1)
	switch n := len(in.earlier); {
	case j.delivery.Ordinal != 0:
		in.newest = j.delivery.Ordinal
		return append(in.due(jobs, in.newest-1), j)
	case n > 0:
		j.after, in.earlier = in.earlier[n-1].after, append(in.earlier, j)
		return jobs
	}
	j.after = in.newest
	return append(jobs, j)
}

// due appends the jobs of an earlier run that wait for no ordinal above one.
func (in *reader) due(jobs []*job, ordinal uint64) []*job {
	for len(in.earlier) > 0 && in.earlier[0].after <= ordinal {
		jobs = append(jobs, in.earlier[0])
		in.earlier[0], in.earlier = nil, in.earlier[1:]
	}
	return jobs
}

// job returns what is to be done for a delivery. Its id has the time, because ordinals come a
// second time after a backup was restored. internal/flow/sink/http reads the number at its end.
func (in *reader) job(d store.Delivery) *job {
	j := &job{delivery: d, m: d.Message, size: min(d.Message.Size()+overhead, in.r.inWorkers())}
	if d.Ordinal == 0 {
		in.unkept++
		j.delivery.SubscriptionID = numberInMemory(in.unkept)
	}
	mark, number := "-", d.Ordinal
	if id := j.delivery.SubscriptionID; id >= firstMemoryNumber {
		mark, number = "_", uint64(id)
	}
	j.id = in.name + strconv.FormatInt(j.m.Accepted, 36) + mark + strconv.FormatUint(number, 36)
	in.r.unwrap(j)
	return j
}

// worker returns the worker for a job: always the same one for what must stay in order.
func (in *reader) worker(ctx context.Context, j *job) *worker {
	if s, ok := in.r.a.Action.(sink.Serial); len(in.workers) == 1 || ok && s.Serial() {
		return in.workers[0]
	}
	key := j.m.Topic
	if j.result != nil {
		key = j.result.Key
	}
	if in.r.a.OrderBy != nil {
		// After an error the key stays the default.
		_ = in.r.f.s.slots.evaluate(ctx, in.r.f.tenant, &in.message, func() error {
			in.r.f.fill(&in.message, j.m, j.id)
			in.r.births.use(&in.message)
			v, err := in.r.a.OrderBy.Eval(&in.message)
			text, also := v.AppendJSON(nil)
			if err == nil && also == nil {
				key = string(text)
			}
			return err
		})
	}
	return in.workers[maphash.String(in.seed, key)%uint64(len(in.workers))]
}

// retryPause returns how long to wait after a number of attempts that have failed: a random time
// whose limit doubles with each attempt.
func retryPause(failures int) time.Duration {
	return rand.N(backoff.Delay(100*time.Millisecond, time.Minute, failures)) + 1
}
