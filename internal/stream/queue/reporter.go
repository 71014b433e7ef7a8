package queue

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/mqtt"
)

const (
	// heartbeat is how often a node reports without news. After reporterLease without a report or a
	// pull, the dispatcher takes back the loans of the node's members.
	heartbeat     = 2 * time.Second
	reporterLease = 10 * time.Second
	reportRetry   = 200 * time.Millisecond
	// lastReportTime is how long the last report may delay the end of the node.
	lastReportTime = time.Second
)

// reporter tells the dispatcher of a queue about the members on this node. It runs while there are
// some, and one report has the outcomes of all of them.
type reporter struct {
	queues *Queues
	queue  *catalog.Queue
	id     uint64
	node   string
	news   chan struct{}

	mu       sync.Mutex
	members  map[uint64]bool
	newest   uint64
	outcomes []outcome
}

// join adds a member on this node.
func (s *Queues) join(q *catalog.Queue, client string) (*member, error) {
	node := s.asks.nodes.Here()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, mqtt.ServerUnavailable
	}
	r := s.reporters[q.Key()]
	if r == nil {
		r = &reporter{
			queues: s, queue: q, id: rand.Uint64(), node: node, news: make(chan struct{}, 1),
			members: make(map[uint64]bool),
		}
		s.reporters[q.Key()] = r
		s.reporting.Go(r.run)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest++
	r.members[r.newest] = true
	return &member{reporter: r, queue: q, number: r.newest, client: client}, nil
}

func (r *reporter) add(o outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes = append(r.outcomes, o)
	signal(r.news)
}

func (r *reporter) leave(number uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.members, number)
	signal(r.news)
}

// signal puts a value into a channel with a capacity of one, unless it has one.
func signal(to chan struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

func (r *reporter) run() {
	ctx := r.queues.ctx
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for {
		select {
		case <-r.news:
		case <-beat.C:
		case <-ctx.Done():
			r.sendLast()
			return
		}
		next := r.take()
		r.send(ctx, next)
		if len(next.Members) == 0 && r.retire(next.Newest) {
			return
		}
	}
}

// take returns the next report.
func (r *reporter) take() report {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := report{
		Queue: r.queue.Key(), Reporter: r.id, Outcomes: r.outcomes, Newest: r.newest,
		Members: slices.Sorted(maps.Keys(r.members)),
	}
	r.outcomes = nil
	return next
}

// send repeats a report until it has arrived, or for the length of a lease. Its outcomes then wait
// for the next report: a dispatcher that was held up by its disk has not taken the loans back.
func (r *reporter) send(ctx context.Context, next report) {
	ctx, cancel := context.WithTimeout(ctx, reporterLease)
	defer cancel()
	for ctx.Err() == nil {
		if _, err := askOwner(ctx, r.queue, r.queues.asks.report, next); err == nil {
			return
		}
		clock.Sleep(ctx, reportRetry)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes = append(next.Outcomes, r.outcomes...)
}

// sendLast reports that all members have left, because the node ends.
func (r *reporter) sendLast() {
	ctx, cancel := context.WithTimeout(context.Background(), lastReportTime)
	defer cancel()
	last := r.take()
	last.Members = nil
	_, _ = askOwner(ctx, r.queue, r.queues.asks.report, last) // The lease ends anyway.
}

// retire removes a reporter without members, unless one has joined after the one with this number.
func (r *reporter) retire(newest uint64) bool {
	s := r.queues
	s.mu.Lock()
	defer s.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newest != newest {
		return false
	}
	delete(s.reporters, r.queue.Key())
	return true
}
