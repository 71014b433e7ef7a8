package api

import (
	"cmp"
	"context"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

// tryMode is tryFlow for a request with a mode. A sample counts as a list of one message.
func (s *routes) tryMode(ctx context.Context, in *dryRun) (*dryRunAnswer, error) {
	b := &in.Body
	if b.Live != 0 || b.Range != nil {
		return nil, admin.Invalid("body", "expected a sample or messages with a mode, not live or "+
			"range")
	}
	if len(b.Messages) > 0 && (b.Payload != "" || len(b.Binary) > 0) {
		return nil, admin.Invalid("body.payload", "expected it in each of the messages")
	}
	if len(b.Messages) == 0 {
		b.Messages = []flowfile.TimedMessage{{Payload: b.Payload + string(b.Binary)}}
	}
	for i := range b.Messages {
		m := &b.Messages[i]
		m.Topic, m.ClientID = cmp.Or(m.Topic, b.Topic), cmp.Or(m.ClientID, b.ClientID)
	}
	tried, err := s.Flows.TryMode(ctx, in.Tenant, flow.ModeTrial{
		SQL: b.SQL, Profile: b.Profile, Keys: b.ModeKeys, Messages: b.Messages, Until: b.Until,
	})
	out := dryRunAnswerOf(tried.Steps)
	out.Body.Results, out.Body.Hint = append([]string{}, tried.Results...), tried.Hint
	return out, flowProblem(err)
}
