package broker

import "strings"

// grantedMark follows the listener's name in the retained messages and wills of a client with
// Client.Granted. Its rights end with its connection, but these messages are checked again later.
const grantedMark = " +acl"

// StoredListener returns store.Message.Listener for a retained message or a will of the client.
func (c *Client) StoredListener() string {
	if c.Granted {
		return c.Listener + grantedMark
	}
	return c.Listener
}

// listenerOf is the reverse of StoredListener.
func listenerOf(stored string) (name string, granted bool) {
	return strings.CutSuffix(stored, grantedMark)
}
