// Package bulk does the bulk actions of operators: one action for each of many sessions or retained
// messages. What an operator sees before and what is done then cannot differ much:
//
//	r := jobs.New(jobs.Options{})
//	p, err := r.Preview(ctx, work) // how many, 20 examples, and a token
//	s, err := r.Start(ctx, work, p.Token, 100) // 100 a second, in a goroutine
//	s, ok := r.Job(s.ID) // progress, errors with examples
//	r.Cancel(s.ID)
//
// The work is a [Bulk]. For sessions there are [Disconnect], [Remove] and [Clear]. An [Undo] makes
// work that deletes retained messages, and work that restores them.
//
// Each job has a goroutine. Close cancels all jobs and waits for them. Jobs are only in memory, so
// they end with the process. What is needed to undo them is in the store.
package bulk

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"
)

// Limits of a Runner.
const (
	MaxRunning = 8 // jobs at once
	// MaxFinished jobs are remembered, each for KeepFinished at most.
	MaxFinished  = 100
	KeepFinished = time.Hour

	MaxExamples = 20 // in a Preview, and of the errors in a Status
	// DefaultPerSecond is how many things a job does in a second if nothing else is asked for.
	DefaultPerSecond = 1000
)

// The errors of Start and Run.
var (
	ErrBusy = errors.New("jobs: too many jobs are running")
	// ErrToken is for a token that is older than TokenLife, or from a preview of something else.
	ErrToken = errors.New("jobs: the preview is too old, or was for another selection")
	// ErrGrown is for a selection that is much larger than in the preview.
	ErrGrown  = errors.New("jobs: the selection has grown since the preview")
	ErrClosed = errors.New("jobs: closed")
)

// State is the state of a job.
type State string

// The states of a job. All but Running are final.
const (
	Running   State = "running"
	Done      State = "done"      // some of it may have failed, see Status.Failed
	Cancelled State = "cancelled" // by an operator, or by Close
	Stopped   State = "stopped"   // by an error, see Status.Error
)

// Status says how far a job is.
type Status struct {
	ID string
	Order
	State     State
	Total     int       // about how many there are to do; the selection may change meanwhile
	Done      int       // with success or without
	Skipped   int       // of these, because something newer has come, or because they have gone
	Failed    int       // of these
	Errors    []Failure // of the first MaxExamples that have failed
	Error     string    // why the job has stopped
	Undo      string    // the ID of the Record that an Undo has of this job; empty: none
	PerSecond int
	Began     time.Time
	Ended     time.Time // zero: the job runs
}

// Failure is something that a job could not do.
type Failure struct {
	Name  string // of the thing; if several were done together, of the first one
	Error string
}

// Options configure a Runner. The zero value works.
type Options struct {
	// Ended is called when a job has ended, in the goroutine of the job. It may be nil.
	Ended func(Status)
}

// A Runner runs jobs. Any goroutine may use it.
type Runner struct {
	o      Options
	key    []byte // of the tokens
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu   sync.Mutex // guards all that is below, and the jobs
	jobs []*job     // the oldest first
}

type job struct {
	status Status
	token  string
	cancel context.CancelFunc
}

// New returns a Runner without jobs.
func New(o Options) *Runner {
	r := &Runner{o: o, key: make([]byte, 32)}
	_, _ = rand.Read(r.key) // it never fails
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Close cancels all jobs and waits until they have ended.
func (r *Runner) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.wg.Wait()
}

// Start begins a job that does what a preview has shown. The error is one of the package, or that
// of ctx, which ends only the preparation. perSecond is how many things are done in a second at
// most; 0: DefaultPerSecond.
//
// Each token begins one job. If it comes again, for example because somebody clicks twice, Start
// returns that job.
func (r *Runner) Start(ctx context.Context, w Work, token string, perSecond int) (Status, error) {
	shown, err := r.verify(w, token)
	if err != nil {
		return Status{}, err
	}
	if s, ok := r.find(func(j *job) bool { return j.token == token }); ok {
		return s, nil
	}
	total, _, err := look(ctx, w, most(shown))
	if err != nil {
		return Status{}, err
	}
	if total > most(shown) {
		return Status{}, fmt.Errorf("%w: %d were shown", ErrGrown, shown)
	}
	return r.begin(w, total, token, perSecond)
}

// Run is Start without a preview, for work that needs no confirmation, such as an undo.
func (r *Runner) Run(ctx context.Context, w Work, perSecond int) (Status, error) {
	total, _, err := look(ctx, w, maxTotal)
	if err != nil {
		return Status{}, err
	}
	return r.begin(w, total, "", perSecond)
}

// begin adds a job and starts its goroutine.
func (r *Runner) begin(w Work, total int, token string, perSecond int) (Status, error) {
	if perSecond <= 0 {
		perSecond = DefaultPerSecond
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(time.Now())
	running := 0
	for _, j := range r.jobs {
		if j.token == token && token != "" {
			return j.copy(), nil
		}
		if j.status.State == Running {
			running++
		}
	}
	switch {
	case r.ctx.Err() != nil:
		return Status{}, ErrClosed
	case running >= MaxRunning:
		return Status{}, ErrBusy
	}
	j := &job{token: token, status: Status{
		ID: rand.Text()[:12], Order: w.order(), Undo: w.undo(), State: Running, Total: total,
		PerSecond: perSecond, Began: time.Now(),
	}}
	var ctx context.Context
	ctx, j.cancel = context.WithCancel(r.ctx)
	r.jobs = append(r.jobs, j)
	r.wg.Go(func() { r.run(ctx, j, w) })
	return j.copy(), nil
}

// run does the work of a job.
func (r *Runner) run(ctx context.Context, j *job, w Work) {
	defer j.cancel()
	total, perSecond := j.status.Total, j.status.PerSecond // they do not change
	err := contain(func() error {
		return w.run(ctx, perSecond, most(total), func(s step) {
			r.mu.Lock()
			defer r.mu.Unlock()
			j.status.add(s)
		})
	})
	r.mu.Lock()
	s := &j.status
	s.Ended = time.Now()
	switch {
	case err == nil:
		s.State = Done
	case ctx.Err() != nil:
		s.State = Cancelled
	default:
		s.State, s.Error = Stopped, err.Error()
	}
	last := j.copy()
	r.mu.Unlock()
	if r.o.Ended != nil {
		r.o.Ended(last)
	}
}

// contain runs fn. If fn panics, the broker goes on, and the panic is the error of the job.
func contain(fn func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v\n%s", v, debug.Stack())
		}
	}()
	return fn()
}

// add adds what a job has just done.
func (s *Status) add(a step) {
	s.Done += a.n
	s.Total = max(s.Total, s.Done)
	if a.err == nil {
		s.Skipped += a.skipped
		return
	}
	s.Failed += a.n
	if len(s.Errors) < MaxExamples {
		s.Errors = append(s.Errors, Failure{a.name, a.err.Error()})
	}
}

// copy returns the status for others. The lock of the Runner is held.
func (j *job) copy() Status {
	s := j.status
	s.Errors = slices.Clone(s.Errors)
	return s
}

// forget removes the jobs that ended long ago, and the oldest ones if there are too many. mu is
// held.
func (r *Runner) forget(now time.Time) {
	extra := -MaxFinished
	for _, j := range r.jobs {
		if j.status.State != Running {
			extra++
		}
	}
	r.jobs = slices.DeleteFunc(r.jobs, func(j *job) bool {
		if j.status.State == Running {
			return false
		}
		extra--
		return extra >= 0 || now.Sub(j.status.Ended) > KeepFinished
	})
}

// Jobs returns all jobs that the Runner remembers, the newest first.
func (r *Runner) Jobs() []Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(time.Now())
	all := make([]Status, 0, len(r.jobs))
	for _, j := range r.jobs {
		all = append(all, j.copy())
	}
	slices.Reverse(all)
	return all
}

// Job returns a job by its ID.
func (r *Runner) Job(id string) (Status, bool) {
	return r.find(func(j *job) bool { return j.status.ID == id })
}

func (r *Runner) find(is func(*job) bool) (Status, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(time.Now())
	if i := slices.IndexFunc(r.jobs, is); i >= 0 {
		return r.jobs[i].copy(), true
	}
	return Status{}, false
}

// Cancel ends a job after what it does just now, and reports whether it was running. What is done
// stays done.
func (r *Runner) Cancel(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, j := range r.jobs {
		if j.status.ID == id && j.status.State == Running {
			j.cancel()
			return true
		}
	}
	return false
}
