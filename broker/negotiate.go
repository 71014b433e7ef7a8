package broker

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// accept checks the requests of CONNECT against the limits, and sets the properties of CONNACK.
// [MQTT-3.1.4-2]
func (c *conn) accept(p *mqtt.Connect, connack *mqtt.Connack) error {
	l := c.b.options.Load()
	if c.b.memory.IsShort() {
		return errShort
	}
	if c.extra != nil && c.extra.identifyErr != nil {
		return authError(c.extra.identifyErr)
	}
	if t := c.client.Transport; t != nil && t.Username != "" {
		p.Username, p.HasUsername = t.Username, true
		c.client.Username, c.client.HasUsername = t.Username, true
	}
	c.nameTenant()
	if c.ns.RefuseAnonymous && !c.client.HasUsername && !p.Properties.Has(mqtt.PropAuthMethod) {
		return byOption("allow_anonymous", false, errAnonymous)
	}
	if err := c.identify(p, connack); err != nil {
		return err
	}
	if err := c.atCapacity(); err != nil {
		return err
	}
	c.maxPacket, c.receiveMaximum = mqtt.MaxPacketSize, 65535
	if p.Properties.Has(mqtt.PropMaximumPacketSize) {
		c.maxPacket = p.Properties.MaximumPacketSize
	}
	if _, forwarded := c.Net().(*forwardedConn); c.b.draining.Load() && !forwarded {
		return c.b.drained(c.ns.door())
	}
	if p.Version < mqtt.V5 {
		if !p.CleanStart {
			c.expiry = l.maxSessionExpiry()
		}
		return c.setKeepAlive(p, connack)
	}
	props := &p.Properties
	c.terse = props.Has(mqtt.PropRequestProblemInfo) && props.RequestProblemInfo == 0
	if props.Has(mqtt.PropReceiveMaximum) {
		c.receiveMaximum = props.ReceiveMaximum
	}
	if props.Has(mqtt.PropTopicAliasMaximum) {
		c.aliasMaximum = props.TopicAliasMaximum
	}
	c.describe(props, connack)
	return c.setKeepAlive(p, connack)
}

// describe sets the properties of a v5 CONNACK that tell the client the limits and features of the
// broker. [MQTT-3.2.2-9]
func (c *conn) describe(props *mqtt.Properties, connack *mqtt.Connack) {
	l, out := c.b.options.Load(), &connack.Properties
	if n := c.ns.MaxTopicAlias; n > 0 {
		out.SetTopicAliasMaximum(uint16(n))
	}
	if l.RefuseRetained {
		out.SetRetainAvailable(false)
	}
	if n := c.ns.MaxQoS; n < 2 {
		out.SetMaximumQoS(byte(n))
	}
	out.SetMaximumPacketSize(l.MaxPacketSize)
	out.SetReceiveMaximum(uint16(l.MaxInflight))
	if props.Has(mqtt.PropSessionExpiry) {
		c.expiry = min(props.SessionExpiry, l.maxSessionExpiry())
		if c.expiry != props.SessionExpiry {
			out.SetSessionExpiry(c.expiry)
		}
	}
	if props.Has(mqtt.PropRequestResponseInfo) && props.RequestResponseInfo == 1 &&
		l.ResponseInformation != nil {
		if info := l.ResponseInformation(c.client); info != "" {
			// [MQTT-3.1.2-28] only if the client asks for it
			out.SetResponseInfo(info)
		}
	}
}

// identify determines the client id, and checks it. [MQTT-3.1.3-5]
func (c *conn) identify(p *mqtt.Connect, connack *mqtt.Connack) error {
	if len(c.ns.Versions) > 0 && !slices.Contains(c.ns.Versions, p.Version) {
		return byOption("accept_protocol_versions", versions(c.ns.Versions), errVersion)
	}
	if c.ns.UsernameAsClientID {
		if c.client.Username == "" {
			return byOption("use_username_as_clientid", true, errAnonymous)
		}
		c.client.ID = c.client.Username
	}
	if c.client.ID == "" {
		if err := c.assignID(p, connack); err != nil {
			return err
		}
	}
	if strings.ContainsRune(c.client.ID, 0) {
		// possible if it is a user name; store.Key does not allow it
		return errNulInID
	}
	if isReservedID(c.client.ID) {
		return errReservedID
	}
	for _, prefix := range c.ns.ClientIDPrefixes {
		if strings.HasPrefix(c.client.ID, prefix) {
			return nil
		}
	}
	if len(c.ns.ClientIDPrefixes) > 0 {
		return byOption("clientid_prefixes", strings.Join(c.ns.ClientIDPrefixes, " "), errIDPrefix)
	}
	return nil
}

// assignID gives an id to a client that has sent none [MQTT-3.1.3-6]. With 3.1.1 the client must
// ask for a clean session [MQTT-3.1.3-8]. With 3.1 an empty client id is always an error.
// [MQTT-3.2.2-16]
func (c *conn) assignID(p *mqtt.Connect, connack *mqtt.Connack) error {
	switch {
	case p.Version == mqtt.V31:
		return errEmptyID
	case c.ns.RefuseEmptyClientID:
		return byOption("allow_zero_length_clientid", false, errEmptyID)
	case p.Version == mqtt.V311 && !p.CleanStart:
		return errEmptyStoredID
	}
	c.client.ID = c.ns.AutoIDPrefix + uuid()
	if p.Version == mqtt.V5 {
		connack.Properties.SetAssignedClientID(c.client.ID) // [MQTT-3.1.3-7]
	}
	return nil
}

// versions returns protocol versions as unio.conf has them.
func versions(all []mqtt.Version) string {
	names := make([]string, len(all))
	for i, v := range all {
		names[i] = fmt.Sprint(int(v))
	}
	return strings.Join(names, ", ")
}

// uuid returns a random UUID (version 4 of RFC 9562) in capital letters, as Mosquitto does.
func uuid() string {
	var p [16]byte
	_, _ = rand.Read(p[:]) // rand.Read never fails
	p[6], p[8] = p[6]&0x0F|0x40, p[8]&0x3F|0x80
	return fmt.Sprintf("%X-%X-%X-%X-%X", p[:4], p[4:6], p[6:8], p[8:10], p[10:])
}

// setKeepAlive determines the keep alive. If a v5 client asks for more than the maximum, CONNACK
// tells it to use the maximum [MQTT-3.1.2-21]. Older clients cannot be told, so they are refused. A
// client that turns the keep alive off asks for more than any maximum below 65,535 seconds.
// [MQTT-3.2.2-22]
func (c *conn) setKeepAlive(p *mqtt.Connect, connack *mqtt.Connack) error {
	limit, ask := c.b.options.Load().MaxKeepAlive, p.KeepAlive
	if ask > limit || ask == 0 && limit < 65535 {
		if p.Version < mqtt.V5 {
			return byOption("max_keepalive", limit, errKeepAlive)
		}
		ask = limit
		connack.Properties.SetServerKeepAlive(ask)
	}
	c.useKeepAlive(ask)
	return nil
}

func (c *conn) useKeepAlive(seconds uint16) {
	c.client.KeepAlive = seconds
	c.keepAlive = time.Duration(seconds) * time.Second * 3 / 2
}
