package api

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Content is what an operator's message has, whether it is published or sent to one client.
type Content struct {
	Topic   string `json:"topic" minLength:"1" maxLength:"65535"`
	Text    string `json:"text,omitempty" doc:"the payload, as text"`
	Payload []byte `json:"payload,omitempty" doc:"the payload in Base64, instead of text"`
	QoS     byte   `json:"qos,omitempty" minimum:"0" maximum:"2"`

	ContentType     string      `json:"content_type,omitempty" maxLength:"65535"`
	ResponseTopic   string      `json:"response_topic,omitempty" maxLength:"65535"`
	CorrelationData []byte      `json:"correlation_data,omitempty" maxLength:"65535"`
	UserProperties  [][2]string `json:"user_properties,omitempty" maxItems:"100"`
}

// outgoingMessage is a message that an operator publishes.
type outgoingMessage struct {
	Body struct {
		Content
		Retain bool   `json:"retain,omitempty" doc:"an empty payload removes the retained message"`
		Expiry uint32 `json:"expiry,omitempty" doc:"the message expiry interval, in seconds"`
	}
}

func (s *Sources) mountPublish(a *admin.API) {
	admin.Add(a, accounts.Publish, forTenants(http.MethodPost, "/publish", "publish",
		"Messages", "Publish a message. The access rules for clients do not apply"), s.publish)
	admin.Add(a, accounts.Publish, forTenants(http.MethodPost, "/client/message", "send-to-client",
		"Clients", "Send a message to one connected client, which needs no subscription, and wait "+
			"for its acknowledgement or its answer"), s.sendToClient)
}

func (s *Sources) publish(ctx context.Context, in *outgoingMessage) (*struct{}, error) {
	m, err := s.acceptContent(ctx, &in.Body.Content, in.Body.Retain)
	if err != nil {
		return nil, err
	}
	if seconds := in.Body.Expiry; seconds > 0 {
		m.Expires = clock.Now().Add(time.Duration(seconds) * time.Second).UnixMilli()
	}
	if p := s.route(ctx, m); p != nil {
		return nil, p
	}
	countReceived(ctx, m)
	return nil, nil
}

// countReceived adds a message to the usage of the caller's tenant, if it has one.
func countReceived(ctx context.Context, m *store.Message) {
	t := admin.CallerOf(ctx).Held()
	t.Add(broker.UseReceived, 1)
	t.Add(broker.UseReceivedBytes, int64(len(m.Payload)))
}

// acceptContent checks what an operator wants to send, notes it for the audit log, and charges it
// to the rates of the operator's tenant. The topic of the result has the tenant's prefix.
func (s *Sources) acceptContent(
	ctx context.Context, b *Content, retain bool,
) (*store.Message, error) {
	payload := b.Payload
	if len(payload) == 0 {
		payload = []byte(b.Text)
	}
	admin.Note(ctx, slog.String("topic", b.Topic), slog.Int("bytes", len(payload)),
		slog.Bool("retain", retain))
	if err := topic.ValidName(b.Topic); err != nil {
		return nil, admin.Invalid("body.topic", err.Error())
	}
	v := viewOf(ctx)
	target := strings.TrimPrefix(broker.DelaysOf(s.Broker).Target(v.mount(b.Topic)), v.mount(""))
	if p := v.refusePublish(target, retain && len(payload) > 0); p != nil {
		return nil, p
	}
	if s.Reserved(b.Topic) || s.Reserved(v.mount(target)) || broker.Reserved([]byte(b.Topic)) {
		return nil, admin.Invalid("body.topic",
			"only the broker publishes $SYS, events and dead letters, and $share is not a topic")
	}
	if b.ResponseTopic != "" {
		if err := topic.ValidName(b.ResponseTopic); err != nil {
			return nil, admin.Invalid("body.response_topic", err.Error())
		}
		if v != "" && strings.HasPrefix(b.ResponseTopic, broker.TenantRoot) {
			return nil, admin.NotForTenants("a response topic below " + broker.TenantRoot).
				WithField("body.response_topic")
		}
	}
	var p mqtt.Properties
	if b.ContentType != "" {
		p.SetContentType(b.ContentType)
	}
	if b.ResponseTopic != "" {
		p.SetResponseTopic(b.ResponseTopic)
	}
	if len(b.CorrelationData) > 0 {
		p.SetCorrelationData(b.CorrelationData)
	}
	for _, pair := range b.UserProperties {
		p.AddUser(pair[0], pair[1])
	}
	// what a client could not send must not reach other clients either
	frame := (&mqtt.Publish{Topic: []byte(b.Topic), Properties: p}).Append(nil, mqtt.V5)
	if err := new(mqtt.Publish).Decode(mqtt.V5, frame); err != nil {
		return nil, admin.Invalid("body", err.Error())
	}
	m := &store.Message{
		Topic: v.mount(b.Topic), Payload: payload, QoS: b.QoS, Retain: retain,
		Properties: p.AppendForwarded(nil),
	}
	if t := admin.CallerOf(ctx).Held(); t != nil {
		// The message is the tenant's own.
		m.Listener = (&broker.Client{Tenant: t}).StoredListener()
		if err := s.Broker.Visit(s.TenantClient(t, "$api", "")).Charge(m); err != nil {
			return nil, admin.NewProblem(http.StatusTooManyRequests, "limited",
				"the message is beyond a limit of the tenant: "+err.Error())
		}
	}
	return m, nil
}

// route publishes a valid message, and returns why that has failed, or nil. Above QoS 0 the answer
// is an acknowledgement, so it waits until the message is stored.
func (s *Sources) route(ctx context.Context, m *store.Message) *admin.Problem {
	var err error
	if m.QoS == 0 {
		err = s.Broker.Publish(m)
	} else {
		err = s.Broker.PublishAndWait(ctx, m)
	}
	if err == nil {
		return nil
	}
	code, isRefused := errors.AsType[mqtt.ReasonCode](err)
	if isRefused && code != mqtt.ServerUnavailable {
		return admin.NewProblem(http.StatusConflict, "refused", "the broker rejected it: "+
			err.Error())
	}
	detail := "the message is not known to be stored; send it again"
	if viewOf(ctx) == "" { // The cause may name nodes and files.
		detail += ": " + err.Error()
	}
	return admin.NewProblem(http.StatusServiceUnavailable, "not_stored", detail)
}

// refusePublish returns why the operator of a tenant may not publish a message, or nil.
func (v view) refusePublish(name string, retains bool) *admin.Problem {
	switch {
	case v == "":
	case strings.HasPrefix(name, "$"):
		return admin.NotForTenants("a topic that begins with $").WithField("body.topic")
	case len(v)+len(name) > topic.MaxBytes:
		return admin.Invalid("body.topic", "the topic is too long")
	case retains: // an operator could fill the store before the tenant's limits are known
		return admin.NotForTenants("retaining a message").WithField("body.retain")
	}
	return nil
}
