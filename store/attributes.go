package store

import "github.com/uniomq/unio/internal/lib/publisher"

// SetAttributes adds the attributes of the publisher's login, in a form that the program chooses.
// A retained message does not keep them in a Store.
func (m *Message) SetAttributes(text string) {
	m.Listener = publisher.JoinAttributes(m.ListenerName(), text)
}

// Attributes returns what SetAttributes has got.
func (m *Message) Attributes() string {
	_, text := publisher.CutAttributes(m.Listener)
	return text
}

// ListenerName returns Listener without the attributes.
func (m *Message) ListenerName() string {
	name, _ := publisher.CutAttributes(m.Listener)
	return name
}
