package flow

import (
	"context"
	"strings"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/store"
)

// An Edit has the parts of a flow's next definition that decide whether it can use what is queued.
type Edit struct {
	Flow    string            `json:"flow"` // This is the qualified name.
	SQL     string            `json:"sql"`
	Profile string            `json:"profile"`
	Mode    flowfile.ModeKeys `json:"mode"`
}

// previewSample is how many messages of each queue are tried, and previewBytes their size at which
// the sample ends sooner.
const previewSample, previewBytes = 1000, 16 << 20

// CountUnusable returns about how many of the messages that are queued for a flow on this node
// would fail after an edit.
func (s *trials) CountUnusable(ctx context.Context, e Edit) (n int64, _ error) {
	now := s.current.Load().flows[e.Flow]
	if now == nil || now.problem != nil {
		return 0, nil
	}
	release, err := s.beginTrial(ctx, now.tenant)
	if err != nil {
		return 0, err
	}
	defer release()
	next, err := s.newDryRun(ctx, now.tenant, e.SQL, e.Profile)
	if err == nil && e.Mode.HasMode() {
		err = next.readMode(ModeTrial{SQL: e.SQL, Profile: e.Profile, Keys: e.Mode})
	}
	if err != nil {
		return 0, err
	}
	next.ingest = now.ingest
	for _, r := range now.runners {
		unusable, err := r.countUnusable(ctx, next)
		if err != nil {
			return 0, err
		}
		n += unusable
	}
	return n, nil
}

// countUnusable tries the oldest messages of the runner's queue, and scales the result to all.
func (r *runner) countUnusable(ctx context.Context, next *running) (int64, error) {
	c := r.status.consumer.Load()
	session, isHere := r.f.s.o.Broker.Session(r.id, "")
	if c == nil || !isHere {
		return 0, nil
	}
	sample, err := session.Peek(0, make([]store.Delivery, 0, previewSample))
	var tried, unusable, size int64
	for ; tried < int64(len(sample)) && size < previewBytes && ctx.Err() == nil; tried++ {
		j := &job{delivery: sample[tried], m: sample[tried].Message}
		size += j.m.Size()
		r.unwrap(j)
		if r.canUse(ctx, r.f, j) && !r.canUse(ctx, next, j) {
			unusable++
		}
	}
	return unusable * int64(c.Waiting()) / max(tried, 1), err
}

// canUse reports whether a version of the runner's flow has a use for a job in the runner's queue.
func (r *runner) canUse(ctx context.Context, f *running, j *job) bool {
	switch {
	case j.result != nil:
		return f.checkShape(j.result.Shape) == nil
	case !r.isStage() && f.checkShape(mode.Selected) != nil:
		return false
	case strings.HasPrefix(j.m.Topic, lang.RecordTopics): // The statement does not select these.
		return true
	}
	step := f.explain(ctx, j.m, "0", r.births)
	return len(step.Results) > 0 && step.Error == ""
}
