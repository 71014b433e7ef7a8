package api

import (
	"context"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/topicrule"
)

// topicRules returns from a change only when all nodes have it, so that the caller's next request
// or message may go to any of them.
type topicRules struct {
	flow.TopicRules
	// awaitStart is set by Feature.Routes. See routes.starter.
	awaitStart func(ctx context.Context, name string) (isOpen bool)
}

// TopicRules returns the store of AWS's topic rules. It can be used after Routes.
func (f Feature) TopicRules() topicrule.Store { return f.rules }

// Create implements topicrule.Store.
func (r *topicRules) Create(ctx context.Context, tenant, name string, rule topicrule.Rule) error {
	return r.await(ctx, tenant, name, r.TopicRules.Create(ctx, tenant, name, rule))
}

// Replace implements topicrule.Store.
func (r *topicRules) Replace(ctx context.Context, tenant, name string, rule topicrule.Rule) error {
	return r.await(ctx, tenant, name, r.TopicRules.Replace(ctx, tenant, name, rule))
}

// SetDisabled implements topicrule.Store.
func (r *topicRules) SetDisabled(ctx context.Context, tenant, name string, disabled bool) error {
	return r.await(ctx, tenant, name, r.TopicRules.SetDisabled(ctx, tenant, name, disabled))
}

// Delete implements topicrule.Store.
func (r *topicRules) Delete(ctx context.Context, tenant, name string) error {
	return r.await(ctx, tenant, name, r.TopicRules.Delete(ctx, tenant, name))
}

// await waits for the other nodes unless a change has failed with err.
func (r *topicRules) await(ctx context.Context, tenant, name string, err error) error {
	if err == nil && !r.awaitStart(ctx, flow.Qualified(tenant, name)) {
		return &topicrule.Error{
			Reason: topicrule.ErrNotRunning,
			Message: "the rule is saved, but may not take messages yet: " +
				"no node has opened its queues",
		}
	}
	return err
}
