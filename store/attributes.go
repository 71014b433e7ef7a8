package store

import "strings"

// attributesMark follows the name in Message.Listener if the message has attributes. So they need
// no room in other messages, and no new format. See ADR 82.
const attributesMark = "\x00attributes:"

// SetAttributes adds the attributes of the publisher's login, in a form that the program chooses.
// A retained message does not keep them in a Store.
func (m *Message) SetAttributes(text string) {
	if m.Listener = m.ListenerName(); text != "" {
		m.Listener += attributesMark + text
	}
}

// Attributes returns what SetAttributes has got.
func (m *Message) Attributes() string {
	_, text, _ := strings.Cut(m.Listener, attributesMark)
	return text
}

// ListenerName returns Listener without the attributes.
func (m *Message) ListenerName() string {
	name, _, _ := strings.Cut(m.Listener, attributesMark)
	return name
}
