package flow

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/sparkplug"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// standby has the births of Sparkplug that one node of a cluster has seen for an action, wherever
// that runs. So the node that takes over knows those that came while the action ran nowhere.
type standby struct {
	seen births // never stored
	// The action has run since this node listens, so each birth is here or in the store.
	complete atomic.Bool
}

// standbyCheck is how often a node asks whether an action runs, until it does.
const standbyCheck = 250 * time.Millisecond

// standBy notes births until stop is called.
func (r *runner) standBy() (stop func()) {
	if r.standby == nil {
		return func() {}
	}
	s, filters := r.f.s, r.filters()
	o := broker.MailboxOptions{
		ID: r.id + "#births", Once: true,
		Filters: subscriptions(sparkplug.BirthFilters(filters)...),
		Match: func(m *store.Message, memo *broker.Memo) bool {
			matches := func(filter string) bool { return topic.Match(filter, m.Topic) }
			if sparkplug.BirthTopic(m.Topic) == m.Topic && slices.ContainsFunc(filters, matches) {
				r.standby.seen.noteInMemory(m, r.metricsOf(m, &r.decode(m, memo).Budget))
			}
			return false
		},
	}
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() {
		c, err := s.o.Broker.Consume(ctx, o) // it waits until all nodes know the filters
		if err != nil {
			return // the broker ends
		}
		defer c.Close(true)
		for !r.hasRun(ctx) {
			if !clock.Sleep(ctx, standbyCheck) {
				return
			}
		}
		r.standby.complete.Store(true)
		s.o.Log.Info("This node knows the births of Sparkplug for the action " +
			r.id[len(mailboxIDs):] + " from now on.")
		<-ctx.Done()
	})
	return func() {
		cancel()
		done.Wait()
	}
}

// hasRun reports whether the action runs on another node, or has loaded its births on this one.
func (r *runner) hasRun(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, openRetry)
	defer cancel()
	runs, _ := r.f.s.o.Cluster.Runs(ctx, r.id) // the caller asks again
	if _, here := r.f.s.o.Broker.Session(r.id, ""); !here {
		return runs
	}
	r.births.mu.Lock()
	defer r.births.mu.Unlock()
	return r.births.loaded != 0
}

// births returns a copy of what was seen, and whether it is complete. s may be nil.
func (s *standby) births() (all []birthsOf, complete bool) {
	if s == nil {
		return nil, false
	}
	complete = s.complete.Load()
	s.seen.mu.Lock()
	defer s.seen.mu.Unlock()
	for name, one := range s.seen.all {
		all = append(all, birthsOf{Topic: name})
		all[len(all)-1].Births = slices.Clone(one.Births)
	}
	return all, complete
}
