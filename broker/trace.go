package broker

import (
	"errors"
	"math"
	"slices"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
)

// A Tracer observes some connections, packet by packet, see [Broker.Trace]. Every function except
// Packet may be nil.
//
// The functions have the same restriction as those of [Events]: the lock of a connection may be
// held, and the goroutine may be an event loop. So a function must not wait for anything. It may be
// called for a short time after the trace has ended.
type Tracer struct {
	// Selects reports whether the connection of a client belongs to the trace. Nil: all do. The
	// broker asks about each connection when the trace begins, when CONNECT has arrived, and again
	// before CONNACK, because the broker may have changed the client id, the user name or the
	// tenant.
	Selects func(c *Client) bool
	// Concerns selects PUBLISH packets by their topic, which has the mount point of the listener.
	// Packets of other types then do not belong to the trace. Nil: all packets do.
	Concerns func(topic []byte) bool
	// Packet is called for each packet from and to these clients.
	Packet func(t Traced)
	// Routed is called for each message of these clients that the broker has accepted.
	Routed func(r Routed)
	// Ended is called when the connection of a selected client has ended, or was refused. cause is
	// as for Events.Disconnected and Events.Refused.
	Ended func(c *Client, cause error)
	// Denied is called each time the Authorizer denies something to a selected client.
	Denied func(a Access)
	// Dropped is called as Events.Dropped, for all clients. clientID may be that of a client which
	// is not connected.
	Dropped func(clientID string, cause DropCause, topic string)
}

// Traced is a packet that a Tracer gets.
type Traced struct {
	Client *Client
	// Packet is valid only during the call. A PUBLISH always has its topic, even if the client or
	// the broker has sent only an alias for it.
	Packet mqtt.Packet
	Sent   bool // by this broker
	conn   *conn
}

// MaxTracers is how many traces there may be at once.
const MaxTracers = 16

// ErrTracers is the error of Broker.Trace if there are MaxTracers already.
var ErrTracers = errors.New("broker: too many traces at once")

// The bits of conn.marks.
const (
	markAccepted  = 1 << iota // CONNACK was sent with success
	markRetains               // in a cluster: the client has sent a retained message at QoS 0
	markEnded                 // in a cluster: endClean has counted the connection
	markProxy                 // in a cluster: extra.proxy is set
	markMovable               // in a cluster: extra.move is set
	markAwaited               // the caller of a Direct waits
	markRetaining             // a retained message at QoS 1 or 2 may be unacknowledged
	// the connection belongs to the first Tracer; the next bits are for the next ones
	markTraced
)

// Trace begins a trace, of connections that exist and of those that come later. stop ends it.
//
// Connections that belong to no trace do nothing more for each packet while there is none, and
// read two fields more while there is one.
func (b *Broker) Trace(t *Tracer) (stop func(), err error) {
	b.tracing.Lock()
	defer b.tracing.Unlock()
	o := b.options.Load()
	slot := slices.Index(o.tracers, nil)
	if slot < 0 {
		slot = len(o.tracers)
		if slot == MaxTracers {
			return nil, ErrTracers
		}
	}
	b.setTracer(slot, t)
	b.connections.each(func(c *conn) {
		if c.phase == session.Live && t.selects(c.client) {
			c.marks.Or(markTraced << slot)
		}
	})
	return func() { b.endTrace(slot, t) }, nil
}

func (b *Broker) endTrace(slot int, t *Tracer) {
	b.tracing.Lock()
	defer b.tracing.Unlock()
	if o := b.options.Load(); slot >= len(o.tracers) || o.tracers[slot] != t {
		return // ended already
	}
	b.setTracer(slot, nil)
	// another trace may use the slot next
	b.connections.each(func(c *conn) { c.marks.And(^uint32(markTraced << slot)) })
}

// setTracer replaces one Tracer in the options. The caller holds b.tracing.
func (b *Broker) setTracer(slot int, t *Tracer) {
	o := *b.options.Load()
	o.tracers = slices.Clone(o.tracers)
	if slot == len(o.tracers) {
		o.tracers = append(o.tracers, nil)
	}
	o.tracers[slot] = t
	for n := len(o.tracers); n > 0 && o.tracers[n-1] == nil; n-- {
		o.tracers = o.tracers[:n-1]
	}
	o.watch()
	b.options.Store(&o)
}

// watch sets o.watched. While it is false, a packet costs no more than this one check.
func (o *Options) watch() {
	o.watched = o.Events.Received != nil || o.Events.Sent != nil || len(o.tracers) > 0 ||
		o.Follower != nil
}

func (t *Tracer) selects(c *Client) bool { return t.Selects == nil || t.Selects(c) }

// joinTraces marks c for the traces that it belongs to. The caller holds the lock of c, so that a
// trace which begins or ends meanwhile either finds c or is found here.
func (c *conn) joinTraces() {
	var traces uint32
	for i, t := range c.b.options.Load().tracers {
		if t != nil && t.selects(c.client) {
			traces |= markTraced << i
		}
	}
	// Other goroutines set the lower bits without the lock, so those are left alone.
	c.marks.Or(traces)
	c.marks.And(traces | (markTraced - 1))
}

// tracers calls fn for each Tracer that c belongs to.
func (c *conn) tracers(o *Options, fn func(t *Tracer)) {
	if len(o.tracers) == 0 {
		return
	}
	marks := c.marks.Load()
	for i, t := range o.tracers {
		if t != nil && marks&(markTraced<<i) != 0 {
			fn(t)
		}
	}
}

// watches reports whether somebody observes a PUBLISH to c with this topic, which has the mount
// point.
func (c *conn) watches(o *Options, topic []byte) bool {
	if o.Events.Sent != nil {
		return true
	}
	found := false
	c.tracers(o, func(t *Tracer) { found = found || t.Concerns == nil || t.Concerns(topic) })
	return found
}

// trace passes a packet to the traces that c belongs to. If sent is true, the caller holds the lock
// of c. Otherwise this is the goroutine that reads c.
func (c *conn) trace(o *Options, p mqtt.Packet, sent bool) {
	if len(o.tracers) == 0 || c.marks.Load() < markTraced {
		return
	}
	m, isPublish := p.(*mqtt.Publish)
	// The packet has only a topic alias, and a Tracer always gets the topic.
	if isPublish && sent && len(m.Topic) == 0 {
		named := *m
		named.Topic = c.sess.Aliased(m.Properties.TopicAlias)
		m, p = &named, &named
	}
	c.tracers(o, func(t *Tracer) {
		if t.Concerns != nil && (!isPublish || !t.Concerns(c.mounted(m.Topic))) {
			return
		}
		t.Packet(Traced{Client: c.client, Packet: p, Sent: sent, conn: c})
	})
}

// mounted returns a topic name with the mount point. It allocates, so it is for rare uses.
func (who *identity) mounted(name []byte) []byte {
	if who.ns.MountPoint == "" {
		return name
	}
	return append([]byte(who.ns.MountPoint), name...)
}

// traceEnd reports the end of c to the traces that it belongs to.
func (c *conn) traceEnd(cause error) {
	if c.sub != nil {
		cause = c.endCause()
	}
	defer c.containPanic(&cause, nil)
	c.tracers(c.b.options.Load(), func(t *Tracer) {
		if t.Ended != nil {
			t.Ended(c.client, cause)
		}
	})
}

// traceDenied reports a denial to the traces that the client belongs to.
func (o *Options) traceDenied(a Access) {
	for _, t := range o.tracers {
		if t != nil && t.Denied != nil && t.selects(a.Client) &&
			(t.Concerns == nil || t.Concerns(a.Topic)) {
			t.Denied(a)
		}
	}
}

func (o *Options) traceDropped(clientID string, cause DropCause, topic string) {
	for _, t := range o.tracers {
		if t != nil && t.Dropped != nil && (t.Concerns == nil || t.Concerns([]byte(topic))) {
			t.Dropped(clientID, cause, topic)
		}
	}
}

// Connect returns a CONNECT packet with which the connection could have begun, without the
// password. A reader of the other packets needs it, for example to know the version. sent says
// whether this broker has sent it. Call Connect only while Tracer.Packet runs.
func (t *Traced) Connect() (p *mqtt.Connect, sent bool) {
	c := t.conn
	if p := c.ns.role.hello(); p != nil {
		p.Version, p.Password, p.HasPassword = c.version, nil, false
		return p, true
	}
	p = &mqtt.Connect{
		Version: c.version, Bridge: c.client.Bridge, CleanStart: c.client.CleanStart,
		KeepAlive: c.client.KeepAlive, ClientID: c.client.ID, Username: c.client.Username,
		HasUsername: c.client.HasUsername, Will: c.sentWill(),
	}
	if c.version < mqtt.V5 {
		return p, false
	}
	props := &p.Properties
	if c.expiry > 0 {
		props.SetSessionExpiry(c.expiry)
	}
	if c.receiveMaximum > 0 && c.receiveMaximum < math.MaxUint16 {
		props.SetReceiveMaximum(c.receiveMaximum)
	}
	if c.maxPacket > 0 && c.maxPacket < mqtt.MaxPacketSize {
		props.SetMaximumPacketSize(c.maxPacket)
	}
	if c.aliasMaximum > 0 {
		props.SetTopicAliasMaximum(c.aliasMaximum)
	}
	if c.terse {
		props.SetRequestProblemInfo(false)
	}
	if c.authMethod() != "" {
		props.SetAuthMethod(c.authMethod())
	}
	return p, false
}

// sentWill returns the will as the client has sent it, or nil.
func (c *conn) sentWill() *mqtt.Will {
	w := c.will()
	if w == nil {
		return nil
	}
	m := w.Message
	p := &mqtt.Will{
		Topic: string(c.unmount([]byte(m.Topic))), Payload: m.Payload, QoS: m.QoS, Retain: m.Retain,
	}
	// the properties are as the broker has encoded them, so there is no error
	_ = p.Properties.DecodeForwarded(m.Properties)
	if w.Delay > 0 {
		p.Properties.SetWillDelay(w.Delay)
	}
	if w.HasExpiry {
		p.Properties.SetMessageExpiry(w.Expiry)
	}
	return p
}
