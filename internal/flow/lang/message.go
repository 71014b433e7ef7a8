package lang

import (
	"errors"
	"net/netip"
	"strings"
	"time"
	"unique"
	"unsafe"

	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/lib/firstreceived"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/mqtt"
)

// Message is what statements work on: a message that was published, or an event. Its exported
// fields may change only before a [Message.Reset].
type Message struct {
	ID          string
	Topic       string
	Payload     []byte
	QoS         byte
	Retain      bool
	Dup         bool
	ClientID    string
	Username    string
	Peer        netip.Addr // of the publisher
	ClientAttrs string     // of the publisher's login: an object in JSON, or ""
	Properties  []byte     // in the form of store.Message
	Expires     time.Time  // zero: never
	Timestamp   time.Time  // when the broker has received the message; the time for all functions
	Hops        uint8      // how many brokers and flows the message has come through
	Node        string     // the broker
	Event       string     // what has happened, such as client.connected; "" for a message
	// Fields are further attributes, which events have: an object.
	Fields value.Value
	// Schemas are those that functions may name.
	Schemas map[string]*schema.Schema
	// Birth returns the birth of Sparkplug that applies to a message, which is empty if none is
	// known. It may be nil. Reset clears it.
	Birth func(m *Message) schema.Birth
	// Shadow returns the document of a shadow, or "" if there is none. An error ends the work. It
	// may be nil.
	Shadow func(thing, name string) (string, error)
	// Budget counts the work since Reset.
	Budget value.Budget

	// what was decoded so far
	document   value.Document
	decoded    bool
	found      []field
	properties value.Value
	written    int
	ingested   bool                     // the statement has no FROM
	inner      parsed                   // the last text besides the payload that was read as JSON
	ranges     map[[2]int64]value.Value // long ones, by their first and last numbers

	env       env // of the statement that works on the message
	templates env // of the template that is filled in meanwhile
}

// field is a member of the payload.
type field struct {
	name  unique.Handle[string]
	value value.Value
}

// parsed is a text with its value in JSON.
type parsed struct {
	text  string
	value value.Value
}

const maxFound = 16

// Reset forgets what was decoded, so that the fields can be set for another message. The memory is
// used again.
func (m *Message) Reset() {
	m.ingested, m.Birth = false, nil
	m.decoded, m.found, m.properties, m.written = false, m.found[:0], value.Value{}, 0
	if m.inner.text != "" || m.ranges != nil {
		m.inner, m.ranges = parsed{}, nil
	}
	m.Budget.Reset()
}

// Fits returns why the payload does not fit a schema, or nil.
func (m *Message) Fits(s *schema.Schema) (err error) {
	defer value.Contain(&err)
	_, err = s.Decode(&m.Budget, m.text(), "")
	return err
}

// Parse returns the value that a text is in JSON, or undefined. A statement may ask for the same
// text for each item of an array.
func (m *Message) Parse(text string) value.Value {
	if m.IsPayload(text) {
		return m.root()
	}
	m.Budget.Spend(len(text) / 256)
	if text != m.inner.text {
		v, _ := m.Budget.ParsePayload(text) // undefined if it is not JSON
		m.inner = parsed{text, v}
	}
	return m.inner.value
}

// IsPayload reports whether a text is the payload itself, not only equal to it.
func (m *Message) IsPayload(text string) bool {
	return len(text) == len(m.Payload) && unsafe.StringData(text) == unsafe.SliceData(m.Payload)
}

// NoFields says why the payload has no fields, if it is not JSON. Otherwise it returns "".
func (m *Message) NoFields() string {
	switch {
	case m.root().Kind() != value.Undefined:
		return ""
	case m.Event != "" && len(m.Payload) == 0: // the event is not about a message
		return ""
	case m.document.Exceeds():
		return "the payload cannot be read: " + m.document.Err().Error()
	default:
		return "the payload is not JSON, so it has no fields: " + m.document.Err().Error()
	}
}

// Written returns about how many bytes results and templates have had since Reset.
func (m *Message) Written() int { return m.written }

// FindBirth returns the result of Birth, and whether there is such a function.
func (m *Message) FindBirth() (birth schema.Birth, kept bool) {
	if m.Birth == nil {
		return nil, false
	}
	return m.Birth(m), true
}

var errNoShadows = errors.New("get_thing_shadow works only in a running broker")

// FindShadow returns the result of Shadow. Without that function, brief work ends with
// value.ErrBrief, so that somebody who may wait does it again.
func (m *Message) FindShadow(thing, name string) (document string) {
	err := errNoShadows
	if m.Shadow != nil {
		document, err = m.Shadow(thing, name)
	} else if m.Budget.Brief {
		err = value.ErrBrief
	}
	if err != nil {
		m.Budget.End(err)
	}
	return document
}

// Schema returns the schema with a name, or nil.
func (m *Message) Schema(name string) *schema.Schema { return m.Schemas[name] }

// text returns the payload as a text, without copying it. Nobody changes the payload of a message.
func (m *Message) text() string {
	return unsafe.String(unsafe.SliceData(m.Payload), len(m.Payload))
}

// root returns the value that the payload is in JSON, or undefined.
func (m *Message) root() value.Value {
	if !m.decoded {
		m.document.ParsePayload(&m.Budget, m.text())
		m.decoded = true
	}
	return m.document.Root()
}

// attribute is something that a statement can know of a message besides the fields of its payload.
type attribute struct {
	name, doc string
	get       func(m *Message) value.Value
}

// attributes are those of published messages, in the order of SELECT *. The manual lists them.
var attributes = []attribute{
	{
		"id",
		"A unique id of the message. Each action sees a different id for the same message.",
		func(m *Message) value.Value { return known(m.ID) },
	},
	{
		"clientid",
		"The client id of the publisher.",
		func(m *Message) value.Value { return known(m.ClientID) },
	},
	{
		"username",
		"The user name of the publisher.",
		func(m *Message) value.Value { return known(m.Username) },
	},
	{
		"payload",
		"The payload as text. `payload.a` is a field of it, if it is JSON.",
		func(m *Message) value.Value { return value.OfText(m.text()) },
	},
	{
		"peerhost",
		"The IP address of the publisher. While there are flows, the store keeps it with each message.",
		(*Message).peer,
	},
	{"topic", "The topic.", (*Message).topic},
	{
		"qos",
		"The QoS: 0, 1 or 2.",
		func(m *Message) value.Value { return value.OfInt(int64(m.QoS)) },
	},
	{"flags", "An object with the flags `retain` and `dup`.", (*Message).flags},
	{
		"pub_props",
		"The properties of MQTT 5, such as `pub_props.'Content-Type'` and `pub_props.'User-Property'.site`.",
		(*Message).props,
	},
	{
		"timestamp",
		"When the broker received the message, in milliseconds since 1970.",
		(*Message).received,
	},
	{"publish_received_at", "The same as `timestamp`.", (*Message).received},
	{"node", "The name of the broker.", func(m *Message) value.Value { return known(m.Node) }},
	{"event", "The kind of event, or `message.publish` for a message.", (*Message).event},
}

// clientAttrs is the attribute that messages have only while a statement names it.
const clientAttrs = "client_attrs"

// hidden are attributes that SELECT * does not have.
var hidden = []attribute{
	{clientAttrs, "", (*Message).clientAttrs},
	{"first_received_at", "", (*Message).firstReceivedAt},
	{"retain", "", func(m *Message) value.Value { return value.OfBool(m.Retain) }},
	{"dup", "", func(m *Message) value.Value { return value.OfBool(m.Dup) }},
}

// findAttribute returns the attribute with a name, or nil.
func findAttribute(name string) func(m *Message) value.Value {
	for _, list := range [][]attribute{attributes, hidden} {
		for _, a := range list {
			if a.name == name {
				return a.get
			}
		}
	}
	if _, ok := eventFields[name]; ok {
		return func(m *Message) value.Value { return m.Fields.Get(name) }
	}
	return nil
}

// Attribute returns an attribute by its name. It is undefined if the message does not have it.
func (m *Message) Attribute(name string) value.Value {
	if get := findAttribute(name); get != nil {
		return get(m)
	}
	return value.Value{}
}

// all returns all attributes as an object.
func (m *Message) all(p Profile) value.Value {
	b := value.Builder{Budget: &m.Budget}
	b.Grow(len(attributes) + 1)
	for _, a := range attributes {
		b.Set(a.name, a.get(m))
	}
	if !m.Fields.Get(ReasonOfEMQX).Defined() {
		b.Merge(m.Fields)
		return b.Object()
	}
	for name, field := range m.Fields.Members() {
		if name != ReasonOfEMQX {
			b.Set(name, field)
		}
	}
	b.Set("reason", m.reason(p))
	return b.Object()
}

// known returns a text, or undefined if it is empty.
func known(s string) value.Value {
	if s == "" {
		return value.Value{}
	}
	return value.OfText(s)
}

// topic leaves out $aws/rules/NAME for a statement without FROM, as AWS IoT does.
func (m *Message) topic() value.Value {
	if rest, ok := strings.CutPrefix(m.Topic, IngestTopics); ok && m.ingested {
		m.Budget.Scan(rest)
		_, rest, _ = strings.Cut(rest, "/")
		return known(rest)
	}
	return known(m.Topic)
}

func (m *Message) peer() value.Value {
	if !m.Peer.IsValid() {
		return value.Value{}
	}
	m.Budget.Alloc(1, value.BodyBytes)
	return value.OfText(m.Peer.Unmap().String())
}

func (m *Message) clientAttrs() value.Value {
	if m.Event != "" || m.ClientAttrs == "" {
		return m.Fields.Get(clientAttrs)
	}
	return m.Parse(m.ClientAttrs)
}

func (m *Message) flags() value.Value {
	m.Budget.Alloc(1, value.BodyBytes+2*value.MemberBytes)
	return value.OfObject([]string{"retain", "dup"},
		[]value.Value{value.OfBool(m.Retain), value.OfBool(m.Dup)})
}

func (m *Message) received() value.Value {
	if m.Timestamp.IsZero() {
		return value.Value{}
	}
	return value.OfInt(m.Timestamp.UnixMilli())
}

// FirstReceived returns when the first broker on its way has received the message. That is
// Timestamp, unless the message has waited for a bridge.
func (m *Message) FirstReceived() time.Time {
	arrival := m.Timestamp.UnixMilli()
	earlier := arrival - firstreceived.Of(m.Properties, arrival)
	return m.Timestamp.Add(-time.Duration(earlier) * time.Millisecond)
}

func (m *Message) firstReceivedAt() value.Value {
	if m.Timestamp.IsZero() {
		return value.Value{}
	}
	m.Budget.Spend(len(m.Properties) / 8)
	held := decodedPropertyBytes * int64(len(m.Properties))
	m.Budget.Hold(held)
	defer m.Budget.Free(held)
	return value.OfInt(m.FirstReceived().UnixMilli())
}

func (m *Message) event() value.Value {
	if m.Event == "" {
		return value.OfText("message.publish")
	}
	return value.OfText(m.Event)
}

// decodedPropertyBytes is the memory for each byte of properties while they are decoded. A user
// property has 5 bytes or more, and 48 when it is decoded.
const decodedPropertyBytes = 20

// props returns the properties of MQTT 5 with the names that EMQX gives them. Of user properties
// with the same name the last one counts; User-Property-Pairs has all.
func (m *Message) props() value.Value {
	if m.properties.Defined() {
		return m.properties
	}
	held := decodedPropertyBytes * int64(len(m.Properties))
	m.Budget.Hold(held)
	defer m.Budget.Free(held)
	var p mqtt.Properties
	if err := p.DecodeForwarded(m.Properties); err != nil {
		p.Reset() // the broker has checked them
	}
	m.Budget.Alloc(len(m.Properties), 1)
	m.Budget.Alloc(len(p.User), value.BodyBytes+5*value.ItemBytes)
	var b value.Builder
	if p.Has(mqtt.PropPayloadFormat) {
		b.Set("Payload-Format-Indicator", value.OfInt(int64(p.PayloadFormat)))
	}
	if !m.Expires.IsZero() {
		left := m.Expires.Sub(m.Timestamp) / time.Second
		b.Set("Message-Expiry-Interval", value.OfInt(int64(max(left, 0))))
	}
	for _, field := range []struct {
		id   mqtt.PropertyID
		name string
		text []byte
	}{
		{mqtt.PropContentType, "Content-Type", p.ContentType},
		{mqtt.PropResponseTopic, "Response-Topic", p.ResponseTopic},
		{mqtt.PropCorrelationData, "Correlation-Data", p.CorrelationData},
	} {
		if p.Has(field.id) {
			b.Set(field.name, value.OfText(string(field.text)))
		}
	}
	if len(p.User) > 0 {
		users, names := value.Builder{Budget: &m.Budget}, []string{"key", "value"}
		pairs := make([]value.Value, len(p.User))
		for i, u := range p.User {
			name, v := value.OfText(string(u.Name)), value.OfText(string(u.Value))
			users.Set(name.Text(), v)
			pairs[i] = value.OfObject(names, []value.Value{name, v})
		}
		b.Set("User-Property", users.Object())
		b.Set("User-Property-Pairs", value.OfArray(pairs))
	}
	m.properties = b.Object()
	return m.properties
}
