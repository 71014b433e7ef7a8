package flow

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A ProblemEvent says that a problem was raised or resolved. Package alert decides when.
type ProblemEvent struct {
	Tenant   string // whose flows get it; "": those of the broker
	Resolved bool
	Fields   Keys
}

const aboutProblems eventSet = 1<<problemRaised | 1<<problemResolved

// SelectsAnyProblems reports whether some flow selects events about problems.
func (s *Flows) SelectsAnyProblems() bool {
	return s.executor.events.wanted().some&aboutProblems != 0
}

// SelectsProblemsOf reports whether a flow selects those of a tenant, or of "".
func (s *Flows) SelectsProblemsOf(tenant string) bool {
	w := s.executor.events.wanted()
	return w.asks(problemRaised, tenant) || w.asks(problemResolved, tenant)
}

// TellProblems gives events to the flows that select them. It publishes them if canStore is set,
// and waits a moment until they are durable. Otherwise this node sends them from memory. isSettled
// reports whether all of them are stored, delivered, or counted as dropped.
func (s *Flows) TellProblems(
	ctx context.Context, all []ProblemEvent, canStore bool,
) (isSettled func() bool) {
	owed := new(atomic.Int64)
	for _, e := range all {
		m, err := e.message()
		if err != nil {
			s.executor.events.countLost(e.Tenant)
			continue
		}
		runners := s.runnersFor(m)
		if canStore && !s.executor.events.unstored.isBehind(runners) &&
			s.o.Broker.Publish(m) == nil {
			continue
		}
		for _, r := range runners {
			s.executor.events.unstored.add(r, m, owed)
		}
	}
	if canStore {
		s.awaitStore(ctx, owed)
	}
	return func() bool { return owed.Load() == 0 }
}

func (e *ProblemEvent) message() (*store.Message, error) {
	name, now := eventNames[problemRaised], clock.Now().UnixMilli()
	if e.Resolved {
		name = eventNames[problemResolved]
	}
	e.Fields["event"], e.Fields["timestamp"] = name.name, now
	payload, err := json.Marshal(e.Fields)
	return &store.Message{
		Topic: broker.TenantPrefix(e.Tenant) + name.topic, Payload: payload, QoS: 1,
		Origin: store.OriginFlow, Accepted: now,
	}, err
}

// runnersFor returns the actions of the flows whose FROM has the topic of a message.
func (s *Flows) runnersFor(m *store.Message) (all []*runner) {
	for _, f := range s.current.Load().flows {
		if f.problem == nil && !f.disabled.Load() && f.takes(m.Topic) {
			all = slices.Concat(all, f.actionRunners())
		}
	}
	return all
}

// awaitStore waits until the store has what was published. It gives up on a disk that hangs, which
// the next events must be able to report. owed counts the wait until it has succeeded.
func (s *environment) awaitStore(ctx context.Context, owed *atomic.Int64) {
	const patience = 2 * time.Second
	done := make(chan struct{})
	owed.Add(1)
	s.o.Broker.Store().Commit(&store.Tx{Wait: true, Done: func(err error) {
		if err == nil {
			owed.Add(-1)
		}
		close(done)
	}})
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(patience):
	}
}

// isOwnProblem reports whether a message is an event about a problem of this flow. The flow ignores
// it: a notification about its failure could only arrive when that is over, or would fail in turn.
func (f *running) isOwnProblem(m *store.Message) bool {
	if m.ClientID != "" {
		return false
	}
	name, ok := strings.CutPrefix(m.Topic, f.mount)
	if !ok || !strings.HasPrefix(name, lang.ProblemTopics) {
		return false
	}
	var about struct{ Kind, Name, Client string }
	if json.Unmarshal(m.Payload, &about) != nil {
		return false
	}
	return about.Kind == "flow" && about.Name == shortName(f.name) ||
		strings.HasPrefix(about.Client, mailboxIDs+f.name+"/")
}

// problemGuard keeps clients and bridges from making up problems where the broker announces them.
type problemGuard struct {
	isAnnounced func(tenant string) bool
}

// Concerns implements broker.Selective.
func (problemGuard) Concerns(name []byte) bool {
	return bytes.HasPrefix(inTenant(name), []byte(lang.ProblemTopics))
}

// Intercept implements broker.Interceptor.
func (g problemGuard) Intercept(from broker.Source, p *mqtt.Publish) error {
	tenant, _ := broker.SplitTenant(p.Topic)
	if from.Client != nil && g.isAnnounced(string(tenant)) {
		return mqtt.NotAuthorized
	}
	return nil
}
