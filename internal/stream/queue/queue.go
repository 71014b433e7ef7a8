// Package queue keeps messages until one of several members has acknowledged them.
//
// A queue is a log. The node that owns the log runs its dispatcher, which lends messages to members
// and settles them. A member is a feed of the broker, on any node. It pulls messages from the
// dispatcher, and the reporter of its node tells the dispatcher their outcomes, and which members
// are still there. Loans are only in memory, so the next dispatcher lends each unsettled message
// again. Dead letters are in a second log of the same node.
package queue

import (
	"context"
	"maps"
	"strings"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logset"
)

// Queues is the part of a server that runs the queues of a catalog.
type Queues struct {
	catalog *catalog.Catalog
	logs    *logset.Set
	asks    questions

	ctx       context.Context // It ends with Close.
	cancel    context.CancelFunc
	reporting sync.WaitGroup

	// mu guards the maps, whose keys are those of catalog.Entry.Key.
	mu          sync.Mutex
	dispatchers map[string]*dispatcher
	deadLetters map[string]*deadLetters
	reporters   map[string]*reporter
	counts      map[string]*counts
}

// New returns the queues of a catalog.
func New(c *catalog.Catalog) *Queues {
	s := &Queues{
		catalog: c, logs: logset.New(c.Host, catalog.QueueIDs, catalog.RetiredOwner),
		dispatchers: make(map[string]*dispatcher), deadLetters: make(map[string]*deadLetters),
		reporters: make(map[string]*reporter), counts: make(map[string]*counts),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Prepare implements part.Part. The catalog reads the definitions.
func (*Queues) Prepare(*config.Config) (part.Prepared, error) { return part.Prepared{}, nil }

// Start implements part.Part.
func (s *Queues) Start() error {
	s.catalog.Watch(s.update)
	return nil
}

// Close implements part.Part.
func (s *Queues) Close(context.Context) error {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.reporting.Wait()
	s.logs.Close()
	return nil
}

// AddHooks lets clients subscribe to queues, and the queues count the messages that they miss.
func (s *Queues) AddHooks(o *broker.Options) {
	o.Feeds = append(o.Feeds, source{s})
	o.Events = broker.Tee(o.Events, broker.Events{Dropped: s.dropped})
}

func (s *Queues) dropped(clientID string, _ broker.DropCause, _ string) {
	if !strings.HasPrefix(clientID, catalog.QueueIDs) {
		return
	}
	owner, _ := catalog.OwnerOf(clientID)
	if q := s.catalog.Queue(owner.Tenant, owner.Name); q != nil {
		if n := lookUp(s, s.counts, q.Key()); n != nil {
			n.dropped.Add(1)
		}
	}
}

// Reserves reports whether operators must not publish to a topic.
func (s *Queues) Reserves(name string) bool {
	if strings.HasPrefix(name, letterTopics) {
		return true
	}
	tenant, name := broker.SplitTenant(name)
	return source{s}.Reserves(tenant, name)
}

// update makes the logs follow the catalog.
func (s *Queues) update() {
	var specs []logset.Spec
	s.mu.Lock()
	before := maps.Clone(s.counts)
	clear(s.counts)
	for _, q := range s.catalog.Queues() {
		n := before[q.Key()]
		if n == nil {
			n = new(counts)
		}
		s.counts[q.Key()] = n
		specs = append(specs, s.messageLog(q, n), s.deadLog(q, n))
	}
	s.mu.Unlock()
	s.logs.Update(specs, s.catalog.Obsolete())
}

// logFilters returns the filters of the log with the messages of a queue.
func logFilters(q *catalog.Queue) []string { return []string{q.Filters[0], retryTopic(q)} }

func (s *Queues) messageLog(q *catalog.Queue, n *counts) logset.Spec {
	o := broker.LogOptions{
		ID: q.Log, Filters: logFilters(q), OfTenant: q.Tenant != "",
		MaxMessages: q.Definition.MaxMessages, MaxBytes: q.MaxBytes, CountsPublishers: true,
	}
	return logset.Spec{
		Options: o, Version: q, Shared: !q.InFile(),
		Run: func(ctx context.Context, l *broker.Log) error {
			d := newDispatcher(s, q, l, n)
			defer register(s, s.dispatchers, q.Key(), d)()
			return d.run(ctx)
		},
	}
}

func (s *Queues) deadLog(q *catalog.Queue, n *counts) logset.Spec {
	return logset.Spec{
		Options: broker.LogOptions{
			ID: q.DeadLog, Filters: []string{deadTopic(q)}, CountsPublishers: true,
		},
		Version: q.Definition.MaxBytes, Shared: !q.InFile(),
		Run: func(ctx context.Context, l *broker.Log) error {
			letters := newDeadLetters(q, l, n)
			defer register(s, s.deadLetters, q.Key(), letters)()
			return letters.run(ctx)
		},
	}
}

// register adds a value to one of the maps of s, and returns the function that removes it.
func register[T any](s *Queues, all map[string]*T, key string, value *T) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all[key] = value
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(all, key)
	}
}

// lookUp returns a value of one of the maps of s, or nil.
func lookUp[T any](s *Queues, all map[string]*T, key string) *T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return all[key]
}
