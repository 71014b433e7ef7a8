package lang

import (
	"cmp"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/topic"
)

// EventTopics is how the topics of events begin. An event is a message whose payload has the
// attributes, as JSON.
const EventTopics = "$events/"

// ProblemTopics is how the topics of the events about problems begin.
const ProblemTopics = EventTopics + "problem/"

// earlierTopics are the names that events have in EMQX before 5.10.
var earlierTopics = map[string]string{
	"$events/client_connected":            "$events/client/connected",
	"$events/client_disconnected":         "$events/client/disconnected",
	"$events/client_connack":              "$events/client/connack",
	"$events/client_check_authz_complete": "$events/auth/check_authz_complete",
	"$events/session_subscribed":          "$events/session/subscribed",
	"$events/session_unsubscribed":        "$events/session/unsubscribed",
	"$events/message_delivered":           "$events/message/delivered",
	"$events/message_acked":               "$events/message/acked",
	"$events/message_dropped":             "$events/message/dropped",
	"$events/delivery_dropped":            "$events/message/delivery_dropped",
	"$events/schema_validation_failed":    "$events/schema_validation/failed",
}

// The topics of events, without EventTopics.
var (
	sessionEvents = []string{"session/subscribed", "session/unsubscribed"}
	messageEvents = []string{"message/delivered", "message/acked"}
	dropEvents    = []string{"message/dropped", "message/delivery_dropped"}
	// those about a connection
	clientEvents = slices.Concat(sessionEvents, messageEvents, []string{
		"client/connected", "client/connack", "client/disconnected", "auth/check_authz_complete",
		"schema_validation/failed",
	})
	problemEvents = []string{"problem/raised", "problem/resolved"}
	allEvents     = slices.Concat(clientEvents, dropEvents, problemEvents)
)

// problemFields are the attributes of the events about problems. Payloads often have fields with
// such names, so they are attributes only in a statement that selects these events.
var problemFields = []string{
	"problem", "kind", "severity", "name", "client", "tenant", "user", "address", "cause", "text",
	"summary", "detail", "count", "unit", "since", "last",
	"important",
}

// isProblemField reports whether a name is an attribute of problems that the statement selects.
func (c *compiler) isProblemField(name string) bool {
	takesProblems := func(filter string) bool { return takesOne(filter, problemEvents) }
	return slices.Contains(problemFields, name) && slices.ContainsFunc(c.topics, takesProblems)
}

// eventFields are the attributes of EMQX that messages do not have, with the events that do.
var eventFields = map[string][]string{
	"action": {"auth/check_authz_complete"}, "result": {"auth/check_authz_complete"},
	"clean_start": {"client/connected"}, "is_bridge": {"client/connected"},
	"keepalive": {"client/connected"}, "proto_name": {"client/connected"},
	"proto_ver": {"client/connected"}, "reason_code": {"client/connack"},
	"disconnected_at": {"client/disconnected"}, "validation": {"schema_validation/failed"},
	"client_attrs": clientEvents, "connected_at": clientEvents, "peername": clientEvents,
	"sockname":      clientEvents,
	"from_clientid": slices.Concat(dropEvents, messageEvents),
	"from_username": messageEvents,
	"reason": {
		"client/disconnected", "message/dropped", "message/delivery_dropped",
		"schema_validation/failed",
	},
	"authz_source": nil, "conn_props": nil, "disconn_props": nil, "expiry_interval": nil,
	"headers": nil, "message_received_at": nil, "metadata": nil, "mountpoint": nil,
	"puback_props": nil, "server": nil, "sub_props": nil, "unsub_props": nil,
}

// takesOne reports whether a filter matches one of some events.
func takesOne(filter string, events []string) bool {
	return slices.ContainsFunc(events,
		func(name string) bool { return topic.Match(filter, EventTopics+name) })
}

// from compiles FROM. An unknown event is a mistake, unless the statement gets other messages.
func (c *compiler) from(all []syntax.Topic) {
	const unknown = "there is no event %s: expected one such as $events/client/connected"
	for _, t := range all {
		filter := presentTopic(t.Filter)
		c.topics = append(c.topics, filter)
		if strings.HasPrefix(filter, EventTopics) && !takesOne(filter, allEvents) {
			c.warn(t.Pos(), unknown, filter)
		}
	}
	if len(all) > 0 && len(c.warnings) == len(all) {
		c.fail(all[0].Pos(), unknown, all[0].Filter)
	}
}

// checkField warns of an attribute that nothing in FROM has.
func (c *compiler) checkField(name *syntax.Name) {
	events, ok := eventFields[name.Name]
	ofMessages := func(f string) bool { return !strings.HasPrefix(f, EventTopics) }
	if name.Name == clientAttrs && (c.topics == nil || slices.ContainsFunc(c.topics, ofMessages)) {
		c.attributes = true
		return
	}
	if !ok || c.topics == nil {
		return
	}
	if !slices.ContainsFunc(c.topics, func(f string) bool { return takesOne(f, events) }) {
		c.warn(name.Pos(), "%s is always missing: nothing in FROM has this attribute", name.Name)
	}
}

// presentTopic returns the topic that an event has now. Any other topic stays as it is.
func presentTopic(name string) string { return cmp.Or(earlierTopics[name], name) }

// ReadEvent replaces the fields of a message by those of the event that it is, if it is one.
func (m *Message) ReadEvent() {
	if !strings.HasPrefix(m.Topic, EventTopics) {
		return
	}
	v, err := value.Parse(string(m.Payload))
	if err != nil {
		return
	}
	m.Fields, m.Event = v, v.Get("event").Text()
	m.Node = cmp.Or(v.Get("node").Text(), m.Node)
	m.Topic, m.QoS = v.Get("topic").Text(), byte(v.Get("qos").Int())
	m.ClientID, m.Username = v.Get("clientid").Text(), v.Get("username").Text()
	m.Peer, _ = netip.ParseAddr(v.Get("peerhost").Text()) // some clients have no address
	m.Payload = []byte(v.Get("payload").Text())
	if digits := v.Get("payload_hex"); digits.Defined() {
		m.Payload, _ = hex.DecodeString(digits.Text()) // the broker has written them
	}
}

// ReasonOfEMQX is the field of an event with EMQX's word for its reason. The profile emqx has it as
// the attribute reason, and SELECT * does not show it under its own name.
const ReasonOfEMQX = "emqx_reason"

// NoSubscribers is the reason of the event about a message that no client has subscribed to. Only
// the profile emqx takes that for a drop.
const NoSubscribers = "no_subscribers"

func (m *Message) isOnlyForEMQX() bool {
	return m.Event == "message.dropped" && m.Fields.Get("reason").Text() == NoSubscribers
}

// reason returns the attribute reason in the words of a profile.
func (m *Message) reason(p Profile) value.Value {
	if word := m.Fields.Get(ReasonOfEMQX); p == EMQX && word.Defined() {
		return word
	}
	return m.Fields.Get("reason")
}
