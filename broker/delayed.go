package broker

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A message to $delayed/N/TOPIC is first treated as one to TOPIC: the Authorizer and the
// Interceptors decide about it. Then it gets the topic of a waiting message (delayedtopic.go), and
// is routed like any other, so it is durable before it is acknowledged. Only the log DelayedLog
// gets it. The program keeps that log open, and publishes each message when it is due.

const (
	// DelayedLog is LogOptions.ID of the log with the delayed messages that wait.
	DelayedLog = LogIDs + "delayed"
	// DelayedFilter is the filter that this log must have.
	DelayedFilter = waitingTopics + "#"

	delayedPrefix = "$delayed/"
	// delayKey is the user property by which a delayed message replaces or cancels another.
	delayKey = "delay-key"
	// maxDelay is in seconds. As in EMQX, a number from here on is a date, which must be at most
	// this far from now.
	maxDelay = 42_949_670
)

// DelayOptions give the prefix $delayed/N/ its meaning.
type DelayOptions struct {
	// Admit decides whether a message may wait. Its error should wrap a mqtt.ReasonCode, and an
	// MQTT 5.0 client gets the text. onlyReplaces becomes Delayed.OnlyReplaces. Admit must not
	// wait.
	Admit func(DelayRequest) (onlyReplaces bool, err error)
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
	// OnlyReplaces is what DelayOptions.Admit has returned.
	OnlyReplaces bool

	// fromClient is false if the publisher is a part of the program, to which no rules apply.
	fromClient bool
}

// Cancels reports whether the message only removes the one with its key and topic.
func (d *Delayed) Cancels() bool { return d.Key != "" && len(d.Message.Payload) == 0 }

// A delayError refuses a delayed message. Its text is for the client.
type delayError string

func (e delayError) Error() string { return string(e) }
func (delayError) Unwrap() error   { return mqtt.TopicNameInvalid }

const (
	errDelayForm delayError = "expected $delayed/SECONDS/TOPIC, where SECONDS is a whole number"
	errDelayDate delayError = "$delayed/: expected less than 42949670 seconds, or a time in " +
		"seconds since 1970 that is at most that far from now"
	errDelayTarget delayError = "$delayed/: expected a topic that does not begin with $"
	errDelayLength delayError = "$delayed/: the topic is too long"
	errWaiting     delayError = "only the broker publishes below " + waitingTopics
)

// Delays has what the program needs of a broker for its delayed messages.
type Delays struct{ b *Broker }

// DelaysOf returns the Delays of a broker.
func DelaysOf(b *Broker) Delays { return Delays{b} }

// delayedAt returns where $delayed/ is in a topic: at its beginning, or after the prefix of a
// tenant or a mount point. Otherwise it returns -1.
func (s Delays) delayedAt(o *DelayOptions, name []byte) int {
	if bytes.IndexByte(name, '$') < 0 {
		return -1
	}
	if own := mount.WithoutTenant(name); bytes.HasPrefix(own, []byte(delayedPrefix)) {
		return len(name) - len(own)
	}
	follows := func(point string) bool {
		rest, ok := bytes.CutPrefix(name, []byte(point))
		return ok && bytes.HasPrefix(rest, []byte(delayedPrefix))
	}
	for _, point := range o.MountPoints {
		if follows(point) {
			return len(point)
		}
	}
	for _, m := range s.b.mounts.All() {
		if follows(m.Point) {
			return len(m.Point)
		}
	}
	return -1
}

// split returns the number and the topic that follow $delayed/. The topic keeps its mount
// point. It is nil if name is not that of a delayed message.
func (s Delays) split(o *Options, name []byte) (seconds int64, target []byte, _ error) {
	if o.Delay == nil {
		return 0, nil, nil
	}
	at := s.delayedAt(o.Delay, name)
	if at < 0 {
		return 0, nil, nil
	}
	number, rest, _ := bytes.Cut(name[at+len(delayedPrefix):], []byte("/"))
	seconds, err := strconv.ParseInt(string(number), 10, 64)
	if err != nil || len(rest) == 0 {
		return 0, nil, errDelayForm
	}
	if seconds >= maxDelay {
		if ahead := seconds - clock.Now().Unix(); ahead > maxDelay || ahead < -maxDelay {
			return 0, nil, errDelayDate
		}
	}
	target = append(name[:at:at], rest...)
	own := rest
	if at == 0 {
		own = mount.WithoutTenant(rest)
	}
	// Topics that begin with $ are requests, answers and events, which are checked in many places.
	if len(own) == 0 || own[0] == '$' || s.delayedAt(o.Delay, target) >= 0 {
		return 0, nil, errDelayTarget
	}
	return max(seconds, 0), target, nil
}

// target returns the topic about which hooks are asked: that without a valid $delayed/N/.
func (s Delays) target(o *Options, name []byte) []byte {
	if o.Delay == nil {
		return name
	}
	return s.targetOrName(o, name)
}

func (s Delays) targetOrName(o *Options, name []byte) []byte {
	if _, target, _ := s.split(o, name); target != nil {
		return target
	}
	return name
}

// Target returns the topic to which a message will be published, and for which its publisher
// needs the right. That is name, unless it has a valid $delayed/N/ and Options.Delay is set.
func (s Delays) Target(name string) string {
	o := s.b.options.Load()
	if o.Delay == nil {
		return name
	}
	return string(s.targetOrName(o, []byte(name)))
}

// admitDelayed is admit for a broker with delayed messages. If the topic has the prefix, the hooks
// judge the message as if it were published now, and p then becomes the waiting message.
func (c *conn) admitDelayed(bt *batch, p *mqtt.Publish) (code mqtt.ReasonCode, taken bool) {
	seconds, target, err := DelaysOf(c.b).split(bt.o, p.Topic)
	if err != nil {
		return c.refuseDelayed(bt, p, err), false
	}
	if target == nil {
		return c.admitNow(bt, p)
	}
	p.Topic = target
	if code, taken := c.admitNow(bt, p); code.Failed() || taken {
		return code, taken
	}
	m := message{
		topic: p.Topic, payload: p.Payload, forwarded: p.Properties.AppendForwarded(nil),
		retain: p.Retain, publisher: c.client,
	}
	waiting, err := bt.admitWaiting(&m, seconds)
	if err != nil {
		return c.refuseDelayed(bt, p, err), false
	}
	p.Topic, p.Retain = waiting, false
	return mqtt.Success, false
}

// refuseDelayed counts a drop, and returns the reason code for the acknowledgement.
func (c *conn) refuseDelayed(bt *batch, p *mqtt.Publish, err error) mqtt.ReasonCode {
	c.dismiss(DropRefused, p.Topic)
	if p.QoS > 0 && c.version == mqtt.V5 && !c.terse {
		bt.why = err.Error()
	}
	return reason(err, mqtt.QuotaExceeded)
}

// acceptDelayed is accept for a broker with delayed messages. It makes the waiting message
// bt.message.
func (bt *batch) acceptDelayed(from Source, m store.Message) (taken bool, _ error) {
	seconds, target, err := DelaysOf(bt.b).split(bt.o, []byte(m.Topic))
	if isWaiting(m.Topic) {
		err = errWaiting
	}
	if err != nil {
		return false, bt.refuseDelayed(from, m.Topic, err)
	}
	if target == nil {
		return bt.acceptNow(from, m)
	}
	m.Topic = string(target)
	if taken, err := bt.acceptNow(from, m); taken || err != nil {
		return taken, err
	}
	waiting, err := bt.admitWaiting(&bt.message, seconds)
	if err != nil {
		return false, bt.refuseDelayed(from, m.Topic, err)
	}
	// The new copy has the present date, from which the delay counts.
	bt.message.topic, bt.message.retain, bt.message.stored = waiting, false, nil
	return false, nil
}

// refuseDelayed counts a drop for a will or a message of the program, and returns its error.
func (bt *batch) refuseDelayed(from Source, name string, err error) error {
	key := ""
	if from.Client != nil {
		key = from.Client.tenantKey()
	}
	bt.b.lose(key, DropRefused, name)
	if from.Origin == store.OriginFlow {
		// QuotaExceeded would make the flow retry, and hold up the messages that cancel others.
		return errors.New(err.Error())
	}
	return err
}

// admitWaiting asks DelayOptions.Admit about a message, and returns the topic under which it waits.
func (bt *batch) admitWaiting(m *message, seconds int64) ([]byte, error) {
	header := waitingHeader{seconds: seconds, retain: m.retain}
	request := DelayRequest{Topic: string(m.topic), Key: keyOf(m.forwarded), Size: m.size()}
	request.Cancels = request.Key != "" && len(m.payload) == 0
	tenant, _ := SplitTenant(request.Topic)
	if c := m.publisher; c != nil {
		header.fromClient, header.ofTenant, header.granted = !c.Trusted, c.Tenant != nil, c.Granted
		if m.retain && bt.keepsAddress(true) {
			header.address = c.IP()
		}
		if c.TenantName() == tenant {
			request.Tenant = c.Tenant
		}
	}
	if request.Tenant == nil && tenant != "" {
		request.Tenant = &Tenant{Name: tenant}
	}
	if len(m.topic) > topic.MaxBytes-maxWaitingHeader {
		return nil, errDelayLength
	}
	var err error
	header.onlyReplaces, err = bt.o.Delay.Admit(request)
	if err != nil {
		return nil, err
	}
	return header.topic(m.topic), nil
}

// keyOf returns the first user property delay-key of encoded properties, or "".
func keyOf(forwarded []byte) string {
	var p mqtt.Properties
	if !bytes.Contains(forwarded, []byte(delayKey)) || p.DecodeForwarded(forwarded) != nil {
		return ""
	}
	for _, u := range p.User {
		if string(u.Name) == delayKey {
			return string(u.Value)
		}
	}
	return ""
}

// Read returns what a message of DelayedLog stands for.
func (s Delays) Read(m *store.Message) (*Delayed, error) {
	header, target, err := parseWaiting(m.Topic)
	if err != nil {
		return nil, fmt.Errorf("broker: a delayed message: %w", err)
	}
	d := &Delayed{
		Message: *m, Key: keyOf(m.Properties), OnlyReplaces: header.onlyReplaces,
		fromClient: header.fromClient,
	}
	d.Message.Topic, d.Message.Retain = target, header.retain
	from := publisherOf(m)
	from.IsOfTenant, from.IsGranted, from.IsUncharged = header.ofTenant, header.granted, false
	d.Message.Listener = from.Encode()
	if header.address.IsValid() {
		d.Message.Address = &header.address
	}
	if header.seconds >= maxDelay {
		d.Due = time.Unix(header.seconds, 0)
		return d, nil
	}
	_, now := s.b.calendar.Now()
	// A date in the future is from a wrong clock whose correction this broker has not seen.
	accepted := min(s.b.calendar.History().Correct(m.Accepted, now), now)
	// Accepted is rounded down, and the message must not be early.
	d.Due = time.UnixMilli(accepted + 1 + 1000*header.seconds)
	return d, nil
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
	if !d.fromClient {
		return &m
	}
	source := b.source(&m)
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
	bt.use(&m)
	bt.limitWill(source)
	return &m
}

// Drop counts and reports a delayed message that will not be published.
func (s Delays) Drop(d *Delayed, cause DropCause) {
	key := s.b.sessionOf(&d.Message)
	if tenant, _ := SplitTenant(d.Message.Topic); !d.fromClient && tenant != "" {
		key = store.Key(d.Message.ClientID, TenantPrefix(tenant))
	}
	s.b.lose(key, cause, d.Message.Topic)
}
