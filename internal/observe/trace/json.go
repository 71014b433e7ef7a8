package trace

import (
	"encoding/base64"
	"encoding/json"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/mqtt"
)

// object is a Record as JSON. What a record does not have is left out.
type object struct {
	Number   uint64    `json:"n"`
	Time     time.Time `json:"time"`
	Event    string    `json:"event"`
	Client   string    `json:"client,omitempty"`
	User     string    `json:"user,omitempty"`
	Tenant   string    `json:"tenant,omitempty"`
	Address  string    `json:"address,omitempty"`
	Listener string    `json:"listener,omitempty"`

	Direction string `json:"direction,omitempty"` // in or out, as the broker sees it
	Packet    string `json:"packet,omitempty"`
	Size      int    `json:"size,omitempty"` // bytes of the packet
	PacketID  uint16 `json:"packet_id,omitempty"`
	// ConnectedSince is set if the connection is older than the trace. The packet is a CONNECT with
	// which it could have begun.
	ConnectedSince time.Time `json:"connected_since,omitzero"`

	connectObject
	messageObject
	SessionPresent *bool          `json:"session_present,omitempty"`
	Subscriptions  []subscription `json:"subscriptions,omitempty"`
	Filters        []string       `json:"filters,omitempty"`
	Action         string         `json:"action,omitempty"` // that was denied
	ReasonCode     *byte          `json:"reason_code,omitempty"`
	Reason         string         `json:"reason,omitempty"`
	ReasonCodes    []int          `json:"reason_codes,omitempty"` // of SUBACK and UNSUBACK
	Reasons        []string       `json:"reasons,omitempty"`
}

type connectObject struct {
	Version    string         `json:"version,omitempty"`
	CleanStart *bool          `json:"clean_start,omitempty"`
	KeepAlive  *uint16        `json:"keep_alive,omitempty"`
	Username   string         `json:"username,omitempty"`
	Password   string         `json:"password,omitempty"` // always the same stars
	Will       *messageObject `json:"will,omitempty"`
}

type messageObject struct {
	Topic       string         `json:"topic,omitempty"`
	QoS         *byte          `json:"qos,omitempty"`
	Retain      *bool          `json:"retain,omitempty"`
	Dup         bool           `json:"dup,omitempty"`
	PayloadSize *int           `json:"payload_size,omitempty"`
	Payload     string         `json:"payload,omitempty"`        // if it is UTF-8
	Base64      string         `json:"payload_base64,omitempty"` // otherwise
	Properties  map[string]any `json:"properties,omitempty"`
}

type subscription struct {
	Filter            string `json:"filter"`
	QoS               byte   `json:"qos"`
	NoLocal           bool   `json:"no_local,omitempty"`
	RetainAsPublished bool   `json:"retain_as_published,omitempty"`
	RetainHandling    byte   `json:"retain_handling,omitempty"`
}

// MarshalJSON returns the record as one JSON object.
func (r *Record) MarshalJSON() ([]byte, error) {
	p := r.Party
	o := object{
		Number: r.Number, Time: r.Time, Event: r.Event.String(), Client: p.Client, User: p.User,
		Listener: p.Listener, Tenant: p.Tenant,
	}
	if p.Remote.IsValid() {
		o.Address = p.Remote.String()
	}
	if r.Event != EventPacket {
		if r.Event == EventDenied {
			o.Action = r.Action.String()
		}
		o.Topic, o.Reason = r.Topic, r.Reason
		return json.Marshal(&o)
	}
	o.Direction, o.Packet, o.Size = "in", r.Packet.Type().String(), r.Size
	if r.Sent {
		o.Direction = "out"
	}
	if r.Known {
		o.ConnectedSince = p.Connected
	}
	o.Properties = asMap(propertiesOf(r.Packet))
	o.describe(r)
	return json.Marshal(&o)
}

// describe sets the fields that only some packets have.
func (o *object) describe(r *Record) {
	switch p := r.Packet.(type) {
	case *mqtt.Connect:
		o.connectObject = connectObject{
			Version: p.Version.String(), CleanStart: &p.CleanStart, KeepAlive: &p.KeepAlive,
			Username: p.Username, Password: string(p.Password),
		}
		if w := p.Will; w != nil {
			o.Will = &messageObject{
				Topic: w.Topic, QoS: &w.QoS, Retain: &w.Retain, Properties: asMap(&w.Properties),
			}
			o.Will.setPayload(w.Payload, r.PayloadSize())
		}
	case *mqtt.Connack:
		o.SessionPresent = &p.SessionPresent
		o.reason(p.Type(), p.Reason)
	case *mqtt.Publish:
		o.PacketID = p.PacketID
		o.Topic, o.QoS, o.Retain, o.Dup = string(p.Topic), &p.QoS, &p.Retain, p.Dup
		o.setPayload(p.Payload, r.PayloadSize())
	case *mqtt.Ack:
		o.PacketID = p.PacketID
		o.reason(p.Type(), p.Reason)
	case *mqtt.Subscribe:
		o.PacketID = p.PacketID
		for _, s := range p.Subscriptions {
			o.Subscriptions = append(o.Subscriptions, subscription{
				s.Filter, s.Options.QoS(), s.Options.NoLocal(), s.Options.RetainAsPublished(),
				s.Options.RetainHandling(),
			})
		}
	case *mqtt.Suback:
		o.PacketID = p.PacketID
		o.reasons(p.Type(), p.Reasons)
	case *mqtt.Unsubscribe:
		o.PacketID, o.Filters = p.PacketID, p.Filters
	case *mqtt.Unsuback:
		o.PacketID = p.PacketID
		o.reasons(p.Type(), p.Reasons)
	case *mqtt.Disconnect:
		o.reason(p.Type(), p.Reason)
	case *mqtt.Auth:
		o.reason(p.Type(), p.Reason)
	}
}

func (o *object) reason(kind mqtt.Type, code mqtt.ReasonCode) {
	o.ReasonCode, o.Reason = new(byte(code)), reasonName(kind, code)
}

func (o *object) reasons(kind mqtt.Type, codes []mqtt.ReasonCode) {
	for _, code := range codes {
		o.ReasonCodes = append(o.ReasonCodes, int(code))
		o.Reasons = append(o.Reasons, reasonName(kind, code))
	}
}

// setPayload sets the payload as far as it was recorded. size is that of the whole payload.
func (m *messageObject) setPayload(payload []byte, size int) {
	m.PayloadSize = &size
	if utf8.Valid(payload) {
		m.Payload = string(payload)
	} else {
		m.Base64 = base64.StdEncoding.EncodeToString(payload)
	}
}

func asMap(p *mqtt.Properties) map[string]any {
	all := list(p)
	if len(all) == 0 {
		return nil
	}
	m := make(map[string]any, len(all))
	for _, f := range all {
		m[f.name] = f.value
	}
	return m
}
