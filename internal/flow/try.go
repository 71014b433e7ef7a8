package flow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/flow/sparkplug"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/store"
)

// Step says what has become of a message, or what would.
type Step struct {
	Topic    string   `json:"topic"`
	ClientID string   `json:"clientid,omitempty"`
	Payload  string   `json:"payload" doc:"its first 4096 characters"`
	Action   string   `json:"action,omitempty"`
	Outcome  string   `json:"outcome" enum:"other_topic,filtered,passed,incomplete,sent,retried,failed" doc:"incomplete: the results lack names or signs, because of missing_birth"`
	Results  []string `json:"results" doc:"the first 20, as JSON; each is cut like the payload"`
	Error    string   `json:"error,omitempty"`

	Time time.Time `json:"time,omitzero" doc:"of a message from a stream or a list"`

	MissingBirth string `json:"missing_birth,omitempty" doc:"the topic of a Sparkplug birth that the message needs, and that is not known"`
}

// explainTimeout is how long explain waits for a shadow.
const explainTimeout = 5 * time.Second

// explain applies the statement to a message.
func (f *running) explain(ctx context.Context, m *store.Message, id string, known *births) Step {
	step := Step{
		Topic: strings.TrimPrefix(m.Topic, f.mount), ClientID: m.ClientID,
		Payload: fmt.Sprintf("%.4096s", m.Payload),
		Outcome: "other_topic", Results: []string{},
	}
	if !f.takes(m.Topic) {
		return step
	}
	var decoded lang.Message
	err := f.evaluate(ctx, &decoded, func() error {
		f.fill(&decoded, m, id)
		known.use(&decoded)
		passes, err := f.Statement.Check(&decoded)
		step.Outcome = "filtered"
		if !passes {
			step.MissingBirth = missingBirth(&decoded)
			return err
		}
		all, err := f.Statement.Results(&decoded)
		step.MissingBirth = missingBirth(&decoded)
		step.Outcome, step.Results = "passed", step.Results[:0]
		for _, text := range all[:min(len(all), 20)] {
			step.Results = append(step.Results, fmt.Sprintf("%.4096s", text))
		}
		return err
	}, func(id shadowID) (string, error) { return f.readShadow(ctx, id, explainTimeout) })
	if err != nil {
		step.Outcome, step.Error = "failed", err.Error()
	} else if step.Outcome == "passed" && step.MissingBirth != "" {
		step.Outcome = "incomplete"
	}
	return step
}

// missingBirth returns the topic of the birth without which a message cannot be decoded in full, or
// "" if there is none.
func missingBirth(m *lang.Message) string {
	if m.Birth == nil {
		return ""
	}
	m.Budget.Reset() // The statement may have used it up.
	err := contained(func() error {
		_, err := schema.DecodeSparkplug(&m.Budget, string(m.Payload), m.Birth(m))
		return err
	})
	if !errors.Is(err, schema.ErrNoBirth) {
		return ""
	}
	return sparkplug.BirthTopic(m.Topic)
}

// size returns about how many bytes a Step takes.
func (s *Step) size() int64 {
	size := len(s.Topic) + len(s.ClientID) + len(s.Payload) + len(s.Error)
	for _, text := range s.Results {
		size += len(text)
	}
	return int64(size)
}

// tenantStepBytes is the size of the steps after which a dry run or a trace of a tenant ends.
const tenantStepBytes = 512 << 10

// hasEnoughSteps reports whether a dry run or a trace for n steps is complete.
func hasEnoughSteps(tenant string, all []Step, n int) bool {
	size := int64(0)
	for i := range all {
		size += all[i].size()
	}
	return len(all) >= n || tenant != "" && size > tenantStepBytes
}

// tenantTrials is how many dry runs, traces and tests of connectors a tenant has at once.
const tenantTrials = 3

// trials tries flows, queries and connectors that are not saved.
type trials struct {
	*environment
	executor *executor

	// inProgress has slots for each tenant: see beginTrial.
	inProgress fairpool.Slots
}

// beginTrial waits until a tenant may begin a dry run, a trace or the test of a connector.
func (s *trials) beginTrial(ctx context.Context, tenant string) (release func(), _ error) {
	if tenant == "" {
		return func() {}, nil
	}
	if s.inProgress.Acquire(ctx, tenant) != nil {
		return nil, Mistake{fmt.Errorf("a tenant has at most %d dry runs, traces and tests at "+
			"once: try again", tenantTrials)}
	}
	return func() { s.inProgress.Release(tenant) }, nil
}

// newDryRun returns a flow that has only a statement, as a flow of a tenant or of "" would have it.
func (s *trials) newDryRun(ctx context.Context, tenant, sql, profile string) (*running, error) {
	return s.compileDryRun(ctx, (*lang.Quota).Parse, tenant, sql, profile)
}

// A parser is lang.Quota.Parse, or lang.Quota.ParseQuery.
type parser func(*lang.Quota, string, lang.Profile) (*lang.Statement, error)

func (s *trials) compileDryRun(
	ctx context.Context, parse parser, tenant, sql, profile string,
) (*running, error) {
	quota := new(lang.Quota)
	if tenant != "" {
		if len(sql) > tenantDefinition {
			return nil, Mistake{fmt.Errorf("sql: expected at most %d bytes", tenantDefinition)}
		}
		quota.Limit = s.current.Load().bounds.compiled()
	}
	p, wrong := syntax.ParseProfile(profile)
	statement, err := parse(quota, sql, p)
	if err := errors.Join(wrong, err); err != nil {
		return nil, Mistake{err}
	}
	file := s.current.Load().base.baseOf(tenant)
	f := &running{
		Flow: &flowfile.Flow{Statement: statement}, s: s.executor, source: file, tenant: tenant,
		mount: file.mount, shadows: statement.NeedsShadows(),
	}
	if err := s.whyNoShadows(s.current.Load().things); f.shadows && err != nil {
		return nil, Mistake{err}
	}
	return f, f.watchBirths(ctx)
}

// Try applies a statement to a message, and sends nothing. Without a message it takes the next n
// that the broker gets, until ctx ends. With a tenant it sees what a flow of that tenant would.
func (s *trials) Try(
	ctx context.Context, tenant, sql, profile string, m *store.Message, n int,
) (all []Step, _ error) {
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return nil, err
	}
	defer release()
	f, err := s.newDryRun(ctx, tenant, sql, profile)
	if err != nil {
		return nil, err
	}
	file, statement, memory := f.source, f.Statement, int64(0)
	if tenant != "" {
		memory = s.current.Load().bounds.unstored()
	}
	if m != nil {
		m.Topic = file.mount + m.Topic
		return []Step{f.explain(ctx, m, "0", f.birthsForDryRun(m))}, nil
	}
	left := new(atomic.Int64)
	left.Store(int64(n))
	c, err := s.o.Broker.Consume(ctx, broker.MailboxOptions{
		ID: "$service/try/" + rand.Text(), Once: true, MaxMemory: memory,
		Filters: subscriptions(file.mounted(statement.Topics())...),
		Match: func(m *store.Message, _ *broker.Memo) bool {
			return !file.hides(statement, m.Topic) && left.Add(-1) >= 0
		},
	})
	if err != nil {
		return nil, err
	}
	defer c.Close(true)
	for !hasEnoughSteps(tenant, all, n) && ctx.Err() == nil {
		select {
		case <-c.Ready():
		case <-ctx.Done():
		}
		for _, d := range c.Next(make([]store.Delivery, 0, n)) {
			all = append(all, f.explain(ctx, d.Message, "0", f.birthsForDryRun(d.Message)))
			if ctx.Err() != nil || hasEnoughSteps(tenant, all, n) {
				break
			}
		}
	}
	return all, nil
}

// Trace returns the next n things that the actions of a flow do on this machine, until ctx ends. A
// later trace of the flow takes the place of an earlier one.
func (s *trials) Trace(ctx context.Context, name string, n int) (all []Step, _ error) {
	f, err := s.find(name)
	if err != nil {
		return nil, err
	}
	release, err := s.beginTrial(ctx, f.tenant)
	if err != nil {
		return nil, err
	}
	defer release()
	steps := make(chan Step, n)
	f.trace.Store(&steps)
	defer f.trace.CompareAndSwap(&steps, nil)
	for !hasEnoughSteps(f.tenant, all, n) {
		select {
		case step := <-steps:
			all = append(all, step)
		case <-ctx.Done():
			return all, nil
		}
	}
	return all, nil
}

// traced tells the trace of the flow what has become of some messages, if there is one.
func (w *worker) traced(outcome string, cause error, all ...*job) {
	r := w.r
	to := r.f.trace.Load()
	if to == nil {
		return
	}
	for _, j := range all {
		var step Step
		if j.result != nil {
			step = r.f.explainResult(j)
		} else {
			step = r.f.explain(w.ctx, j.m, j.id, r.births)
		}
		if step.Action, step.Outcome = r.a.Name, outcome; cause != nil {
			step.Error = r.f.tell(cause).Error()
		}
		select {
		case *to <- step:
		default:
			return
		}
	}
}
