package broker

import (
	"errors"

	"github.com/uniomq/unio/mqtt"
)

// VerifyConnections calls ListenerOptions.Verify for each connected client, also for those that
// this broker passes on to another one, and disconnects the clients for which it fails. An error
// that wraps mqtt.ServerUnavailable means that Verify cannot find out, and the client stays. It is
// for a change of CAs, revocation lists or pre-shared keys, and includes RecheckLogins.
func (b *Broker) VerifyConnections() {
	b.RecheckLogins()
	for _, c := range b.connections.list() {
		if c.proxy() != nil || c.accepted() && c.ns.hasClients() {
			c.closeUnlessVerified()
		}
	}
}

func (c *conn) closeUnlessVerified() {
	verify := c.ns.current().Verify
	if verify == nil {
		return
	}
	if err := verify(c.Net()); err != nil && !errors.Is(err, mqtt.ServerUnavailable) {
		c.Close(administrative(authError(err)))
	}
}
