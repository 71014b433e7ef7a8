package learnapi

import (
	"context"
	"log/slog"
	"time"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/admin"
)

// maxMissingLogins is how many clients without a login an answer lists.
const maxMissingLogins = 1000

// PeriodStatus says whether learning or a trial runs.
type PeriodStatus struct {
	State   string    `json:"state" enum:"off,running,ended" doc:"ended: the results are still there"`
	Began   time.Time `json:"began,omitzero"`
	Until   time.Time `json:"until,omitzero"`
	Missing []string  `json:"missing" nullable:"false" doc:"the cluster nodes that have not answered, and whose clients are left out"`
	Gaps    []string  `json:"gaps" nullable:"false" doc:"sentences about what else the results lack, such as the time before a crash"`
}

func statusOf(p learn.Period, missing, gaps []string) PeriodStatus {
	s := PeriodStatus{State: "off", Began: p.Began, Until: p.Until, Missing: missing, Gaps: gaps}
	switch {
	case p.Runs(time.Now()):
		s.State = "running"
	case p.Exists():
		s.State = "ended"
	}
	return s
}

// LearningStatus describes the record.
type LearningStatus struct {
	PeriodStatus
	Clients    int   `json:"clients"`
	Requests   int   `json:"requests" doc:"distinct ones"`
	Missed     int64 `json:"missed" doc:"requests that did not fit into the record"`
	Persistent bool  `json:"persistent" doc:"false: a restart ends learning and loses the record, because persistence is off"`
	// WithoutLogin counts all of MissingLogins, also those beyond maxMissingLogins.
	WithoutLogin  int                  `json:"without_login" doc:"how many usernames were never checked, plus how many clients are still anonymous"`
	MissingLogins []learn.MissingLogin `json:"missing_logins" nullable:"false" doc:"the first 1,000 of them"`
}

type learningAnswer struct{ Body LearningStatus }

type learningRequest struct {
	Body struct {
		Seconds int64 `json:"seconds,omitempty" minimum:"1" maximum:"7776000" default:"604800" doc:"how long to record from now on"`
	}
}

type stopRequest struct {
	Forget bool `query:"forget" doc:"also discard the results"`
}

func (f *Feature) getLearning(ctx context.Context, _ *struct{}) (*learningAnswer, error) {
	v, err := f.viewOf(ctx)
	if err != nil {
		return nil, err
	}
	missing := v.MissingLogins()
	s := LearningStatus{
		PeriodStatus: statusOf(v.period, v.missing, v.gaps), Missed: v.Missed,
		Persistent: f.Config().Persistence, WithoutLogin: len(missing),
		MissingLogins: missing[:min(len(missing), maxMissingLogins)],
	}
	s.Clients, s.Requests = v.Count()
	return &learningAnswer{s}, nil
}

func (f *Feature) learn(ctx context.Context, in *learningRequest) (*learningAnswer, error) {
	admin.Note(ctx, slog.Int64("seconds", in.Body.Seconds))
	if err := f.Learn(noteTenant(ctx), time.Duration(in.Body.Seconds)*time.Second); err != nil {
		return nil, problemOf(err)
	}
	return f.getLearning(ctx, nil)
}

func (f *Feature) stopLearning(ctx context.Context, in *stopRequest) (*struct{}, error) {
	admin.Note(ctx, slog.Bool("forget", in.Forget))
	tenant := noteTenant(ctx)
	if f.RecordScope(tenant) != tenant && f.Plan("").Learning.Exists() {
		return nil, admin.NotForTenants("stopping what the broker's operators have started")
	}
	return nil, problemOf(f.StopLearning(tenant, in.Forget))
}

// RulesSuggestion is a rules file that allows the recorded requests.
type RulesSuggestion struct {
	Text           string   `json:"text"`
	Warnings       []string `json:"warnings" nullable:"false" doc:"the text has them as comments, too"`
	NeverConnected []string `json:"never_connected" nullable:"false" doc:"users of password files and of the console"`
	Missing        []string `json:"missing" nullable:"false" doc:"the cluster nodes that have not answered"`
}

type suggestionRequest struct {
	Inherit         bool `query:"inherit" doc:"give the requests of an anonymous client to the user that it has logged in as since"`
	RefuseAnonymous bool `query:"refuse_anonymous" doc:"like inherit, and refuse all clients without a username"`
}

func (f *Feature) suggest(
	ctx context.Context, in *suggestionRequest,
) (*struct{ Body RulesSuggestion }, error) {
	v, err := f.recordedView(ctx)
	if err != nil {
		return nil, err
	}
	o := learn.SuggestOptions{
		ForTenant: v.tenant != nil, HasTenants: f.Config().HasTenants(), MissingNodes: v.missing,
		Inherit: in.Inherit, RefuseAnonymous: in.RefuseAnonymous, Gaps: v.gaps, Away: v.away,
	}
	var warnings []string
	if v.tenant == nil {
		o.KnownUsers, warnings = f.knownUsers()
	}
	s := v.Suggest(o)
	s.Warnings = append(s.Warnings, warnings...)
	return &struct{ Body RulesSuggestion }{RulesSuggestion{
		Text: s.Text, Warnings: append([]string{}, s.Warnings...),
		NeverConnected: append([]string{}, s.NeverConnected...), Missing: v.missing,
	}}, nil
}

// UnusedRules are the active lines that allow something, and that no recorded request needs.
type UnusedRules struct {
	PeriodStatus
	Missed int64           `json:"missed" doc:"requests that did not fit into the record, and may need some of the lines"`
	Items  []acl.Reference `json:"items" nullable:"false"`
}

func (f *Feature) unused(ctx context.Context, _ *struct{}) (*struct{ Body UnusedRules }, error) {
	v, err := f.recordedView(ctx)
	if err != nil {
		return nil, err
	}
	var active acl.Options
	if v.tenant == nil {
		active = f.rules.InForce()
	} else if own := acl.RulesOfTenant(v.tenant); own != nil {
		active.Rules = []*acl.Rules{own}
	}
	var retained learn.Retained
	var failure error
	if f.Config().CheckRetainSource {
		retained = f.Retained(ctx, admin.TenantOf(ctx), &failure)
	}
	lines := v.Unused(active, retained)
	v.noteUncheckedRetained(failure)
	return &struct{ Body UnusedRules }{
		UnusedRules{statusOf(v.period, v.missing, v.gaps), v.Missed, lines},
	}, nil
}
