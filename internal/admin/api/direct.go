package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// DirectMessage is a message for one client. Its topics are those that the client sees.
type DirectMessage struct {
	Content
	AnswerTopic string  `json:"answer_topic,omitempty" maxLength:"65535" doc:"wait for the client's next message to this topic, which needs payloads:read; it is also the default of response_topic"`
	Timeout     float64 `json:"timeout,omitempty" minimum:"0.01" maximum:"15" doc:"how many seconds to wait; absent: 5"`
}

type directRequest struct {
	Which
	Body DirectMessage
}

// DirectResult says what has become of a DirectMessage.
type DirectResult struct {
	Result       direct.Result `json:"result" enum:"sent,acknowledged,answered,not_connected,denied,unknown" doc:"sent is for QoS 0 without answer_topic; after unknown, the client may have got the message, or may still get it"`
	Reason       string        `json:"reason,omitempty"`
	Acknowledged bool          `json:"acknowledged" doc:"the client has acknowledged the message, even if it has not answered"`
	Answer       *DirectAnswer `json:"answer,omitempty"`
}

// DirectAnswer is the message with which a client has answered.
type DirectAnswer struct {
	Topic          string      `json:"topic"`
	Payload        []byte      `json:"payload" doc:"in Base64"`
	Text           string      `json:"text,omitempty" doc:"the payload, if it is UTF-8"`
	ContentType    string      `json:"content_type,omitempty"`
	UserProperties [][2]string `json:"user_properties,omitempty"`
}

func (s *Sources) sendToClient(
	ctx context.Context, in *directRequest,
) (*struct{ Body DirectResult }, error) {
	b, v := &in.Body, viewOf(ctx)
	admin.Note(ctx, slog.String("client", in.ID))
	if v == "" && in.MountPoint != "" {
		admin.Note(ctx, slog.String("mount_point", in.MountPoint))
	}
	if err := b.expectAnswer(ctx); err != nil {
		return nil, err
	}
	m, err := s.acceptContent(ctx, &b.Content, false)
	if err != nil {
		return nil, err
	}
	admin.EndTurn(ctx)
	timeout := time.Duration(b.Timeout * float64(time.Second))
	out, err := s.Direct.Send(ctx, direct.Request{
		To: direct.Client{ID: in.ID, MountPoint: cmp.Or(string(v), in.MountPoint)},
		Direct: broker.Direct{
			Topic: b.Topic, Payload: m.Payload, Properties: m.Properties, QoS: b.QoS,
			AnswerTopic: b.AnswerTopic, Timeout: cmp.Or(timeout, direct.DefaultTimeout),
		},
	})
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.String("outcome", string(out.Result)))
	countReceived(ctx, m)
	return &struct{ Body DirectResult }{DirectResult{
		Result: out.Result, Reason: out.Reason, Acknowledged: out.IsAcknowledged,
		Answer: directAnswerOf(out.Answer),
	}}, nil
}

// expectAnswer checks that the caller may read an answer, and gives the message the properties with
// which a client of MQTT 5.0 answers it. It does nothing without an AnswerTopic.
func (m *DirectMessage) expectAnswer(ctx context.Context) error {
	if m.AnswerTopic == "" {
		return nil
	}
	admin.Note(ctx, slog.String("answer_topic", m.AnswerTopic))
	if c := admin.CallerOf(ctx); !c.May(accounts.ReadPayloads) {
		return admin.NewProblem(http.StatusForbidden, "not_allowed", c.Name+" is not allowed to "+
			"read an answer: it requires the scope "+string(accounts.ReadPayloads)).
			WithField("body.answer_topic")
	}
	if err := topic.ValidName(m.AnswerTopic); err != nil {
		return admin.Invalid("body.answer_topic", err.Error())
	}
	m.ResponseTopic = cmp.Or(m.ResponseTopic, m.AnswerTopic)
	if len(m.CorrelationData) == 0 {
		m.CorrelationData = []byte(rand.Text()) // It tells the answers for several callers apart.
	}
	return nil
}

func directAnswerOf(a *direct.Answer) *DirectAnswer {
	if a == nil {
		return nil
	}
	var p mqtt.Properties
	_ = p.DecodeForwarded(a.Properties) // The broker has encoded them.
	out := &DirectAnswer{
		Topic: a.Topic, Payload: append([]byte{}, a.Payload...), ContentType: string(p.ContentType),
	}
	if utf8.Valid(a.Payload) {
		out.Text = string(a.Payload)
	}
	for _, u := range p.User {
		out.UserProperties = append(out.UserProperties, [2]string{string(u.Name), string(u.Value)})
	}
	return out
}
