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
		Text string `json:"text" maxLength:"786432" doc:"as in a rules_file; empty: no rules"`
	}
}

func (f *Feature) impact(
	ctx context.Context, in *impactRequest,
) (*struct{ Body api.RulesImpact }, error) {
	admin.Unrecorded(ctx)
	if err := checkSize(ctx, in.Body.Text); err != nil {
		return nil, err
	}
	next := learn.Policy{ChecksRetained: f.Config().CheckRetainSource}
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
	return &struct{ Body api.RulesImpact }{*f.impactOf(ctx, v, &next, nil)}, nil
}

func (f *Feature) impactOf(
	ctx context.Context, v *view, next, present *learn.Policy,
) *api.RulesImpact {
	var failure error
	withheld := next.Withheld(f.Retained(ctx, admin.TenantOf(ctx), &failure), present)
	for i := range withheld.Examples {
		withheld.Examples[i].Rule = byLine(withheld.Examples[i].Rule)
	}
	v.noteUncheckedRetained(failure)
	return &api.RulesImpact{
		Impact: summaryByLine(v.Impact(next, present)), Recorded: v.period.Exists(),
		Since: v.period.Began, Missed: v.Missed, Missing: v.missing, Gaps: v.gaps,
		Retained: withheld,
	}
}

func (v *view) noteUncheckedRetained(failure error) {
	if failure != nil {
		v.gaps = append(v.gaps,
			"Incomplete: some retained messages were not checked: "+failure.Error()+".")
	}
}

// ImpactOfReload returns the recorded requests and the retained messages that the files of a
// configuration would newly deny. It returns nil if the caller may not see that, or if there is
// neither a record nor such a message.
func (f *Feature) ImpactOfReload(
	ctx context.Context, cfg *config.Config,
) (*api.RulesImpact, error) {
	if !admin.CallerOf(ctx).May(accounts.ReadAccess) {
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
	next := learn.Policy{Rules: rules, ChecksRetained: cfg.CheckRetainSource}
	if v.period.Exists() {
		next.LocksOut, err = f.console.LocksOut(cfg)
		if err != nil {
			v.gaps = append(v.gaps, "Incomplete: logins were not checked: "+err.Error())
		}
	}
	present := learn.Policy{Rules: f.rules.InForce(), ChecksRetained: f.Config().CheckRetainSource}
	impact := f.impactOf(ctx, v, &next, &present)
	if !impact.Recorded && impact.Retained.Count == 0 {
		return nil, nil
	}
	return impact, nil
}
