package api

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/flow"
	streams "github.com/uniomq/unio/internal/stream/api"
)

// DryRunRange is the part of a stream that a dry run reads.
type DryRunRange struct {
	Stream string `json:"stream,omitempty" maxLength:"200" doc:"by default the first one by name that covers FROM"`
	From   string `json:"from,omitempty" maxLength:"64" doc:"a time in RFC 3339, a date in UTC, or before now such as -7d; by default the oldest message"`
	To     string `json:"to,omitempty" maxLength:"64" doc:"the same; by default now"`
	Cursor string `json:"cursor,omitempty" maxLength:"4096" doc:"range.next of the previous answer"`
}

type dryRunAnswer struct {
	Body struct {
		Items   []flow.Step       `json:"items" doc:"for a range, the first 20 messages with results or an error"`
		Missing []string          `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
		Range   *flow.RangeResult `json:"range,omitempty"`
		Results []string          `json:"results,omitzero" doc:"with a mode, what the actions would get, as JSON"`
		Hint    string            `json:"hint,omitempty" doc:"why the mode has no effect on some results, and what to do"`
	}
}

func dryRunAnswerOf(steps []flow.Step) *dryRunAnswer {
	out := new(dryRunAnswer)
	out.Body.Items = append([]flow.Step{}, steps...)
	return out
}

// tryRange is tryFlow for a request with a range.
func (s *routes) tryRange(ctx context.Context, in *dryRun) (*dryRunAnswer, error) {
	b := &in.Body
	if b.Live != 0 || b.Topic != "" || b.Payload != "" || len(b.Binary) > 0 || b.ClientID != "" {
		return nil, admin.Invalid("body.range", "expected only one of range, live and a sample")
	}
	r, err := b.Range.parse()
	if err != nil {
		return nil, err
	}
	result, err := s.Flows.TryRange(ctx, in.Tenant, b.SQL, b.Profile, r)
	if _, isWrong := errors.AsType[flow.Mistake](err); isWrong {
		return nil, flowProblem(err)
	} else if err != nil {
		return nil, streams.Problem(err)
	}
	if result.Rest != nil {
		text, _ := json.Marshal(result.Rest) // It has only numbers and a string.
		result.Next = base64.RawURLEncoding.EncodeToString(text)
	}
	out := dryRunAnswerOf(result.Steps)
	out.Body.Range = result
	return out, nil
}

// parse returns the range. A cursor has its own times, because they may be relative to the first
// request.
func (d *DryRunRange) parse() (r flow.Range, err error) {
	r.Stream = d.Stream
	if d.Cursor == "" {
		r.From, r.To, err = streams.Range("body.range", d.From, d.To)
		return r, err
	}
	text, err := base64.RawURLEncoding.DecodeString(d.Cursor)
	if err != nil || json.Unmarshal(text, &r) != nil || r.Cursor == nil {
		return r, admin.Invalid("body.range.cursor", "expected range.next of the previous answer")
	}
	return r, nil
}
