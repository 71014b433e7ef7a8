package flow

import (
	"strings"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// addHooks adds the hooks that make the wanted events. Those about packets cost each message
// something, so they are there only if they are needed.
func (e *events) addHooks(o *broker.Options, w *wanted) {
	if w.some != 0 {
		o.Events = broker.Tee(o.Events, broker.Events{
			Connected: e.connected, Disconnected: e.disconnected, Refused: e.refused,
			Subscribed: e.subscribed, Unsubscribed: e.unsubscribed, Denied: e.denied,
		})
		o.Dropping = e.dropped
	}
	if w.some.has(unsubscribedTopic) {
		o.Routed = e.routed
	}
	if !w.some.has(delivered) && !w.some.has(acked) {
		return
	}
	f := &inFlight{e: e, all: make(map[*broker.Client]map[uint16]Keys)}
	f.memory.ofTenants.SetSize(e.s.current.Load().bounds.events())
	// Events.Sent may have only an alias
	o.Delivering = func(c *broker.Client, p *mqtt.Publish, id, username string) {
		if fields := e.fieldsFrom(delivered, c, p, id, username); fields != nil {
			e.tell(delivered, c, fields)
		}
		if w.some.has(acked) && p.QoS > 0 {
			f.sent(c, p.PacketID, e.fieldsFrom(acked, c, p, id, username))
		}
	}
	if w.some.has(acked) {
		o.Events = broker.Tee(o.Events, broker.Events{Received: f.received, Disconnected: f.gone})
	}
}

func (e *events) connected(c *broker.Client) {
	e.tell(connack, c, Keys{"reason_code": "success"})
	e.tell(connected, c, Keys{
		"proto_name": "MQTT", "proto_ver": int(c.Version), "keepalive": c.KeepAlive,
		"clean_start": c.CleanStart, "is_bridge": c.Bridge,
	})
	e.connectedAWS(c)
}

func (e *events) refused(c *broker.Client, cause error) {
	why := e.s.o.Reasons.OfRefusal(cause).Cause
	e.tell(connack, c, Keys{"reason_code": why})
	e.refusedAWS(c, cause, why)
}

func (e *events) disconnected(c *broker.Client, cause error) {
	why := e.s.o.Reasons.OfEnd(cause).Cause
	e.tell(disconnected, c, Keys{
		"reason": why, lang.ReasonOfEMQX: reason.WordOfEMQX(c, cause),
		"disconnected_at": clock.Now().UnixMilli(),
	})
	e.disconnectedAWS(c, cause, why)
}

func (e *events) subscribed(c *broker.Client, filter string, qos byte) {
	e.tell(subscribed, c, Keys{"topic": filter, "qos": qos})
	e.tellAWS("subscriptions", "subscribed", c,
		Keys{"topics": []string{Unmounted(c.TenantName(), filter)}})
}

func (e *events) unsubscribed(c *broker.Client, filter string) {
	e.tell(unsubscribed, c, Keys{"topic": filter})
	e.tellAWS("subscriptions", "unsubscribed", c,
		Keys{"topics": []string{Unmounted(c.TenantName(), filter)}})
}

func (e *events) denied(a broker.Access) {
	if name := string(a.Topic); e.wanted().about(denied, tenantOf(a.Client), name) {
		e.tell(denied, a.Client, Keys{"topic": name, "action": a.Action.String(), "result": "deny"})
	}
}

func (e *events) dropped(key string, cause broker.DropCause, topic, from string) {
	clientID, mount := store.SplitKey(key)
	tenant, _ := broker.SplitTenant(mount)
	if owner := tenantOfMailbox(clientID); owner != "" {
		tenant, clientID = owner, mailboxIDs+shortName(clientID)
	}
	k := undelivered
	if cause >= broker.DropUnauthorized { // the broker has not accepted it from its publisher
		k = dropped
	}
	if e.wanted().about(k, tenant, topic) {
		fields := Keys{"clientid": clientID, "topic": topic, "reason": reason.Word(cause)}
		if from != "" {
			fields["from_clientid"] = from
		}
		e.tellIn(tenant, k, nil, fields)
	}
}

// routed makes EMQX's event for a message that nobody has subscribed to. As there, flows and
// streams are no subscribers.
func (e *events) routed(r broker.Routed) {
	if r.HasOthers {
		return
	}
	for range r.Groups() {
		return
	}
	for s := range r.Sessions() {
		isObserver := strings.HasPrefix(s.ID(), mailboxIDs) ||
			strings.HasPrefix(s.ID(), broker.LogIDs)
		if !isObserver {
			return
		}
	}
	topic, tenant := string(r.Topic), tenantOf(r.Publisher)
	if e.wanted().about(unsubscribedTopic, tenant, topic) {
		e.tell(dropped, r.Publisher, Keys{
			"topic": topic, "payload": string(r.Payload), "qos": r.QoS,
			"reason": lang.NoSubscribers,
		})
	}
}

// fieldsOf returns the fields of an event about a message, or nil if no flow asks for it.
func (e *events) fieldsOf(k kind, c *broker.Client, p *mqtt.Publish) Keys {
	if !e.wanted().about(k, tenantOf(c), string(p.Topic)) {
		return nil
	}
	return Keys{"topic": string(p.Topic), "payload": string(p.Payload), "qos": p.QoS}
}

// fieldsFrom is fieldsOf with the publisher. Messages of the broker itself have none.
func (e *events) fieldsFrom(k kind, c *broker.Client, p *mqtt.Publish, id, username string) Keys {
	fields := e.fieldsOf(k, c, p)
	if fields != nil && id != "" {
		fields["from_clientid"], fields["from_username"] = id, username
	}
	return fields
}

func (e *events) invalid(c *broker.Client, p *mqtt.Publish, validation string, cause error) {
	if fields := e.fieldsOf(invalid, c, p); fields != nil {
		fields["validation"], fields["reason"] = validation, cause.Error()
		e.tell(invalid, c, fields)
	}
}

// inFlight has the messages that clients have not acknowledged yet, as far as their owners have
// room. An acknowledgement has only the packet id.
type inFlight struct {
	e      *events
	memory eventMemory

	mu  sync.Mutex
	all map[*broker.Client]map[uint16]Keys
}

func (f *inFlight) sent(c *broker.Client, id uint16, fields Keys) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch f.take(c, id); {
	case fields == nil:
	case !f.memory.take(c.TenantName(), sizeOf(fields)):
		f.e.countLost(c.TenantName())
	default:
		if f.all[c] == nil {
			f.all[c] = make(map[uint16]Keys)
		}
		f.all[c][id] = fields
	}
}

// take removes a message, and returns it. mu is held.
func (f *inFlight) take(c *broker.Client, id uint16) Keys {
	fields := f.all[c][id]
	if fields != nil {
		f.memory.release(c.TenantName(), sizeOf(fields))
		if delete(f.all[c], id); len(f.all[c]) == 0 {
			delete(f.all, c)
		}
	}
	return fields
}

func (f *inFlight) received(c *broker.Client, p mqtt.Packet) {
	if a, ok := p.(*mqtt.Ack); ok && (a.Kind == mqtt.PUBACK || a.Kind == mqtt.PUBREC) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if fields := f.take(c, a.PacketID); fields != nil {
			f.e.tell(acked, c, fields)
		}
	}
}

func (f *inFlight) gone(c *broker.Client, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.all[c] {
		f.take(c, id)
	}
}
