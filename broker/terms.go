package broker

import (
	"math"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// terms are what the two sides of a connection have agreed on in CONNECT and CONNACK.
type terms struct {
	maxPacket      uint32 // This is the client's Maximum Packet Size.
	expiry         uint32 // This is the Session Expiry Interval, in seconds.
	receiveMaximum uint16 // This is the client's Receive Maximum.
	aliasMaximum   uint16 // This is the client's Topic Alias Maximum.
	version        mqtt.Version
	terse          bool // The client wants no reason strings [MQTT-3.1.2-29].
	joinsBrokers   bool // One side is a Link with MQTT 5.0: see betweenbrokers.go.
}

// ownReceiveMaximum returns how many messages the other side may have in flight to this broker.
func (t *terms) ownReceiveMaximum(l *Options) uint16 {
	if t.joinsBrokers {
		return max(l.ReceiveMaximum, uint16(l.MaxBridgeInflight))
	}
	return l.ReceiveMaximum
}

// wantsReasons reports whether acknowledgements may have a reason string.
func (t *terms) wantsReasons() bool { return t.version == mqtt.V5 && !t.terse }

// takeLimits takes the limits of the other side from its CONNECT or CONNACK.
func (t *terms) takeLimits(p *mqtt.Properties) {
	t.maxPacket, t.receiveMaximum = mqtt.MaxPacketSize, math.MaxUint16
	if p.Has(mqtt.PropMaximumPacketSize) {
		// No packet is larger, and this size fits an int of 32 bits.
		t.maxPacket = min(p.MaximumPacketSize, mqtt.MaxPacketSize)
	}
	if p.Has(mqtt.PropReceiveMaximum) {
		t.receiveMaximum = p.ReceiveMaximum
	}
	if p.Has(mqtt.PropTopicAliasMaximum) {
		t.aliasMaximum = p.TopicAliasMaximum
	}
}

// denialReason returns the reason string for a denial, which an acknowledgement tells the client.
// It is empty if there is no reason, or if the client does not want one.
func (t *terms) denialReason(o *Options, a Access) string {
	if o.Explain == nil || !t.wantsReasons() {
		return ""
	}
	return reasonString(o.Explain(a))
}

// explain sets the reason string of an acknowledgement, unless that would make the packet too large
// for the client. [MQTT-3.4.2-2, MQTT-3.5.2-2, MQTT-3.9.2-1, MQTT-3.11.2-1]
func (t *terms) explain(p *mqtt.Properties, a *ack) {
	size := len(a.reasonString) + len(a.reasons) + reasonOverhead
	if a.reasonString != "" && size <= int(t.maxPacket) {
		p.SetReasonString(a.reasonString)
	}
}

// sessionConfig returns the limits for the protocol state, from the options and from CONNECT.
func (t *terms) sessionConfig(l *Options, ns *namespace, at store.Attached) session.Config {
	cfg := session.Config{Received: at.Received, ReceiveMaximum: 65535}
	cfg.Window, cfg.WindowBytes = l.MaxInflight, l.MaxInflightBytes
	if t.version == mqtt.V5 {
		cfg.ReceiveMaximum = int(t.ownReceiveMaximum(l))
		cfg.AliasMaximum = uint16(ns.MaxTopicAlias)
		cfg.Window = min(cfg.Window, int(t.receiveMaximum))
		cfg.SendAliasMaximum = min(t.aliasMaximum, uint16(ns.MaxTopicAliasBroker))
	}
	if t.joinsBrokers {
		cfg.WidestWindow = min(l.MaxBridgeInflight, int(t.receiveMaximum))
	}
	return cfg
}
