package broker

import "github.com/uniomq/unio/store"

// Publisher returns the client that Options.CheckRetainSource asks the Authorizer about for a
// message. It is Partial unless it is still connected, and nil if no client has published the
// message.
func (r Retained) Publisher(m *store.Message) *Client {
	if m.ClientID == "" {
		return nil
	}
	return r.b.source(m)
}
