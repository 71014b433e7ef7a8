package learnapi

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/admin"
)

// TrialStatus has the rules on trial, and what they would have denied.
type TrialStatus struct {
	PeriodStatus
	learn.Impact
	Text     string   `json:"text"`
	Unlisted int64    `json:"unlisted" doc:"further denials, which requests and clients do not count"`
	Warnings []string `json:"warnings,omitempty" doc:"about the text, when the trial is started"`
}

type trialAnswer struct{ Body TrialStatus }

type trialRequest struct {
	Body struct {
		Text    string `json:"text" maxLength:"786432" doc:"as in a rules_file"`
		Seconds int64  `json:"seconds,omitempty" minimum:"1" maximum:"7776000" default:"86400" doc:"how long to try them"`
	}
}

func (f *Feature) getTrial(ctx context.Context, _ *struct{}) (*trialAnswer, error) {
	plan := f.Plan(admin.TenantOf(ctx))
	s := TrialStatus{Text: plan.Text}
	var denials []learn.Denial
	var missing []string
	var gaps []learn.Gap
	var unseen []string
	if plan.Trial.Exists() {
		answers, err := f.trials.Send(ctx, struct{}{}, "")
		if err != nil {
			return nil, err
		}
		var seen learn.Sightings
		var away []learn.Sighting
		for _, a := range answers.All {
			seen, away = append(seen, a.Value.Seen...), append(away, a.Value.Away...)
			denials = append(denials, a.Value.Denials...)
			s.Unlisted += a.Value.Unlisted
			gaps = append(gaps, a.Value.Gaps...)
		}
		missing, unseen = answers.Missing, f.describeUnseen(ctx, seen, away)
	}
	s.PeriodStatus = statusOf(plan.Trial, missingNodes(ctx, missing), learn.DescribeGaps(gaps))
	s.Gaps = append(s.Gaps, unseen...)
	s.Impact = summaryByLine(learn.Summarize(denials))
	return &trialAnswer{s}, nil
}

// describeUnseen names those about whom a trial says nothing.
func (f *Feature) describeUnseen(
	ctx context.Context, seen learn.Sightings, away []learn.Sighting,
) []string {
	var users, warnings []string
	if admin.TenantOf(ctx) == "" {
		users, warnings = f.knownUsers()
	}
	return append(seen.Unseen(users, away).Sentences(), warnings...)
}

// knownUsers returns the names of the broker's users, and a warning if some could not be read.
func (f *Feature) knownUsers() (names, warnings []string) {
	names, err := f.console.UserNames(f.Config())
	if err != nil {
		warnings = []string{"Some users are not known: " + err.Error()}
	}
	return names, warnings
}

func summaryByLine(summary learn.Impact) learn.Impact {
	for i := range summary.Denials {
		summary.Denials[i].Rule = byLine(summary.Denials[i].Rule)
	}
	return summary
}

func (f *Feature) try(ctx context.Context, in *trialRequest) (*trialAnswer, error) {
	b := &in.Body
	admin.Note(ctx, slog.Int64("seconds", b.Seconds),
		slog.String("rules", fmt.Sprintf("%.1000s", b.Text)))
	if err := checkSize(ctx, b.Text); err != nil {
		return nil, err
	}
	warnings, err := f.Try(noteTenant(ctx), b.Text, time.Duration(b.Seconds)*time.Second)
	if err != nil {
		return nil, problemOf(err)
	}
	answer, err := f.getTrial(ctx, nil)
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		answer.Body.Warnings = append(answer.Body.Warnings, byLine(w))
	}
	return answer, nil
}

// checkSize bounds the time that a tenant's text can cost for each request of its clients.
func checkSize(ctx context.Context, text string) error {
	if admin.TenantOf(ctx) != "" && len(text) > learn.MaxTenantText {
		return admin.Invalid("body.text",
			fmt.Sprintf("expected at most %d bytes of rules", learn.MaxTenantText))
	}
	return nil
}

func (f *Feature) stopTrial(ctx context.Context, in *stopRequest) (*struct{}, error) {
	admin.Note(ctx, slog.Bool("forget", in.Forget))
	return nil, problemOf(f.StopTrial(noteTenant(ctx), in.Forget))
}
