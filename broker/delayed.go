package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A message to $delayed/N/TOPIC is first treated as one to TOPIC: the Authorizer and the
// Interceptors decide about it. Then it gets the topic of a waiting message (package delay), and
// is routed like any other, so it is durable before it is acknowledged. Only the log DelayedLog
// gets it. The program keeps that log open, and publishes each message when it is due.

const (
	// DelayedLog is LogOptions.ID of the log with the delayed messages that wait.
	DelayedLog = LogIDs + "delayed"
	// DelayedFilter is the filter that this log must have.
	DelayedFilter = delay.WaitingTopics + "#"
)

// DelayOptions give the prefix $delayed/N/ its meaning.
type DelayOptions struct {
	// Admit decides whether a message may wait. Its error should wrap a mqtt.ReasonCode, and an
	// MQTT 5.0 client gets the text. Admit must not wait.
	Admit func(DelayRequest) error
	// MountPoints are those of the listeners. Stored wills need them before any listener is served.
	MountPoints []string
}

// A DelayRequest describes a message that the hooks have accepted, and that is about to wait.
type DelayRequest struct {
	// Topic is the one to which the message will be published, with the mount point.
	Topic string
	// Key is the value of the user property delay-key, or empty.
	Key string
	// Cancels is true if the message has a Key and no payload.
	Cancels bool
	// Size is about Delayed.Message.Size.
	Size int64
	// Tenant is the one in whose topics Topic is, or nil. It may have only a name.
	Tenant *Tenant
}

// A Delayed is a message of DelayedLog.
type Delayed struct {
	// Message has its own topic and retain flag again. Its dates are those of the time at which it
	// began to wait.
	Message store.Message
	// Due is a date, by the clock as it is set now.
	Due time.Time
	// Key is the value of the user property delay-key, or empty.
	Key string

	// fromClient is false if the publisher is a part of the program, to which no rules apply.
	fromClient bool
}

// Cancels reports whether the message only removes the one with its key and topic.
func (d *Delayed) Cancels() bool { return d.Key != "" && len(d.Message.Payload) == 0 }

// Delays has what the program needs of a broker for its delayed messages.
type Delays struct{ b *Broker }

// DelaysOf returns the Delays of a broker.
func DelaysOf(b *Broker) Delays { return Delays{b} }

// Target returns the topic to which a message will be published, and for which its publisher
// needs the right. That is name, unless it has a valid $delayed/N/ and Options.Delay is set.
func (s Delays) Target(name string) string {
	return string(s.b.options.Load().delays.Target([]byte(name)))
}

// postpone turns a message that admit has accepted into the one that waits, if it has a delay.
// After an error p is unchanged.
func (c *conn) postpone(bt *batch, p *mqtt.Publish) error {
	if bt.delay == delay.None {
		return nil
	}
	m := message{
		topic: p.Topic, payload: p.Payload, forwarded: p.Properties.AppendForwarded(nil),
		retain: p.Retain, publisher: c.client,
	}
	waiting, err := bt.admitWaiting(&m, bt.delay)
	if err != nil {
		return err
	}
	p.Topic, p.Retain, bt.delay = waiting, false, delay.None
	return nil
}

// refuseDelayed counts a drop, and returns the reason code for the acknowledgement.
func (c *conn) refuseDelayed(bt *batch, p *mqtt.Publish, err error) mqtt.ReasonCode {
	c.dropIncoming(DropRefused, p.Topic)
	if p.QoS > 0 && c.wantsReasons() {
		bt.reasonString = err.Error()
	}
	return reason(err, mqtt.QuotaExceeded)
}

// refuseDelayed counts a drop for a will or a message of the program, and returns its error.
func (bt *batch) refuseDelayed(from Source, name string, err error) error {
	key := ""
	if from.Client != nil {
		key = from.Client.tenantKey()
	}
	bt.env.lose(key, DropRefused, name)
	if from.Origin == store.OriginFlow {
		// QuotaExceeded would make the flow retry, and hold up the messages that cancel others.
		return errors.New(err.Error())
	}
	return err
}

// admitWaiting asks DelayOptions.Admit about a message, and returns the topic under which it waits.
func (bt *batch) admitWaiting(m *message, seconds int64) ([]byte, error) {
	header := delay.Header{Seconds: seconds, Retain: m.retain}
	request := DelayRequest{Topic: string(m.topic), Key: delay.KeyOf(m.forwarded), Size: m.size()}
	request.Cancels = request.Key != "" && len(m.payload) == 0
	tenant, _ := SplitTenant(request.Topic)
	// The header keeps what is needed to check the publisher's rights again when the message is
	// due.
	if c := m.publisher; c != nil {
		header.FromClient, header.OfTenant, header.Granted = !c.Trusted, c.Tenant != nil, c.Granted
		if m.retain && bt.keepsAddress(true) {
			header.Address = c.IP()
		}
		if c.TenantName() == tenant {
			request.Tenant = c.Tenant
		}
	}
	if request.Tenant == nil && tenant != "" {
		request.Tenant = &Tenant{Name: tenant}
	}
	// The header becomes a part of the topic under which the message waits.
	if len(m.topic) > topic.MaxBytes-delay.MaxHeader {
		return nil, delay.ErrTooLong
	}
	if err := bt.o.Delay.Admit(request); err != nil {
		return nil, err
	}
	return header.Topic(m.topic), nil
}

// Read returns what a message of DelayedLog stands for.
func (s Delays) Read(m *store.Message) (*Delayed, error) {
	header, target, err := delay.ParseWaiting(m.Topic)
	if err != nil {
		return nil, fmt.Errorf("broker: a delayed message: %w", err)
	}
	d := &Delayed{
		Message: *m, Key: delay.KeyOf(m.Properties), fromClient: header.FromClient,
	}
	d.Message.Topic, d.Message.Retain = target, header.Retain
	from := publisherOf(m)
	from.IsOfTenant, from.IsGranted, from.IsUncharged = header.OfTenant, header.Granted, false
	d.Message.Listener = from.Encode()
	if header.Address.IsValid() {
		d.Message.Address = &header.Address
	}
	_, now := s.b.calendar.Now()
	jumps := s.b.calendar.History()
	// A date in the future is from a wrong clock whose correction this broker has not seen.
	accepted := min(jumps.Correct(m.Accepted, now), now)
	leapt := jumps.Leapt(accepted, now)
	// As in EMQX, so large a number is a date in seconds since 1970, and not a delay.
	if header.Seconds >= delay.MaxSeconds {
		d.Due = time.UnixMilli(1000*header.Seconds + leapt)
		return d, nil
	}
	began := accepted + leapt
	if skipped := jumps.Skipped(m.Accepted, now); skipped > 0 {
		began = max(began, m.Accepted+skipped)
	}
	// Accepted is rounded down, and the message must not be early.
	d.Due = time.UnixMilli(began + 1 + 1000*header.Seconds)
	return d, nil
}

// User returns the username of the client that has published the message, with its tenant. Both are
// empty if the program has published it.
func (d *Delayed) User() (tenant, name string) {
	if !d.fromClient {
		return "", ""
	}
	return mount.PublishingTenant(&d.Message), d.Message.Username
}

// AcceptDue asks the Authorizer again about a message that is due. It returns the message for a
// [Unit], or nil after it has counted a drop. tenant is that of the topic as it is now, or nil.
// AcceptDue may wait for the Limiter.
func (s Delays) AcceptDue(d *Delayed, tenant *Tenant) *store.Message {
	b := s.b
	bt := b.newBatch()
	defer bt.finish(nil)
	m := d.Message
	if m.Expires != 0 { // The interval counts from the publication, as that of a will.
		m.Expires = bt.date + m.Expires - m.Accepted
	}
	m.Accepted = bt.date
	m.Origin = store.OriginNode // The Interceptors have accepted it already.
	// No access rules apply to the program.
	if !d.fromClient {
		return &m
	}
	source := b.sessions.source(&m)
	defer b.containPanic(source)
	if source.Partial && source.Tenant != nil && tenant != nil {
		source.Tenant = tenant // It has the tenant's rules.
	}
	a := Access{
		Client: source, Action: ActionPublish, Topic: []byte(m.Topic), QoS: m.QoS, Retain: m.Retain,
		Size: len(m.Payload), Source: true,
	}
	if !bt.judged(a.Action, bt.o.may(&a)) {
		s.Drop(d, DropUnauthorized)
		return nil
	}
	bt.loadStored(&m)
	// As with a will, the message is published without RETAIN if the quota has no room for it.
	b.quotas.limitWill(bt, source)
	return &m
}

// Drop counts and reports a delayed message that will not be published. The drop counts for the
// session of the publisher. A message of the program has no session that could name a tenant, so it
// counts for the tenant of its topic, whose subscribers miss it.
func (s Delays) Drop(d *Delayed, cause DropCause) {
	key := s.b.sessionOf(&d.Message)
	if tenant, _ := SplitTenant(d.Message.Topic); !d.fromClient && tenant != "" {
		key = store.Key(d.Message.ClientID, TenantPrefix(tenant))
	}
	s.b.lose(key, cause, d.Message.Topic)
}
