package learnapi

import (
	"context"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
)

type impactRequest struct {
	Body struct {
		Text string `json:"text" maxLength:"262144" doc:"as in a rules_file; empty: no rules"`
	}
}

func (f *Feature) impact(
	ctx context.Context, in *impactRequest,
) (*struct{ Body api.RulesImpact }, error) {
	admin.Unrecorded(ctx)
	if err := checkSize(ctx, in.Body.Text); err != nil {
		return nil, err
	}
	var next learn.Policy
	if strings.TrimSpace(in.Body.Text) != "" {
		file, err := acl.ParseRules(learn.TrialFile, []byte(in.Body.Text))
		if err != nil {
			return nil, problemOf(err)
		}
		next.Rules.Rules = []*acl.Rules{file.Compile()}
	}
	v, err := f.viewOf(ctx)
	if err != nil {
		return nil, err
	}
	return &struct{ Body api.RulesImpact }{*v.impactOf(&next, nil)}, nil
}

func (v *view) impactOf(next, present *learn.Policy) *api.RulesImpact {
	return &api.RulesImpact{
		Impact: summaryByLine(v.Impact(next, present)), Recorded: v.period.Exists(),
		Since: v.period.Began, Missed: v.Missed, Missing: v.missing,
	}
}

// ImpactOfReload returns the recorded requests that the files of a configuration would newly deny.
// It returns nil if nothing was recorded, or if the caller may not see it.
func (f *Feature) ImpactOfReload(
	ctx context.Context, cfg *config.Config,
) (*api.RulesImpact, error) {
	if !admin.CallerOf(ctx).May(accounts.ReadAccess) || !f.Plan("").Learning.Exists() {
		return nil, nil
	}
	rules, err := access.ReadRules(cfg)
	if err != nil {
		return nil, nil //nolint:nilerr // The reload will be refused, and report the mistakes.
	}
	v, err := f.viewOf(ctx)
	if err != nil {
		return nil, err
	}
	next := learn.Policy{Rules: rules, RefusesAnonymous: refusingAnonymous(cfg)}
	present := learn.Policy{
		Rules: f.rules.InForce(), RefusesAnonymous: refusingAnonymous(f.Config()),
	}
	return v.impactOf(&next, &present), nil
}

func refusingAnonymous(cfg *config.Config) map[string]bool {
	listeners := map[string]bool{}
	for i := range cfg.Listeners {
		listeners[cfg.Listeners[i].Name()] = !cfg.Listeners[i].AllowAnonymous
	}
	return listeners
}
