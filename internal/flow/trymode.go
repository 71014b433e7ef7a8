package flow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/store"
)

// A ModeTrial is a dry run of a statement and a mode on a list of messages.
type ModeTrial struct {
	SQL, Profile string
	Keys         flowfile.ModeKeys
	Messages     []flowfile.TimedMessage
	Until        amount.Age
}

// maxTrialResults is how many results a ModeTrial may have.
const maxTrialResults = 1000

// A ModeOutcome is the result of a ModeTrial.
type ModeOutcome struct {
	Steps   []Step   // These say what the statement makes of each message.
	Results []string // The actions would get these, as JSON.
	Hint    string   // It is as in Status.
}

// TryMode runs a trial. It sends nothing.
func (s *trials) TryMode(
	ctx context.Context, tenant string, trial ModeTrial,
) (out ModeOutcome, _ error) {
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return out, err
	}
	defer release()
	f, err := s.newDryRun(ctx, tenant, trial.SQL, trial.Profile)
	if err != nil {
		return out, err
	}
	if err := f.readMode(trial); err != nil {
		return out, err
	}
	timeline, err := flowfile.NewTimeline(trial.Messages, trial.Until, f.Mode)
	if err != nil {
		return out, Mistake{err}
	}
	start := flowfile.SimulationStart
	run := &modeTrialRun{f: f, Simulation: flowfile.NewSimulation(f.Flow, start)}
	run.Table.MaxBytes = tenantStateBytes
	if tenant != "" {
		now := s.current.Load()
		run.Table.MaxBytes, run.Inputs.MaxBytes = now.stateBytes(tenant), int(now.bounds.results())
	}
	for i, m := range trial.Messages {
		at := start.Add(timeline.Arrivals[i])
		out.Steps = append(out.Steps, run.add(ctx, m, at))
		if err := run.advance(ctx, at); err != nil {
			return out, err
		}
		if hasEnoughSteps(tenant, out.Steps, len(trial.Messages)+1) {
			return out, errLargeTrial
		}
	}
	err = run.advance(ctx, start.Add(timeline.End))
	out.Results, out.Hint = run.results, cmp.Or(f.Mode.Hint(), run.Table.Hint())
	return out, err
}

// readMode gives a dry run its mode.
func (f *running) readMode(trial ModeTrial) error {
	const name = "try"
	table := Keys{"sql": trial.SQL, "profile": trial.Profile}
	maps.Copy(table, trial.Keys.Table())
	quota := new(lang.Quota)
	if f.tenant != "" {
		quota.Limit = f.s.current.Load().bounds.compiled()
	}
	from, err := f.source.extend(Keys{"flow": Keys{name: table}}, sink.Reach{Confined: true}, quota)
	if err != nil {
		return err
	}
	f.Mode = from.Flows[name].Mode
	if f.Mode == nil {
		return Mistake{errors.New("messages: expected changes, throttle, window or silence, too")}
	}
	return nil
}

type modeTrialRun struct {
	*flowfile.Simulation
	f           *running
	results     []string
	resultBytes int
}

var errLargeTrial = Mistake{fmt.Errorf("the dry run has more than %d results, or too large ones, "+
	"or takes too long: try fewer messages", maxTrialResults)}

func (t *modeTrialRun) add(ctx context.Context, timed flowfile.TimedMessage, at time.Time) Step {
	f := t.f
	m := &store.Message{
		Topic: f.mount + timed.Topic, Payload: []byte(timed.Payload), ClientID: timed.ClientID,
		Accepted: at.UnixMilli(),
	}
	known := f.birthsForDryRun(m)
	step := f.explain(ctx, m, "0", known)
	step.Time = at
	if step.Outcome != "passed" && step.Outcome != "incomplete" {
		return step
	}
	var decoded lang.Message
	err := f.evaluate(ctx, &decoded, func() error {
		f.fill(&decoded, m, "0")
		known.use(&decoded)
		return t.Inputs.Read(f.Flow, m, &decoded)
	}, func(id shadowID) (string, error) { return f.readShadow(ctx, id, explainTimeout) })
	if err == nil {
		err = t.Table.Add(m.Accepted, t.Inputs.All)
	}
	if err != nil {
		step.Outcome, step.Error = "failed", err.Error()
	}
	return step
}

func (t *modeTrialRun) advance(ctx context.Context, to time.Time) error {
	for _, r := range t.Advance(to) {
		text := (&result{Result: r}).text()
		t.results, t.resultBytes = append(t.results, string(text)), t.resultBytes+len(text)
		if len(t.results) > maxTrialResults || t.resultBytes > tenantStepBytes {
			return errLargeTrial
		}
	}
	if ctx.Err() != nil {
		return errLargeTrial
	}
	return nil
}
