package world

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// session is the client's side of the protocol's state.
type session struct {
	exists bool // A persistent connection has been accepted since the last clean one.
	// lastPacketID goes on in a new session, so that no id of an old one can be mistaken.
	lastPacketID uint16
	lastNumber   int
	bookmark     string // It is the offset of the last message from a stream.

	unsent   []*history.Message // They wait for room in the broker's Receive Maximum.
	inFlight []*flight
	received []uint16 // They are the packet ids of messages at QoS 2 that are not released yet.
	filters  []*filter
}

// flight is a message at QoS 1 or 2 that is not completed.
type flight struct {
	message  *history.Message
	packetID uint16
	released bool
	since    time.Duration // when its last packet was sent
}

// filter is a subscription that the client wants to have, or to end.
type filter struct {
	plan.Step
	confirmed bool
	request   *history.Request // It is the one that waits for its answer, or nil.
	packetID  uint16
	retryAt   time.Duration
}

// maxInFlight is how many messages a client sends without an acknowledgement.
const maxInFlight = 20

func (s *session) nextPacketID() uint16 {
	s.lastPacketID = s.lastPacketID%0xffff + 1
	return s.lastPacketID
}

func (c *client) want(s plan.Step) {
	i := slices.IndexFunc(c.filters, func(f *filter) bool { return f.Topic == s.Topic })
	if i < 0 {
		c.filters = append(c.filters, &filter{Step: s})
		return
	}
	c.filters[i].Step, c.filters[i].confirmed = s, false
}

// publish sends a message as soon as there is room. A client without a connection skips it.
func (c *client) publish(s plan.Step) {
	if c.isConnected() {
		c.unsent = append(c.unsent, c.newMessage(s))
	}
}

func (c *client) noteSent(m *history.Message) {
	m.Sends++
	m.LastSent = c.world.now()
	if m.Sends == 1 {
		m.Sent, m.Connection = m.LastSent, c.conn.Connection
		c.Messages = append(c.Messages, m)
	}
}

func (c *client) sendMessage(m *history.Message, packetID uint16) {
	c.noteSent(m)
	p := &mqtt.Publish{
		Topic: []byte(m.Topic), Payload: []byte(m.Payload), QoS: m.QoS, Retain: m.Retain,
		PacketID: packetID, Dup: m.Sends > 1,
	}
	if m.Delay > 0 {
		p.Topic = fmt.Appendf(nil, "$delayed/%d/%s", m.Delay/time.Second, m.Topic)
	}
	setProperties(&p.Properties, m)
	c.conn.aliases.shorten(p)
	c.conn.send(p)
}

// sendWaiting sends the requests and the messages that wait.
func (c *client) sendWaiting() {
	if !c.isConnected() {
		return
	}
	for _, f := range c.filters {
		if !f.confirmed && f.request == nil && f.retryAt <= c.world.now() {
			c.sendRequest(f)
		}
	}
	for len(c.unsent) > 0 && len(c.inFlight) < c.conn.sendQuota {
		m, packetID := c.unsent[0], uint16(0)
		c.unsent = c.unsent[1:]
		if m.QoS > 0 {
			packetID = c.nextPacketID()
			c.inFlight = append(c.inFlight,
				&flight{message: m, packetID: packetID, since: c.world.now()})
		}
		c.sendMessage(m, packetID)
	}
}

func (c *client) sendRequest(f *filter) {
	f.packetID = c.nextPacketID()
	f.request = &history.Request{
		Unsubscribe: f.Do == plan.Unsubscribe, Filter: f.Topic, Offset: f.Offset, QoS: f.QoS,
		NoLocal: f.NoLocal, RetainHandling: f.RetainHandling,
		Sent: c.world.now(), Answered: history.Never,
	}
	c.conn.Requests = append(c.conn.Requests, f.request)
	if f.request.Unsubscribe {
		c.conn.send(&mqtt.Unsubscribe{PacketID: f.packetID, Filters: []string{f.Topic}})
		return
	}
	c.conn.send(c.newSubscribe(f))
}

func (c *client) newSubscribe(f *filter) *mqtt.Subscribe {
	const noLocalBit, retainHandlingShift = 1 << 2, 4
	options := mqtt.SubscribeOptions(f.QoS | f.RetainHandling<<retainHandlingShift)
	if f.NoLocal {
		options |= noLocalBit
	}
	p := &mqtt.Subscribe{
		PacketID:      f.packetID,
		Subscriptions: []mqtt.Subscription{{Filter: f.Topic, Options: options}},
	}
	if offset := cmp.Or(c.bookmark, f.Offset); offset != "" {
		p.Properties.AddUser("stream-offset", offset)
	}
	if c.Labels {
		f.request.SubscriptionID = uint32(1 + hash(f.Topic)%1000)
		p.Properties.AddSubscriptionID(f.request.SubscriptionID)
	}
	return p
}

// handle handles a packet from the current connection.
func (c *client) handle(packet mqtt.Packet) {
	conn := c.conn
	if _, isConnack := packet.(*mqtt.Connack); isConnack != (conn.Answered == history.Never) {
		c.complain("packet out of turn", fmt.Sprintf("%+v", packet))
		return
	}
	switch p := packet.(type) {
	case *mqtt.Connack:
		c.handleConnack(p)
	case *mqtt.Publish:
		c.handlePublish(p)
	case *mqtt.Ack:
		c.handleAck(p)
	case *mqtt.Suback:
		c.handleAnswer(p.PacketID, p.Reasons[0])
	case *mqtt.Unsuback:
		c.handleAnswer(p.PacketID, mqtt.Success)
	case *mqtt.Pingresp:
		conn.pingSent = history.Never
	}
}

func (c *client) handleConnack(p *mqtt.Connack) {
	conn := c.conn
	conn.Answered, conn.Code, conn.SessionPresent = c.world.now(), p.Reason, p.SessionPresent
	if p.Reason.Failed() {
		c.ended(conn)
		return
	}
	if conn.version == mqtt.V31 { // Its CONNACK does not say.
		conn.SessionPresent = c.exists && !conn.CleanStart
	}
	// A session that the client does not know of is from a CONNECT whose answer it has missed.
	isNew := !conn.SessionPresent || !c.exists
	if isNew {
		c.inFlight, c.received = nil, nil
	}
	c.exists, c.cleanStart, c.failingSince = conn.Persistent, false, history.Never
	conn.sendQuota = min(cmp.Or(int(p.Properties.ReceiveMaximum), maxInFlight), maxInFlight)
	if c.Aliases {
		conn.aliases.allowed = min(int(p.Properties.TopicAliasMaximum), maxAliases)
	}
	c.resend()
	for _, f := range c.filters {
		f.request = nil
		if isNew || c.Resubscribes || conn.version == mqtt.V31 {
			f.confirmed = f.confirmed && f.Do == plan.Unsubscribe
		}
	}
	if c.Device {
		c.publish(plan.Step{Topic: c.StatusTopic(), QoS: c.StatusQoS, Retain: true, Value: 1})
	}
}

// resend continues the exchanges of a resumed session.
func (c *client) resend() {
	if c.Forgets {
		c.inFlight = slices.DeleteFunc(c.inFlight, func(f *flight) bool {
			return f.message.QoS == 1
		})
	}
	for _, f := range c.inFlight {
		f.since = c.world.now()
		if f.released {
			c.conn.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: f.packetID})
		} else {
			c.sendMessage(f.message, f.packetID)
		}
	}
}

// subscribeRetry is how long a client waits before it repeats a SUBSCRIBE that was refused.
const subscribeRetry = 4 * time.Second

func (c *client) handleAnswer(packetID uint16, code mqtt.ReasonCode) {
	i := slices.IndexFunc(c.filters,
		func(f *filter) bool { return f.request != nil && f.packetID == packetID })
	if i < 0 {
		c.complain("answer without a request", fmt.Sprint("packet id ", packetID))
		return
	}
	f, now := c.filters[i], c.world.now()
	f.request.Answered, f.request.Code = now, code
	isCurrent := f.request.Unsubscribe == (f.Do == plan.Unsubscribe) && f.request.QoS == f.QoS
	f.confirmed = !code.Failed() && isCurrent
	if !f.request.Unsubscribe && c.Space != plan.NoisyTenant {
		c.world.noteAnswer(c.conn.Connection, f.request)
	}
	f.request = nil
	if code.Failed() {
		f.retryAt = now + subscribeRetry
		c.after(subscribeRetry, func() {})
	}
}

func (c *client) handleAck(p *mqtt.Ack) {
	if p.Kind == mqtt.PUBREL {
		c.received = slices.DeleteFunc(c.received, func(id uint16) bool { return id == p.PacketID })
		c.conn.unacked = max(c.conn.unacked-1, 0)
		c.conn.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
		return
	}
	i := slices.IndexFunc(c.inFlight, func(f *flight) bool { return f.packetID == p.PacketID })
	if i < 0 || c.inFlight[i].released != (p.Kind == mqtt.PUBCOMP) {
		c.complain("acknowledgement without a message", fmt.Sprint(p.Kind, " ", p.PacketID))
		return
	}
	f := c.inFlight[i]
	if !f.released {
		f.message.Answered, f.message.Code = c.world.now(), p.Reason
	}
	if p.Kind == mqtt.PUBREC && !p.Reason.Failed() {
		f.released, f.since = true, c.world.now()
		c.conn.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: p.PacketID})
		return
	}
	c.inFlight = slices.Delete(c.inFlight, i, i+1)
}
