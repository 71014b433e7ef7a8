package api

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// messages has the operations about topics and retained messages.
type messages struct {
	*Operations
	sources *fanout.Request[[]publisher, []bool]
}

// publisher is who has published a retained message.
type publisher struct{ Client, Listener, Topic string }

// sourcesHere reports for each publisher whether this machine has the session.
func (m *messages) sourcesHere(_ context.Context, all []publisher) ([]bool, error) {
	here := make([]bool, len(all))
	for i, s := range all {
		_, here[i] = m.Broker.Retained().Source(
			&store.Message{ClientID: s.Client, Listener: s.Listener, Topic: s.Topic})
	}
	return here, nil
}

// findSources finds out which publishers have no session on any machine. all has the messages, and
// from their publishers.
func (m *messages) findSources(ctx context.Context, all []RetainedMessage, from []publisher) error {
	found, err := m.sources.Send(ctx, from, "")
	if err != nil {
		return err
	}
	for i := range all {
		// what a lost machine has had may be somewhere soon
		all[i].SourceGone = from[i].Client != "" && len(found.Missing) == 0
		for _, a := range found.All {
			all[i].SourceGone = all[i].SourceGone && !a.Value[i]
		}
	}
	return nil
}

// RetainedMessage is a retained message.
type RetainedMessage struct {
	Topic      string    `json:"topic"`
	Size       int       `json:"size" doc:"of the payload, in bytes"`
	QoS        byte      `json:"qos"`
	Published  time.Time `json:"published,omitzero" doc:"absent if unknown"`
	Expires    time.Time `json:"expires,omitzero"`
	Client     string    `json:"client,omitempty" doc:"the publisher"`
	User       string    `json:"user,omitempty"`
	SourceGone bool      `json:"source_gone,omitempty" doc:"the publisher no longer has a session"`
	Payload    []byte    `json:"payload,omitempty" doc:"the first 4096 bytes, in Base64; it needs the scope payloads:read"`
}

type retainedQuery struct {
	Filter string `query:"filter" default:"#" doc:"a topic filter; # does not match $SYS"`
	After  string `query:"after" doc:"the last topic of the previous page"`
	Limit  int    `query:"limit" default:"100" minimum:"1" maximum:"500"`
}

func (m *messages) mount(a *admin.API) {
	const tag = "Messages"
	m.sources = fanout.Add(m.Nodes, "retained-sources", m.sourcesHere)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/retained", "list-retained",
		tag, "List retained messages by topic, level by level"), m.retained)
	admin.Add(a, accounts.ReadPayloads, forTenants(http.MethodGet, "/retained/message",
		"get-retained", tag, "Get a retained message with its full payload"), m.message)
}

// payloadStart returns what a list shows of a payload, without keeping the rest in memory.
func payloadStart(payload []byte) []byte {
	return slices.Clone(payload[:min(len(payload), shownPayload)])
}

func retainedOf(ctx context.Context, r *store.Message, whole bool) RetainedMessage {
	out := RetainedMessage{
		Topic: viewOf(ctx).unmount(r.Topic), Size: len(r.Payload), QoS: r.QoS,
		Published: r.AcceptedAt().UTC(), Expires: r.ExpiresAt().UTC(), Client: r.ClientID,
		User: r.Username,
	}
	if whole {
		out.Payload = r.Payload
	} else if admin.CallerOf(ctx).May(accounts.ReadPayloads) {
		out.Payload = payloadStart(r.Payload)
	}
	return out
}

func (m *messages) retained(
	ctx context.Context, q *retainedQuery,
) (*admin.Items[RetainedMessage], error) {
	if err := checkFilter("query.filter", q.Filter); err != nil {
		return nil, err
	}
	var all []RetainedMessage
	var from []publisher
	var err error
	v, size := viewOf(ctx), 0
	for r := range m.Broker.Retained().Reporting(&err).Match(v.mount(q.Filter), v.after(q.After)) {
		if v.hides(q.Filter, v.unmount(r.Topic)) {
			continue
		}
		size += len(r.Topic) + len(r.ClientID) + len(r.Username)
		if err := admin.CheckAnswerSize(ctx, size); err != nil {
			return nil, err
		}
		from = append(from, publisher{r.ClientID, r.Listener, r.Topic})
		if all = append(all, retainedOf(ctx, r, false)); len(all) == q.Limit {
			break
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	if err != nil {
		return nil, err
	}
	err = m.findSources(ctx, all, from)
	return admin.ItemsOf(all), err
}

func checkFilter(field, filter string) error {
	if err := topic.ValidFilter(filter); err != nil {
		return admin.Invalid(field, err.Error())
	}
	if _, _, shared := topic.SplitShare(filter); shared {
		return admin.Invalid(field, "retained messages have no shared subscriptions")
	}
	return nil
}

type topicName struct {
	Topic string `query:"topic" required:"true"`
}

func (m *messages) message(
	ctx context.Context, q *topicName,
) (*struct{ Body RetainedMessage }, error) {
	admin.Note(ctx, slog.String("topic", q.Topic))
	var err error
	r := m.Broker.Retained().Reporting(&err).Get(viewOf(ctx).mount(q.Topic))
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, admin.NotFound("not_retained", "the topic has no retained message").
			WithField("query.topic")
	}
	all := []RetainedMessage{retainedOf(ctx, r, true)}
	if err := m.findSources(ctx, all, []publisher{{r.ClientID, r.Listener, r.Topic}}); err != nil {
		return nil, err
	}
	return &struct{ Body RetainedMessage }{all[0]}, nil
}
