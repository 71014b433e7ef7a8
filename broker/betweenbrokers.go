package broker

import (
	"slices"
	"strconv"
	"time"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/firstreceived"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A connection of MQTT 5.0 between two brokers has a wide window, and its messages say when they
// were first received if they have waited. See ADR 174.

// bridgeProperty is the user property by which two Unios recognize each other. A Link sends it in
// CONNECT, without a value. The server answers with it in CONNACK, where the value is its date in
// milliseconds since 1970. Any client can send it, so it grants no more than the bridge bit.
const bridgeProperty = "unio-bridge"

// findBridgeProperty returns the value of bridgeProperty, and whether p has it.
func findBridgeProperty(p *mqtt.Properties) (value string, found bool) {
	return findUserProperty(p, bridgeProperty)
}

func findUserProperty(p *mqtt.Properties, name string) (value string, found bool) {
	if !p.Has(mqtt.PropUser) {
		return "", false
	}
	for _, u := range p.User {
		if string(u.Name) == name {
			return string(u.Value), true
		}
	}
	return "", false
}

// introduce completes the CONNECT of a Link.
func (c linkConn) introduce() {
	if c.version < mqtt.V5 {
		return
	}
	c.joinsBrokers = true
	p := &c.peer.Connect.Properties
	p.User = slices.Clip(p.User) // The caller may use its Peer again.
	p.AddUser(bridgeProperty, "")
	if !p.Has(mqtt.PropReceiveMaximum) {
		p.SetReceiveMaximum(uint16(c.b.options.Load().MaxBridgeInflight))
	}
}

// recognizeBridge answers the introduction of another broker's Link, if CONNECT has one.
func (n *negotiation) recognizeBridge() {
	_, n.joinsBrokers = findBridgeProperty(&n.connect.Properties)
	if n.joinsBrokers {
		now := strconv.FormatInt(clock.Now().UnixMilli(), 10)
		n.connack.Properties.AddUser(bridgeProperty, now)
	}
}

// isRemoteLink reports whether the client is another Unio's Link. That does not send a retained
// message again that this broker has had for two seconds, so it must be synced by then.
func (c *conn) isRemoteLink() bool { return c.joinsBrokers && c.ns.role.hello() == nil }

// unretainedTopic is that of the message by which a server tells a Link that it has not retained a
// message at QoS 0. No client can publish there. The payload says whether subscribers have got it.
const unretainedTopic, refusedValue, deliveredValue = "$SYS/unio/unretained", "refused", "delivered"

// reportUnretained makes another Unio's Link send the values again that nothing has confirmed yet.
// It leaves at once, ahead of the PINGRESP that would confirm them.
func (c *conn) reportUnretained(bt *batch, fate string) {
	c.Lock()
	defer c.Unlock()
	if c.phase < session.Closing {
		bt.packet(c, &mqtt.Publish{Topic: []byte(unretainedTopic), Payload: []byte(fate)})
	}
}

// noteRefusal is called for each message that is refused to another Unio's Link.
func (c *conn) noteRefusal(bt *batch, p *mqtt.Publish, code mqtt.ReasonCode) {
	if p.QoS == 0 && p.Retain {
		c.reportUnretained(bt, refusedValue)
	}
	if p.QoS == 0 || link.IsFinalRefusal(code.In(mqtt.PUBACK), bt.reasonString) {
		return
	}
	c.Lock()
	defer c.Unlock()
	c.withWaits().lastRefused = p.PacketID
}

// followsRefused reports whether a Link's message would overtake one that the Link will send again.
// Its packet ids ascend, and it begins again with the oldest message. See ADR 81.
func (c *conn) followsRefused(p *mqtt.Publish) bool {
	c.Lock()
	defer c.Unlock()
	w := c.waits
	if w == nil || w.lastRefused == 0 {
		return false
	}
	isNewer := int16(p.PacketID-w.lastRefused) > 0
	if !isNewer {
		w.lastRefused = 0
	}
	return isNewer
}

// remoteClockOf returns the clock that a CONNACK shows. asked is when CONNECT was sent.
func remoteClockOf(ack *mqtt.Connack, asked time.Time) link.RemoteClock {
	value, _ := findBridgeProperty(&ack.Properties)
	date, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return link.RemoteClock{}
	}
	return link.NewRemoteClock(date, asked, time.Now())
}

// widestWindow returns how many messages the last connection of a session may have had in flight.
// The store does not say whether that was a bridge, but each subscription of a bridge has Retain As
// Published.
func (st *sessionTable) widestWindow(s *subscriber, o *Options) int {
	mayBeOfBridge := func(filter string) bool {
		found, _ := st.router.Find(s, filter)
		return mqtt.SubscribeOptions(found.Options).RetainAsPublished()
	}
	if slices.ContainsFunc(s.filters.All(), mayBeOfBridge) {
		return o.MaxBridgeInflight
	}
	return o.MaxInflight
}

// notableWait is the age in milliseconds from which a message says when it was first received.
const notableWait = 1000

// addFirstReceived gives p the date at which the first broker has received m, if that is long ago.
// The date is by the other broker's clock if that is known. It is left out where it would make the
// packet too large. The caller holds the lock of c.
func (c *conn) addFirstReceived(p *mqtt.Publish, m *store.Message) {
	if m == nil || m.Accepted == 0 {
		return
	}
	dates := c.b.dates()
	earlier := m.Accepted - firstreceived.Of(p.Forwarded, m.Accepted)
	first := dates.Of(m.Accepted) - earlier
	if dates.Now-first < notableWait {
		return
	}
	if pe, isLink := c.ns.role.(*peer); isLink {
		first += pe.remoteClock.Lead(dates.Now, time.Now())
	}
	before := p.Forwarded
	p.Forwarded = firstreceived.With(before, first)
	if p.Size(c.version) > int(c.maxPacket) {
		p.Forwarded = before
	}
}
