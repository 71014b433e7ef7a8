package flow

import (
	"context"
	"math"
	"slices"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/store"
)

// An Edit is the next definition of a flow that operators have made.
type Edit struct {
	Flow       string     `json:"flow"` // This is the qualified name.
	Definition Definition `json:"definition"`
}

// A Preview says what an edit would do to the messages that are queued for a flow.
type Preview struct {
	Unusable int64 `json:"unusable" doc:"these would become dead letters, or go to the error action; for a long queue it is an estimate"`
	Removes  int64 `json:"removes" doc:"these would be deleted, because their action is removed or gets another name"`
}

// previewSample is how many messages of each queue are tried, and previewBytes their size at which
// the sample ends sooner.
const previewSample, previewBytes = 1000, 16 << 20

// PreviewEdit returns the Preview for the queues on this node.
func (s *Flows) PreviewEdit(ctx context.Context, e Edit) (Preview, error) {
	now, tenant := s.current.Load(), ownerOf(e.Flow)
	f := now.flows[e.Flow]
	if f == nil || f.problem != nil {
		return Preview{}, nil
	}
	if err := checkDefinition(tenant, e.Definition); err != nil {
		return Preview{}, err
	}
	endTrial, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return Preview{}, err
	}
	defer endTrial()
	m := now.managed.draft()
	m.Flows[e.Flow] = e.Definition
	from, err := s.compiler.compile(m, e.Flow, now.base, now.hosts, now.bounds.compiled())
	if err != nil {
		return Preview{}, err
	}
	defer from.Close()
	next := s.executor.newWithoutActions(e.Flow, from, &e.Definition)
	if tenant != "" {
		t, release, err := s.o.Tenants.Hold(ctx, tenant)
		if err != nil {
			return Preview{}, err
		}
		defer release()
		next.loginAt(t)
	}
	return f.preview(ctx, next)
}

// preview tries the next version of a flow, which has no runners, on the queues of this node.
func (f *running) preview(ctx context.Context, next *running) (p Preview, _ error) {
	for _, r := range f.runners {
		queued := int64(waiting(&r.status.consumer)) + r.status.unstored.Load()
		i := slices.IndexFunc(next.Actions,
			func(a *flowfile.Action) bool { return a.Name == r.a.Name })
		action := r.a
		switch {
		case queued == 0:
			continue
		case i >= 0:
			action = next.Actions[i]
		case !r.isStage():
			p.Removes += queued
			continue
		}
		unusable, tried, err := r.tryOldest(ctx, next, action)
		if err != nil {
			return p, err
		}
		p.Unusable += unusable * queued / max(tried, 1)
	}
	return p, nil
}

// tryOldest returns how many of the oldest stored messages only the present action can use.
func (r *runner) tryOldest(
	ctx context.Context, next *running, a *flowfile.Action,
) (unusable, tried int64, _ error) {
	session, isHere := r.f.s.o.Broker.Session(r.id, "")
	if !isHere {
		return 0, 0, nil
	}
	sample, err := session.Peek(0, make([]store.Delivery, 0, previewSample))
	for size := int64(0); tried < int64(len(sample)) && size < previewBytes; tried++ {
		j := &job{delivery: sample[tried], m: sample[tried].Message, id: "0"}
		size += j.m.Size()
		r.unwrap(j)
		if !r.canUse(ctx, next, a, j) && r.canUse(ctx, r.f, r.a, j) {
			unusable++
		}
		if ctx.Err() != nil {
			return 0, 0, ctx.Err()
		}
	}
	return unusable, tried, err
}

// canUse reports whether an action of a version of the runner's flow has a result for a job of the
// runner's queue. It sends nothing.
func (r *runner) canUse(ctx context.Context, f *running, a *flowfile.Action, j *job) bool {
	w := &worker{
		r:   &runner{f: f, a: a, births: r.births, edited: math.MaxInt64},
		ctx: ctx, crashLabel: crashLabelOf(r.crashKeys[0]),
	}
	defer w.releaseLargeSlot()
	return w.evaluate(j, func() error {
		if r.isStage() {
			_, err := w.check(j)
			return err
		}
		return w.apply(j)
	}) == nil
}
