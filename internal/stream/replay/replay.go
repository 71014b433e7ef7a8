// Package replay publishes a range of a stream again, below a topic prefix. A replay is a job of
// the node that got the request. It is only in memory, and ends with that node.
package replay

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
)

// The limits for the replays of one node.
const (
	maxOfBroker  = 16 // These run at once for the broker's streams.
	maxOfTenant  = 1
	maxOfTenants = 64
	maxEnded     = 100 // These stay in the list.
)

// The states of a Replay.
const (
	Running   = "running"
	Finished  = "finished"
	Cancelled = "cancelled"
	Failed    = "failed"
)

var (
	errCancelled = errors.New("it was cancelled")
	errShutdown  = errors.New("the broker is shutting down")
	errTooMany   = errors.New("too many replays are running: wait for one, or cancel one")
)

// Options are what replays need of a server.
type Options struct {
	Log     *slog.Logger
	Broker  *broker.Broker
	Streams *stream.Streams
	Tenants catalog.Tenants
	// Allowance returns the limits of a client of a tenant with an id, or nil if it has none.
	Allowance func(t *broker.Tenant, id string) broker.Allowance
}

// Replay describes a job for the admin API.
type Replay struct {
	ID     string  `json:"id"`
	Stream string  `json:"stream"`
	Prefix string  `json:"prefix"`
	Filter string  `json:"filter,omitempty"`
	Speed  float64 `json:"speed,omitempty"`
	By     string  `json:"by" doc:"the operator who has started it"`
	Node   string  `json:"node,omitempty" doc:"the cluster node that runs it"`

	State     string    `json:"state" enum:"running,finished,cancelled,failed"`
	Began     time.Time `json:"began"`
	Ended     time.Time `json:"ended,omitzero"`
	Position  time.Time `json:"position,omitzero" doc:"the original time of the last message that it has passed"`
	CutBefore time.Time `json:"cut_before,omitzero" doc:"is set if the stream may lack a part of the range; it is complete from this time on"`
	CutQoS    string    `json:"cut_qos,omitempty" enum:"0,any" doc:"with cut_before, the QoS of the messages that may be missing"`
	Published int64     `json:"published"`
	Refused   int64     `json:"refused" doc:"messages that a validation or a limit has refused"`
	Missed    int64     `json:"missed" doc:"messages that were trimmed before it reached them"`
	Error     string    `json:"error,omitempty" doc:"why it has failed, why it waits, or the last refusal"`
}

// Incomplete is the Outcome of a finished replay that may have left out messages of its range.
const Incomplete = "incomplete"

// Outcome returns State, or Incomplete.
func (r *Replay) Outcome() string {
	if r.State == Finished && (!r.CutBefore.IsZero() || r.Refused+r.Missed > 0) {
		return Incomplete
	}
	return r.State
}

// Replays is the part of a server that runs its replays.
type Replays struct {
	o       Options
	running sync.WaitGroup

	// mu guards the fields below, and the status of each job.
	mu     sync.Mutex
	jobs   []*job // The newest is the first.
	closed bool
}

// New returns the replays of a server.
func New(o Options) *Replays { return &Replays{o: o} }

// Prepare implements part.Part.
func (*Replays) Prepare(*config.Config) (part.Prepared, error) { return part.Prepared{}, nil }

// Start implements part.Part.
func (*Replays) Start() error { return nil }

// Close implements part.Part.
func (s *Replays) Close(context.Context) error {
	s.mu.Lock()
	s.closed = true
	for _, j := range s.jobs {
		j.cancel(errShutdown)
	}
	s.mu.Unlock()
	s.running.Wait()
	return nil
}

// begin runs a job that has its reader, and returns its first status.
func (s *Replays) begin(j *job) (Replay, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return Replay{}, errShutdown
	}
	if !s.hasRoomFor(j.stream.Tenant) {
		return Replay{}, errTooMany
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	j.s, j.cancel, j.ended = s, cancel, make(chan struct{})
	for slices.ContainsFunc(s.jobs,
		func(other *job) bool { return other.status.State == Running && other.slot == j.slot }) {
		j.slot++
	}
	j.status.ID = strings.ToLower(rand.Text()[:10])
	j.status.State, j.status.Began = Running, clock.Now().UTC()
	s.jobs = slices.Insert(s.jobs, 0, j)
	s.running.Go(func() {
		defer cancel(nil)
		err := j.run(ctx)
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		s.end(j, err)
	})
	return j.status, nil
}

// hasRoomFor reports whether a further replay of a tenant, or of "", may run. The caller holds mu.
func (s *Replays) hasRoomFor(tenant string) bool {
	own, ofTenants := 0, 0
	for _, j := range s.jobs {
		if j.status.State == Running && j.stream.Tenant == tenant {
			own++
		}
		if j.status.State == Running && j.stream.Tenant != "" {
			ofTenants++
		}
	}
	if tenant == "" {
		return own < maxOfBroker
	}
	return own < maxOfTenant && ofTenants < maxOfTenants
}

// end records the result of a job, and forgets the oldest of those that have ended.
func (s *Replays) end(j *job, err error) {
	defer close(j.ended)
	s.mu.Lock()
	status := &j.status
	status.State, status.Ended = Finished, clock.Now().UTC()
	if errors.Is(err, errCancelled) {
		status.State = Cancelled
	} else if err != nil {
		status.State, status.Error = Failed, err.Error()
	}
	text := fmt.Sprintf("The replay %s of the stream %s has published %d messages, and is %s",
		status.ID, j.stream.Qualified(), status.Published, status.Outcome())
	isRunning := func(j *job) bool { return j.status.State == Running }
	kept := fairbuf.First(slices.DeleteFunc(slices.Clone(s.jobs), isRunning), maxEnded,
		func(j **job) string { return (*j).stream.Tenant })
	s.jobs = slices.DeleteFunc(s.jobs,
		func(j *job) bool { return !isRunning(j) && !slices.Contains(kept, j) })
	s.mu.Unlock()
	if err != nil && !errors.Is(err, errCancelled) {
		s.o.Log.Warn(text + ": " + err.Error() + ".")
	} else {
		s.o.Log.Info(text + ".")
	}
}

// jobsOf returns the jobs of a tenant, or of "". Those of a deleted stream are left out once they
// have ended, so a tenant does not see the jobs of an earlier one with its name.
func (s *Replays) jobsOf(tenant string) []*job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.jobs), func(j *job) bool {
		return j.stream.Tenant != tenant ||
			tenant != "" && j.status.State != Running && !s.o.Streams.Catalog.Has(j.stream)
	})
}
