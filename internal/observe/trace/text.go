package trace

import (
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/mqtt"
)

// Text returns the record as one line without its end. The words are those of Mosquitto's log.
// Characters that could confuse a terminal are escaped.
func (r *Record) Text() string {
	return r.Time.Format("2006-01-02T15:04:05.000000Z07:00") + " " + r.line()
}

// line returns Text without the time.
func (r *Record) line() string {
	name := r.Party.name()
	var s string
	switch {
	case r.Event == EventDenied && r.Action == broker.ActionConnect:
		s = fmt.Sprintf("Denied connect of %s", name) + because(r.Reason)
	case r.Event == EventDenied && r.Action == broker.ActionReceive:
		s = fmt.Sprintf("Denied delivery to %s of '%s'", name, r.Topic) + because(r.Reason)
	case r.Event == EventDenied:
		s = fmt.Sprintf("Denied %s of %s to '%s'", r.Action, name, r.Topic) +
			because(r.Reason)
	case r.Event == EventDropped:
		s = fmt.Sprintf("Dropped message for %s ('%s')", name, r.Topic) + because(r.Reason)
	case r.Event == EventRouted:
		s = fmt.Sprintf("Routed message of %s ('%s')", name, r.Topic) + because(r.Reason)
	case r.Event == EventDisconnected:
		s = name + " is disconnected" + because(r.Reason)
	case r.Event == EventRefused:
		s = name + " is refused" + because(r.Reason)
	case r.Known:
		s = fmt.Sprintf("%s is connected since %s (%s)",
			name, r.Party.Connected.Format(time.RFC3339), details(r))
	case r.Sent:
		s = fmt.Sprintf("Sending %s to %s (%s)", r.Packet.Type(), name, details(r))
	default:
		s = fmt.Sprintf("Received %s from %s (%s)", r.Packet.Type(), name, details(r))
	}
	s = strings.TrimSuffix(s, " ()") + propertiesText(propertiesOf(r.Packet))
	if m, ok := r.Packet.(*mqtt.Publish); ok && len(m.Payload) > 0 {
		s += ": " + string(m.Payload)
		if len(m.Payload) < r.PayloadSize() {
			s += "..."
		}
	}
	return mosqlog.Clean(s)
}

// name returns the client id or, if it is not known, the address.
func (p *Party) name() string {
	switch {
	case p.Client != "" && p.Tenant != "":
		return p.Client + "@" + p.Tenant
	case p.Client != "":
		return p.Client
	case p.Remote.IsValid():
		return p.Remote.String()
	}
	return "<unknown>"
}

func because(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// details returns the main fields of a packet.
func details(r *Record) string {
	switch p := r.Packet.(type) {
	case *mqtt.Connect:
		return connectDetails(p)
	case *mqtt.Connack:
		if p.SessionPresent {
			return p.Reason.String() + ", session present"
		}
		return p.Reason.String()
	case *mqtt.Publish:
		return fmt.Sprintf("d%d, q%d, r%d, m%d, '%s', %d bytes",
			bit(p.Dup), p.QoS, bit(p.Retain), p.PacketID, p.Topic, r.PayloadSize())
	case *mqtt.Ack:
		if p.Reason == mqtt.Success {
			return fmt.Sprintf("m%d", p.PacketID)
		}
		return fmt.Sprintf("m%d, %v", p.PacketID, p.Reason)
	case *mqtt.Subscribe:
		return items(p.PacketID, p.Subscriptions, func(s mqtt.Subscription) string {
			return fmt.Sprintf("'%s' q%d", s.Filter, s.Options.QoS())
		})
	case *mqtt.Suback:
		return items(p.PacketID, p.Reasons, func(code mqtt.ReasonCode) string {
			return reasonName(mqtt.SUBACK, code)
		})
	case *mqtt.Unsubscribe:
		return items(p.PacketID, p.Filters, func(f string) string { return "'" + f + "'" })
	case *mqtt.Unsuback:
		return items(p.PacketID, p.Reasons, mqtt.ReasonCode.String)
	case *mqtt.Disconnect:
		return reasonName(mqtt.DISCONNECT, p.Reason)
	case *mqtt.Auth:
		return p.Reason.String()
	}
	return ""
}

func connectDetails(p *mqtt.Connect) string {
	s := fmt.Sprintf("MQTT %v, c%d, k%d", p.Version, bit(p.CleanStart), p.KeepAlive)
	if p.HasUsername {
		s += fmt.Sprintf(", u'%s'", p.Username)
	}
	if p.HasPassword {
		s += fmt.Sprintf(", password %s", p.Password)
	}
	if w := p.Will; w != nil {
		s += fmt.Sprintf(", will (q%d, r%d, '%s')", w.QoS, bit(w.Retain), w.Topic)
	}
	return s
}

// items returns a packet id and a list.
func items[T any](id uint16, all []T, text func(T) string) string {
	parts := []string{fmt.Sprintf("m%d", id)}
	for _, item := range all {
		parts = append(parts, text(item))
	}
	return strings.Join(parts, ", ")
}

// reasonName returns the name of a reason code in a packet of type t. The name of 0x00 depends on
// the packet.
func reasonName(t mqtt.Type, code mqtt.ReasonCode) string {
	switch {
	case code != mqtt.Success:
	case t == mqtt.SUBACK:
		return "granted QoS 0 (0x00)"
	case t == mqtt.DISCONNECT:
		return "normal disconnection (0x00)"
	}
	return code.String()
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// propertiesText returns the properties as " name=value name=value".
func propertiesText(p *mqtt.Properties) string {
	var s strings.Builder
	for _, f := range list(p) {
		switch value := f.value.(type) {
		case string:
			fmt.Fprintf(&s, " %s='%s'", f.name, value)
		case []userProperty:
			for _, u := range value {
				fmt.Fprintf(&s, " '%s'='%s'", u.Name, u.Value)
			}
		default:
			fmt.Fprintf(&s, " %s=%v", f.name, value)
		}
	}
	return s.String()
}
