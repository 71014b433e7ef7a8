package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Client is a client, the stored session of one that is away, or a client that is gone.
type Client struct {
	ID         string    `json:"id"`
	Node       string    `json:"node,omitempty" doc:"the cluster node that owns the session; the client may be connected through another node"`
	MountPoint string    `json:"mount_point,omitempty"`
	Tenant     string    `json:"tenant,omitempty"`
	State      string    `json:"state" enum:"connected,offline"`
	Since      time.Time `json:"since,omitzero" doc:"when it connected or disconnected; absent if that is not known any more"`
	Stored     bool      `json:"stored" doc:"the session is persistent"`
	Expires    time.Time `json:"expires,omitzero" doc:"when an offline client's session expires; absent: never"`
	User       string    `json:"user,omitempty"`
	Address    string    `json:"address,omitempty"`
	Listener   string    `json:"listener,omitempty"`
	Version    string    `json:"version,omitempty" doc:"the MQTT version"`
	KeepAlive  uint16    `json:"keep_alive,omitempty" doc:"in seconds"`

	CertificateIssuer  string    `json:"certificate_issuer,omitempty" doc:"the CA that has signed the certificate of a connected client"`
	CertificateExpires time.Time `json:"certificate_expires,omitzero" doc:"when that certificate expires"`

	LastSeen    time.Time `json:"last_seen,omitzero" doc:"when an offline client was last heard, if that is known; after a keep alive timeout it is before since"`
	LastAddress string    `json:"last_address,omitempty" doc:"of an offline client, if it is known"`

	Gone    bool `json:"gone,omitempty" doc:"it is offline and has no session; such a client is listed only on request"`
	OneTime bool `json:"one_time,omitempty" doc:"it is gone, and not expected back"`

	Cause  string `json:"cause,omitempty" doc:"why it disconnected, as one of a few fixed texts"`
	By     string `json:"by,omitempty" enum:"client,network,broker"`
	Reason string `json:"reason,omitempty" doc:"why it disconnected, in detail; without cause, why that is not known"`

	Subscriptions       int     `json:"subscriptions"`
	SharedSubscriptions int     `json:"shared_subscriptions"`
	Traffic             Traffic `json:"traffic"`
	Queued              int     `json:"queued" doc:"queued messages"`
	QueuedBytes         int64   `json:"queued_bytes"`
	InFlight            int     `json:"in_flight" doc:"messages that the client has not acknowledged"`
	Buffered            int     `json:"buffered_bytes" doc:"bytes buffered for the client's socket"`
}

// Traffic counts the messages of a client.
type Traffic struct {
	Received      uint64  `json:"received" doc:"messages from the client"`
	Sent          uint64  `json:"sent" doc:"messages to the client"`
	ReceivedBytes uint64  `json:"received_bytes" doc:"of payloads"`
	SentBytes     uint64  `json:"sent_bytes"`
	ReceivedRate  float64 `json:"received_rate" doc:"per second"`
	SentRate      float64 `json:"sent_rate"`
	Refused       uint32  `json:"refused" doc:"messages that were not accepted from the client"`
	Dropped       uint32  `json:"dropped" doc:"messages that were not delivered to the client"`
}

// clients has the operations about clients and their sessions.
type clients struct {
	Sources
	turn chan struct{} // holds a value while a pass over all sessions runs
	all  clientsEverywhere

	gone       goneRequests
	comparison comparison
}

// Which names a session. Client ids may contain slashes, so they are no part of the path.
type Which struct {
	ID         string `query:"id" required:"true" doc:"the client id"`
	MountPoint string `query:"mount_point" doc:"of the client's listener; for a client of a tenant $tenant/NAME/"`
}

func (l *clients) mount(a *admin.API) {
	const tag = "Clients"
	l.addQuestions()
	l.mountGone(a)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/clients", "list-clients",
		tag, "List connected clients, offline sessions and, on request, gone clients"), l.list)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/top", "top-clients", tag,
		"List the top ten clients by inbound rate, outbound rate, queued messages and dropped "+
			"messages"),
		l.top)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/client", "get-client", tag,
		"Get a client's details"), l.detail)
	admin.Add(a, accounts.ActOnClients, forTenants(http.MethodPost, "/client/disconnect",
		"disconnect-client", tag, "Disconnect a client. Its session is kept"),
		wherever(&l.Sources, "disconnect-client", l.disconnect))
	admin.Add(a, accounts.ActOnClients, forTenants(http.MethodDelete, "/client",
		"remove-session", tag, "Delete a session with its queued messages, and close its "+
			"connection"),
		wherever(&l.Sources, "remove-session", l.remove))
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/client/queue",
		"get-queue", tag, "List the undelivered messages of a persistent session, oldest first"),
		wherever(&l.Sources, "get-queue", l.queue))
	admin.Add(a, accounts.ActOnClients, forTenants(http.MethodDelete, "/client/queue",
		"clear-queue", tag, "Clear a client's queue"),
		wherever(&l.Sources, "clear-queue", l.clearQueue))
	admin.Add(a, accounts.ActOnClients, forTenants(http.MethodPut, "/client/subscription",
		"subscribe-client", tag, "Add a subscription for a client"),
		wherever(&l.Sources, "subscribe-client", l.subscribe))
	admin.Add(a, accounts.ActOnClients, forTenants(http.MethodDelete, "/client/subscription",
		"unsubscribe-client", tag, "Remove a client's subscription"),
		wherever(&l.Sources, "unsubscribe-client", l.unsubscribe))
}

// sessions returns those of a tenant with the client ids, or all of the broker if there are no ids.
func (l *clients) sessions(ids []string, tenant string) iter.Seq[broker.Session] {
	if len(ids) == 0 {
		return l.Broker.Sessions()
	}
	return func(yield func(broker.Session) bool) {
		for _, id := range ids {
			if s, ok := l.Broker.Session(id, broker.TenantPrefix(tenant)); ok && !yield(s) {
				return
			}
		}
	}
}

// unknownClient is the code of the error for a client that this machine does not have.
const unknownClient = "unknown_client"

func (l *clients) find(ctx context.Context, w Which) (broker.Session, error) {
	v := viewOf(ctx)
	s, ok := l.Broker.Session(w.ID, cmp.Or(string(v), w.MountPoint))
	if !ok || !v.has(s) {
		return s, admin.NotFound(unknownClient, fmt.Sprintf("no client with the id %q is "+
			"connected or has a session", w.ID)).WithField("query.id")
	}
	return s, nil
}

// ClientDetail is a client with what the list does not have.
type ClientDetail struct {
	Client
	Filters    []Subscription      `json:"filters" doc:"its subscriptions"`
	Unmatched  []string            `json:"unmatched_filters,omitempty" doc:"up to 20 filters that match no retained message, and have matched no message since this node started"`
	Transport  *Transport          `json:"transport,omitempty" doc:"details from TLS or a proxy"`
	Attributes map[string][]string `json:"attributes,omitempty" doc:"groups, roles and claims"`
	HasWill    bool                `json:"has_will"`
	CleanStart bool                `json:"clean_start"`
	Bridge     bool                `json:"bridge" doc:"the client is the bridge of another broker"`
	Internal   bool                `json:"internal,omitempty" doc:"the session is the queue of a bridge or a flow of this broker"`
	Expiry     int64               `json:"session_expiry,omitempty" doc:"of a connected client, in seconds; 4294967295: never"`

	QueueLimit      int   `json:"queue_limit,omitempty" doc:"how many messages its queue holds; absent without a limit"`
	QueueLimitBytes int64 `json:"queue_limit_bytes,omitempty" doc:"how many bytes its queue holds; absent without a limit"`
	QueueByRoom     bool  `json:"queue_by_room,omitempty" doc:"queue_limit is an estimate from the room that is free, and the size of the queued messages"`
}

// Transport is what TLS or a proxy says about a client, as in broker.Transport.
type Transport struct {
	TLS         string        `json:"tls,omitempty" doc:"the version, such as TLSv1.3"`
	Cipher      string        `json:"cipher,omitempty"`
	CommonName  string        `json:"common_name,omitempty" doc:"of the client's certificate"`
	Subject     string        `json:"subject,omitempty" doc:"of the certificate"`
	Names       []string      `json:"names,omitempty" doc:"the alternative names of the certificate"`
	Fingerprint string        `json:"fingerprint,omitempty" doc:"of the certificate, SHA-256"`
	PSKIdentity string        `json:"psk_identity,omitempty" doc:"of the pre-shared key"`
	Offer       *broker.Offer `json:"-"`
	Forwarded   bool          `json:"forwarded,omitempty" doc:"the address was reported by a proxy, or is that of a proxy"`
	Username    string        `json:"username,omitempty" doc:"the username from the certificate or the key"`

	Certificate *broker.Certificate `json:"-"` // Client has its issuer and its expiry.
}

// Subscription is a subscription of a client.
type Subscription struct {
	Filter            string `json:"filter" minLength:"1" maxLength:"65535"`
	QoS               byte   `json:"qos" minimum:"0" maximum:"2"`
	NoLocal           bool   `json:"no_local,omitempty"`
	RetainAsPublished bool   `json:"retain_as_published,omitempty"`
	RetainHandling    byte   `json:"retain_handling,omitempty" minimum:"0" maximum:"2"`
	ID                uint32 `json:"id,omitempty" maximum:"268435455" doc:"the subscription identifier"`
}

func subscriptionOf(s store.Subscription) Subscription {
	o := mqtt.SubscribeOptions(s.Options)
	return Subscription{
		s.Filter, o.QoS(), o.NoLocal(), o.RetainAsPublished(), o.RetainHandling(), s.ID,
	}
}

func (l *clients) getHere(ctx context.Context, w Which) (*ClientDetail, error) {
	s, err := l.find(ctx, w)
	if err != nil {
		return nil, err
	}
	c := l.candidateOf(s, time.Now())
	out := &ClientDetail{Client: l.rowOf(c), Filters: []Subscription{}}
	out.Internal, out.Expiry = part.IsMailbox(s), int64(s.Expiry())
	limit := s.QueueLimit()
	room := s.QueueRoom(store.Waiting{Messages: out.Queued, Bytes: out.QueuedBytes})
	limit = queueroom.Tighter(limit, store.Limit{Messages: room.Capacity})
	out.QueueLimit, out.QueueLimitBytes = limit.Messages, limit.Bytes
	out.QueueByRoom = room.Capacity > 0 && room.Capacity == limit.Messages
	for _, sub := range s.Subscriptions() {
		out.Filters = append(out.Filters, subscriptionOf(sub))
	}
	out.Unmatched = l.unmatched(out.Filters)
	if c.client != nil {
		out.Transport = (*Transport)(c.client.Transport)
		out.Attributes = c.client.Attributes
		out.HasWill, out.CleanStart = c.client.HasWill, c.client.CleanStart
		out.Bridge = c.client.Bridge
	}
	if v := viewOf(ctx); v != "" {
		for i := range out.Filters {
			out.Filters[i].Filter, _ = v.unmountFilter(out.Filters[i].Filter)
		}
		for i := range out.Unmatched {
			out.Unmatched[i], _ = v.unmountFilter(out.Unmatched[i])
		}
		out.Attributes = nil // a token may name other tenants
	}
	return out, nil
}

// unmatched returns the filters that may be mistyped. It looks up only a few among the retained
// messages, since each may cost a request to other nodes.
func (l *clients) unmatched(all []Subscription) (filters []string) {
	for _, s := range all {
		if l.Broker.NeverMatched(s.Filter) {
			filters = append(filters, s.Filter)
		}
	}
	slices.Sort(filters)
	var err error
	retained := l.Broker.Retained().Reporting(&err)
	return slices.DeleteFunc(filters[:min(len(filters), mostOfAKind)], func(filter string) bool {
		if err == nil {
			for range retained.Match(filter, "") {
				return true
			}
		}
		return err != nil
	})
}

// byOperator is the cause for a client that an operator disconnects.
func byOperator(ctx context.Context) error {
	return fmt.Errorf("by the operator %s: %w", admin.CallerOf(ctx).Name, mqtt.AdministrativeAction)
}

func (l *clients) disconnect(ctx context.Context, w *Which) (*struct{}, error) {
	admin.Note(ctx, slog.String("client", w.ID))
	s, err := l.find(ctx, *w)
	if err != nil {
		return nil, err
	}
	if !s.Disconnect(byOperator(ctx)) {
		return nil, admin.NewProblem(http.StatusConflict, "not_connected",
			"the client is not connected")
	}
	return nil, nil
}

func (l *clients) remove(ctx context.Context, w *Which) (*struct{}, error) {
	admin.Note(ctx, slog.String("client", w.ID))
	s, err := l.find(ctx, *w)
	if err != nil {
		return nil, err
	}
	remove := func() error { return s.Remove(ctx, byOperator(ctx)) }
	if err := part.ChangeSessions(ctx, l.Broker, remove, s); err != nil {
		return nil, sessionProblem(err)
	}
	l.forgetRemoved(ctx, s)
	return nil, nil
}

// sessionProblem says what is wrong with a change of a session.
func sessionProblem(err error) error {
	var code mqtt.ReasonCode
	switch {
	case err == nil:
		return nil
	case errors.Is(err, broker.ErrNoSession):
		return admin.NotFound(unknownClient, "the session has ended")
	case errors.Is(err, broker.ErrMailboxInUse):
		return admin.NewProblem(http.StatusConflict, "internal_session",
			"the session belongs to the broker itself, for example to a bridge")
	case errors.As(err, &code):
		return admin.Invalid("body.filter", err.Error())
	}
	return err
}

// queueQuery has the parameters for the messages that wait.
type queueQuery struct {
	Which
	After uint64 `query:"after" doc:"the ordinal of the last message of the previous page"`
	Limit int    `query:"limit" default:"100" minimum:"1" maximum:"500"`
}

// QueuedMessage is a message that a client has not got, or not acknowledged.
type QueuedMessage struct {
	Ordinal uint64 `json:"ordinal"`
	Topic   string `json:"topic"`
	QoS     byte   `json:"qos"`
	Retain  bool   `json:"retain,omitempty"`
	Size    int    `json:"size" doc:"of the payload, in bytes"`
	Payload []byte `json:"payload,omitempty" doc:"the first 4096 bytes, in Base64; it needs the scope payloads:read"`
	State   string `json:"state" enum:"queued,sent,received" doc:"received: the client has sent PUBREC"`
}

// shownPayload is how many bytes of a payload a list has.
const shownPayload = 4096

func (l *clients) queue(ctx context.Context, q *queueQuery) (*admin.Items[QueuedMessage], error) {
	s, err := l.find(ctx, q.Which)
	if err != nil {
		return nil, err
	}
	all, size := make([]QueuedMessage, 0, q.Limit), 0
	// Each message comes with its whole payload, so they are read one by one.
	one := make([]store.Delivery, 0, 1)
	for after := q.After; len(all) < q.Limit; {
		found, err := s.Peek(after, one)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			break
		}
		d := &found[0]
		size += len(d.Message.Topic)
		if err := admin.CheckAnswerSize(ctx, size); err != nil {
			return nil, err
		}
		all, after = append(all, queuedOf(ctx, d)), d.Ordinal
	}
	return admin.ItemsOf(all), nil
}

func queuedOf(ctx context.Context, d *store.Delivery) QueuedMessage {
	m := QueuedMessage{
		Ordinal: d.Ordinal, Topic: viewOf(ctx).unmount(d.Message.Topic), QoS: d.QoS,
		Retain: d.Retain, Size: len(d.Message.Payload), State: "queued",
	}
	switch d.State {
	case store.Sent:
		m.State = "sent"
	case store.Released:
		m.State = "received"
	case store.Queued:
	}
	if admin.CallerOf(ctx).May(accounts.ReadPayloads) {
		m.Payload = payloadStart(d.Message.Payload)
	}
	return m
}

// removedMessages says how many there were.
type removedMessages struct {
	Body struct {
		Removed int `json:"removed"`
	}
}

func (l *clients) clearQueue(ctx context.Context, w *Which) (*removedMessages, error) {
	admin.Note(ctx, slog.String("client", w.ID))
	s, err := l.find(ctx, *w)
	if err != nil {
		return nil, err
	}
	out := &removedMessages{}
	err = part.ChangeSessions(ctx, l.Broker, func() (err error) {
		out.Body.Removed, err = s.ClearQueue()
		return err
	}, s)
	admin.Note(ctx, slog.Int("messages", out.Body.Removed))
	return out, sessionProblem(err)
}

// mostSubscribed bounds the subscriptions that the operator of a tenant gives a client, since the
// limits of clients do not apply to them.
const mostSubscribed = 100

type subscribeRequest struct {
	Which
	Body Subscription
}

func (l *clients) subscribe(ctx context.Context, in *subscribeRequest) (*struct{}, error) {
	admin.Note(ctx, slog.String("client", in.ID), slog.String("filter", in.Body.Filter))
	s, err := l.find(ctx, in.Which)
	if err != nil {
		return nil, err
	}
	b := &in.Body
	if err := topic.ValidFilter(b.Filter); err != nil {
		return nil, admin.Invalid("body.filter", err.Error())
	}
	tenant := admin.TenantOf(ctx) != ""
	if n, _ := s.CountSubscriptions(); tenant && n >= mostSubscribed {
		return nil, admin.NewProblem(http.StatusConflict, "too_many", fmt.Sprintf(
			"the client has %d subscriptions or more; it must add others itself", mostSubscribed))
	}
	options := b.QoS | b.RetainHandling<<4
	if b.NoLocal {
		options |= 4
	}
	if b.RetainAsPublished {
		options |= 8
	}
	err = part.ChangeSessions(ctx, l.Broker, func() error {
		return s.Subscribe(store.Subscription{Filter: b.Filter, Options: options, ID: b.ID})
	}, s)
	if code, ok := errors.AsType[mqtt.ReasonCode](err); ok && tenant {
		err = code // the details are about the broker's backends
	}
	return nil, sessionProblem(err)
}

type unsubscribeRequest struct {
	Which
	Filter string `query:"filter" required:"true"`
}

func (l *clients) unsubscribe(ctx context.Context, in *unsubscribeRequest) (*struct{}, error) {
	admin.Note(ctx, slog.String("client", in.ID), slog.String("filter", in.Filter))
	s, err := l.find(ctx, in.Which)
	if err != nil {
		return nil, err
	}
	ended := false
	err = part.ChangeSessions(ctx, l.Broker, func() (err error) {
		ended, err = s.Unsubscribe(in.Filter)
		return err
	}, s)
	if err == nil && !ended {
		return nil, admin.NotFound("unknown_subscription", "the client has no such subscription").
			WithField("query.filter")
	}
	return nil, sessionProblem(err)
}
