package delayed

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/clock"
)

// shownBytes is how much of a payload, a topic or a name a list has.
const shownBytes = 1024

// DelayedMessage describes, for the admin API, a message that waits.
type DelayedMessage struct { //nolint:revive // This is its name in the description of the API.
	ID       string    `json:"id"`
	Topic    string    `json:"topic" doc:"to which it will be published"`
	Due      time.Time `json:"due"`
	Accepted time.Time `json:"accepted" doc:"when the broker got it"`
	Key      string    `json:"key,omitempty" doc:"its user property delay-key"`
	QoS      byte      `json:"qos"`
	Retain   bool      `json:"retain"`
	Client   string    `json:"client,omitempty" doc:"the client id of the publisher"`
	User     string    `json:"user,omitempty"`
	Tenant   string    `json:"tenant,omitempty"`
	Size     int       `json:"size" doc:"bytes of the payload"`
	Payload  string    `json:"payload,omitempty" doc:"its first 1024 bytes; only with the scope payloads:read"`
	Encoding string    `json:"encoding,omitempty" enum:"text,base64" doc:"of payload"`
}

// describe returns a message as a request may see it. accepted is an instant.
func describe(d *broker.Delayed, ordinal uint64, r listRequest, accepted time.Time) DelayedMessage {
	m := &d.Message
	tenant, _ := broker.SplitTenant(m.Topic)
	name := strings.TrimPrefix(m.Topic, broker.TenantPrefix(r.Tenant))
	out := DelayedMessage{
		ID: formatPair(ordinal, m.Accepted), Topic: clip.End(name, shownBytes), Due: d.Due.UTC(),
		Accepted: clock.Date(accepted).Round(time.Millisecond).UTC(),
		Key:      clip.End(d.Key, shownBytes), QoS: m.QoS, Retain: m.Retain,
		Client: clip.End(m.ClientID, shownBytes), User: clip.End(m.Username, shownBytes),
		Tenant: tenant, Size: len(m.Payload),
	}
	part := m.Payload[:min(len(m.Payload), shownBytes)]
	switch {
	case !r.Payloads:
	case utf8.Valid(m.Payload):
		out.Payload, out.Encoding = strings.ToValidUTF8(string(part), ""), "text"
	default:
		out.Payload, out.Encoding = base64.StdEncoding.EncodeToString(part), "base64"
	}
	return out
}

// formatPair returns an id or a cursor, which each consist of an ordinal and a date.
func formatPair(ordinal uint64, date int64) string { return fmt.Sprintf("%d-%d", ordinal, date) }

func parsePair(text string) (ordinal uint64, date int64, ok bool) {
	first, second, _ := strings.Cut(text, "-")
	ordinal, err := strconv.ParseUint(first, 10, 64)
	if err != nil {
		return 0, 0, false
	}
	date, err = strconv.ParseInt(second, 10, 64)
	return ordinal, date, err == nil && ordinal > 0
}

type delayedQuery struct {
	Tenant string `query:"tenant" pattern:"^[a-z0-9-]{1,63}$" doc:"only those of this tenant, with the topics that it sees"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	Cursor string `query:"cursor" doc:"next from the previous page"`
}

type delayedList struct {
	Body struct {
		Enabled bool             `json:"enabled" doc:"the option delayed_messages"`
		Items   []DelayedMessage `json:"items" doc:"the one that is due first comes first"`
		Total   int              `json:"total" doc:"how many wait"`
		Bytes   int64            `json:"bytes" doc:"of all that wait"`
		Next    string           `json:"next,omitempty" doc:"the cursor of the next page, if there is one"`
	}
}

type delayedID struct {
	ID string `path:"id"`
}

// Routes adds the operations that list and cancel delayed messages.
func (m *Messages) Routes(a *admin.API, _ *fanout.Nodes) {
	admin.Add(a, accounts.ReadClients, admin.ForTenants(admin.Describe(http.MethodGet, "/delayed",
		"list-delayed", "Messages", "List the delayed messages that wait")), m.listDelayed)
	admin.Add(a, accounts.Publish, admin.ForTenants(admin.Describe(http.MethodDelete,
		"/delayed/{id}", "cancel-delayed", "Messages", "Cancel a delayed message")),
		m.cancelDelayed)
}

func (m *Messages) listDelayed(ctx context.Context, in *delayedQuery) (*delayedList, error) {
	tenant, err := admin.Within(ctx, in.Tenant, "query.tenant")
	if err != nil {
		return nil, err
	}
	request := listRequest{
		Tenant: tenant, Limit: in.Limit, Payloads: admin.CallerOf(ctx).May(accounts.ReadPayloads),
	}
	if in.Cursor != "" {
		ordinal, due, ok := parsePair(in.Cursor)
		if !ok {
			return nil, admin.Invalid("query.cursor", "expected next from the previous page")
		}
		request.After = position{due, ordinal}
	}
	out := new(delayedList)
	b := &out.Body
	b.Enabled, b.Items = m.settings.Load().On, []DelayedMessage{}
	if !b.Enabled {
		return out, nil
	}
	answer, err := ask(ctx, m.askList, request)
	if err != nil {
		return nil, unavailable(err)
	}
	b.Items = append(b.Items, answer.Items...)
	b.Total, b.Bytes = answer.Total.Messages, answer.Total.Bytes
	if last := answer.Last; last.Ordinal != 0 {
		b.Next = formatPair(last.Ordinal, last.Due)
	}
	return out, nil
}

func (m *Messages) cancelDelayed(ctx context.Context, in *delayedID) (*struct{}, error) {
	admin.Note(ctx, slog.String("id", in.ID))
	missing := admin.NotFound("no_such_message",
		"no delayed message with this id waits: it may have been published or cancelled")
	ordinal, accepted, ok := parsePair(in.ID)
	if !ok || accepted == 0 || !m.settings.Load().On {
		return nil, missing
	}
	count, err := ask(ctx, m.askCancel, cancelRequest{admin.TenantOf(ctx), ordinal, accepted})
	if err != nil {
		return nil, unavailable(err)
	}
	if count == 0 {
		return nil, missing
	}
	return nil, nil
}

func unavailable(err error) error {
	return admin.NewProblem(http.StatusServiceUnavailable, "unavailable", err.Error())
}
