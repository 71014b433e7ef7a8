package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// ConsoleRules are the access rules that operators have made.
type ConsoleRules struct {
	Text     string  `json:"text" maxLength:"262144" doc:"as in a rules_file; empty: none"`
	Previous *string `json:"previous,omitempty" doc:"a change is refused unless this is the present text"`
}

type consoleRules struct{ Body ConsoleRules }

type draftQuestion struct {
	ExplainQuery
	Body ConsoleRules
}

type ruleWarnings struct {
	Body struct {
		Warnings []string `json:"warnings" nullable:"false"`
	}
}

func (s *Sources) mountRules(a *admin.API) {
	const tag, path = "Settings", "/rules/console"
	admin.Add(a, accounts.ReadAccess, admin.Describe(http.MethodGet, path, "get-console-rules", tag,
		"Get the access rules of the API"),
		func(context.Context, *struct{}) (*consoleRules, error) {
			return &consoleRules{ConsoleRules{Text: s.Console.Rules()}}, nil
		})
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodPut, path, "set-console-rules",
		tag, "Replace them. Connections and subscriptions that they deny are ended"),
		func(ctx context.Context, in *consoleRules) (*struct{}, error) {
			admin.Note(ctx, slog.String("rules", fmt.Sprintf("%.1000s", in.Body.Text)))
			return nil, rulesProblem(s.Console.SetRules(in.Body.Text, in.Body.Previous))
		})
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodPost, path+"/check",
		"check-console-rules", tag, "Check rules without saving them"), s.checkRules)
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodPost, path+"/explain",
		"explain-console-rules", tag, "Explain a request as if these rules were saved"),
		s.explainDraft)
}

func (s *Sources) checkRules(ctx context.Context, in *consoleRules) (*ruleWarnings, error) {
	admin.Unrecorded(ctx)
	_, warnings, err := s.Console.Draft(in.Body.Text)
	out := new(ruleWarnings)
	out.Body.Warnings = []string{}
	for _, w := range warnings {
		out.Body.Warnings = append(out.Body.Warnings, byLine(w.String()))
	}
	return out, rulesProblem(err)
}

func (s *Sources) explainDraft(
	ctx context.Context, in *draftQuestion,
) (*struct{ Body explain.Answer }, error) {
	admin.Unrecorded(ctx)
	rules, _, err := s.Console.Draft(in.Body.Text)
	if err != nil {
		return nil, rulesProblem(err)
	}
	var answer *explain.Answer
	q, err := explain.ParseQuestion(in.values())
	if err == nil {
		answer, err = explain.WithRules(s.Config(), s.Access, rules, s.Broker, q)
	}
	if err != nil {
		return nil, admin.Invalid("query", err.Error())
	}
	return &struct{ Body explain.Answer }{*answer}, nil
}

// byLine names the places in a message without a file.
func byLine(text string) string {
	const file = access.ConsoleFile
	return strings.NewReplacer(file+": ", "", file+":", "line ").Replace(text)
}

func rulesProblem(err error) error {
	switch {
	case errors.As(err, new(config.Errors)):
		return admin.Invalid("body.text", byLine(err.Error()))
	case errors.Is(err, access.ErrChanged):
		return admin.NewProblem(http.StatusConflict, "changed", err.Error())
	}
	return cmp.Or(admin.Disagreement(err), err)
}
