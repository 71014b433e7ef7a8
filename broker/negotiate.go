package broker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"uuid"

	"github.com/uniomq/unio/mqtt"
)

// negotiate checks the requests of CONNECT against the limits, and sets the properties of CONNACK.
// [MQTT-3.1.4-2]
func (c *conn) negotiate(in *login) error {
	if c.b.memory.IsShort() {
		return errShort
	}
	if c.extra != nil && c.extra.identifyErr != nil {
		return authError(c.extra.identifyErr)
	}
	if t := c.client.Transport; t != nil && t.Username != "" {
		in.connect.Username, in.connect.HasUsername = t.Username, true
		c.client.Username, c.client.HasUsername = t.Username, true
	}
	c.nameTenant()
	n := c.negotiation(in)
	if err := n.identify(); err != nil {
		return err
	}
	if err := c.atCapacity(); err != nil {
		return err
	}
	c.takeLimits(&in.connect.Properties)
	// A draining broker still serves the clients that others pass on for its sessions.
	if _, isForwarded := c.Net().(*forwardedConn); c.b.draining.Load() && !isForwarded {
		return c.b.drained(c.ns.door())
	}
	return n.agree()
}

// negotiation turns the requests of a CONNECT into terms, a Client and a CONNACK. It knows nothing
// of sockets and sessions.
type negotiation struct {
	options *Options
	ns      *namespace
	*loginPackets
	client *Client
	*terms
}

func (c *conn) negotiation(in *login) negotiation {
	return negotiation{c.b.options.Load(), c.ns, in.loginPackets, c.client, &c.terms}
}

// agree determines the session expiry and the keep alive, and what else CONNACK announces.
func (n *negotiation) agree() error {
	p := &n.connect
	if p.Version == mqtt.V5 {
		n.terse = p.Properties.Has(mqtt.PropRequestProblemInfo) &&
			p.Properties.RequestProblemInfo == 0
		n.recognizeBridge()
		n.describe()
	} else if !p.CleanStart {
		n.expiry = n.options.maxSessionExpiry()
	}
	return n.setKeepAlive()
}

// describe sets the properties of a v5 CONNACK that tell the client the limits and features of the
// broker. [MQTT-3.2.2-9]
func (n *negotiation) describe() {
	l, out := n.options, &n.connack.Properties
	if aliases := n.ns.MaxTopicAlias; aliases > 0 {
		out.SetTopicAliasMaximum(uint16(aliases))
	}
	if l.RefuseRetained {
		out.SetRetainAvailable(false)
	}
	if qos := n.ns.MaxQoS; qos < 2 {
		out.SetMaximumQoS(byte(qos))
	}
	out.SetMaximumPacketSize(l.MaxPacketSize)
	out.SetReceiveMaximum(n.ownReceiveMaximum(l))
	if n.connect.Properties.Has(mqtt.PropSessionExpiry) {
		n.expiry = min(n.connect.Properties.SessionExpiry, l.maxSessionExpiry())
		if n.expiry != n.connect.Properties.SessionExpiry {
			out.SetSessionExpiry(n.expiry)
		}
	}
	p := &n.connect.Properties
	if p.Has(mqtt.PropRequestResponseInfo) && p.RequestResponseInfo == 1 &&
		l.ResponseInformation != nil {
		if info := l.ResponseInformation(n.client); info != "" {
			// [MQTT-3.1.2-28] only if the client asks for it
			out.SetResponseInfo(info)
		}
	}
}

// identify determines the client id, and checks it. [MQTT-3.1.3-5]
func (n *negotiation) identify() error {
	isAnonymous := !n.client.HasUsername && !n.connect.Properties.Has(mqtt.PropAuthMethod)
	if n.ns.RefuseAnonymous && isAnonymous {
		return byOption("allow_anonymous", false, errAnonymous)
	}
	if len(n.ns.Versions) > 0 && !slices.Contains(n.ns.Versions, n.connect.Version) {
		return byOption("accept_protocol_versions", versions(n.ns.Versions), errVersion)
	}
	if n.ns.UsernameAsClientID {
		if n.client.Username == "" {
			return byOption("use_username_as_clientid", true, errAnonymous)
		}
		n.client.ID = n.client.Username
	}
	if n.client.ID == "" {
		if err := n.assignID(); err != nil {
			return err
		}
	}
	if strings.ContainsRune(n.client.ID, 0) {
		// possible if it is a user name; store.Key does not allow it
		return errNulInID
	}
	if isReservedID(n.client.ID) {
		return errReservedID
	}
	for _, prefix := range n.ns.ClientIDPrefixes {
		if strings.HasPrefix(n.client.ID, prefix) {
			return nil
		}
	}
	if len(n.ns.ClientIDPrefixes) > 0 {
		return byOption("clientid_prefixes", strings.Join(n.ns.ClientIDPrefixes, " "), errIDPrefix)
	}
	return nil
}

// assignID gives an id to a client that has sent none [MQTT-3.1.3-6]. With 3.1.1 the client must
// ask for a clean session [MQTT-3.1.3-8]. With 3.1 an empty client id is always an error.
// [MQTT-3.2.2-16]
func (n *negotiation) assignID() error {
	switch {
	case n.connect.Version == mqtt.V31:
		return errEmptyID
	case n.ns.RefuseEmptyClientID:
		return byOption("allow_zero_length_clientid", false, errEmptyID)
	case n.connect.Version == mqtt.V311 && !n.connect.CleanStart:
		return errEmptyStoredID
	}
	// Mosquitto writes the UUID in capital letters, too.
	n.client.ID = n.ns.AutoIDPrefix + strings.ToUpper(uuid.NewV4().String())
	if n.connect.Version == mqtt.V5 {
		n.connack.Properties.SetAssignedClientID(n.client.ID) // [MQTT-3.1.3-7]
	}
	return nil
}

// setKeepAlive determines the keep alive. If a v5 client asks for more than the maximum, CONNACK
// tells it to use the maximum [MQTT-3.1.2-21]. Older clients cannot be told, so they are refused. A
// client that turns the keep alive off asks for more than any maximum below 65,535 seconds.
// [MQTT-3.2.2-22]
func (n *negotiation) setKeepAlive() error {
	limit, seconds := n.options.MaxKeepAlive, n.connect.KeepAlive
	if seconds > limit || seconds == 0 && limit < 65535 {
		if n.connect.Version < mqtt.V5 {
			return byOption("max_keepalive", limit, errKeepAlive)
		}
		seconds = limit
		n.connack.Properties.SetServerKeepAlive(seconds)
	}
	n.client.KeepAlive = seconds
	return nil
}

// applyCaps lowers what CONNECT has asked for, and tells the client.
// w is its will, or nil.
func (n *negotiation) applyCaps(a *sessionLimits, w *will) error {
	out := &n.connack.Properties
	// Before 5.0 CONNACK has no properties, so they are set on a value that is discarded.
	if n.version < mqtt.V5 {
		out = new(mqtt.Properties)
	}
	// A keep alive of 0 is off, so it counts as the longest. Before 5.0 a client cannot be told a
	// shorter one, and is refused.
	if a.exceeds(CapKeepAlive, cmp.Or(int64(n.client.KeepAlive), math.MaxUint16)) {
		if n.version < mqtt.V5 {
			return a.Exceeded(CapKeepAlive)
		}
		n.client.KeepAlive = uint16(a.caps[CapKeepAlive])
		out.SetServerKeepAlive(n.client.KeepAlive)
	}
	if lower := a.lower(CapSessionExpiry, n.expiry); lower != n.expiry {
		n.expiry = lower
		out.SetSessionExpiry(lower)
	}
	out.SetMaximumPacketSize(a.lower(CapPacketSize, out.MaximumPacketSize))
	if w != nil {
		if a.exceeds(CapPacketSize, int64(len(w.Message.Payload)+len(w.Message.Properties))) {
			return a.Exceeded(CapPacketSize)
		}
		a.expire(&w.HasExpiry, &w.Expiry)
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
