package broker

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// SenderOptions make the broker tell MQTT 5.0 subscribers who has published a message: in the user
// property sender-clientid and, if the Authenticator had verified the user name, in
// sender-username. The broker removes the properties with these names that a publisher has sent.
//
// Whether a name was verified is stored with the message. So a message that the broker has accepted
// without these options has no sender-username.
type SenderOptions struct{}

// The names of the user properties.
const (
	senderClientID = "sender-clientid"
	senderUsername = "sender-username"
)

// recordsLogin reports whether the messages of a client say that its user name was verified. o may
// be nil.
func (o *SenderOptions) recordsLogin(c *Client) bool {
	return o != nil && c.LoggedIn && c.Listener != LinkListener
}

// nameSender replaces what bt.out says about its publisher. If m is nil, the message is bt.message.
func (bt *batch) nameSender(m *store.Message) {
	if m == nil {
		from := &bt.message
		m = &store.Message{
			ClientID: from.clientID, Username: from.username, Listener: from.listener,
		}
	}
	properties := &bt.out.Properties
	properties.User = slices.DeleteFunc(properties.User, func(p mqtt.UserProperty) bool {
		return claimsSender(p.Name)
	})
	if m.ClientID != "" {
		properties.AddUser(senderClientID, m.ClientID)
	}
	if m.Username != "" && publisherOf(m).IsLoggedIn {
		properties.AddUser(senderUsername, m.Username)
	}
}

// claimsSender reports whether a user property has one of the broker's names. The case is ignored,
// because some subscribers turn properties into HTTP headers.
func claimsSender(name []byte) bool {
	return strings.EqualFold(string(name), senderClientID) ||
		strings.EqualFold(string(name), senderUsername)
}
