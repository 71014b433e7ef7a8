package broker

import "github.com/uniomq/unio/store"

// Publisher returns the client that Options.CheckRetainSource asks the Authorizer about for a
// message. It is Partial unless it is still connected, and nil if no client has published the
// message.
func (r Retained) Publisher(m *store.Message) *Client {
	if m.ClientID == "" {
		return nil
	}
	return r.b.sessions.source(m)
}

// publisherCache has the publisher of the last retained message that a batch has checked.
// Neighbouring topics mostly have the same one, and it must be allocated if it is not connected.
type publisherCache struct {
	key    publisherKey
	client *Client
}

// publisherKey has everything that the result of publisherCache.find depends on.
type publisherKey struct {
	session, username, listener string
	origin                      store.Origin
	reader                      *Client
}

// find returns the publisher of a message that reader would get.
func (p *publisherCache) find(st *sessionTable, m *store.Message, reader *Client) *Client {
	key := publisherKey{
		session: st.sessionOf(m), username: m.Username, listener: m.Listener,
		origin: m.Origin, reader: reader,
	}
	if key == p.key {
		return p.client
	}
	client := st.source(m)
	if client.Partial && client.TenantName() == reader.TenantName() {
		client.Tenant = reader.Tenant // It has the tenant's rules.
	}
	p.key, p.client = key, client
	return client
}

// mayStillPublish reports whether the client that published a retained message may still publish it
// now. It returns true for messages that no client has published, and if CheckRetainSource is off.
// reader is the client that would get it.
func (st *sessionTable) mayStillPublish(bt *batch, m *store.Message, reader *Client) bool {
	if bt.o.Authorizer == nil || !bt.o.CheckRetainSource || m.ClientID == "" {
		return true
	}
	source := bt.publisher.find(st, m, reader)
	bt.scratch = append(bt.scratch[:0], m.Topic...)
	return bt.judged(ActionPublish, bt.o.may(&Access{
		Client: source, Action: ActionPublish, Topic: bt.scratch,
		QoS: m.QoS, Retain: true, Size: len(m.Payload), Source: true,
	}))
}

// source returns the client that has published a message. If that client is not connected, it
// returns a Client with the data that the message has about it.
func (st *sessionTable) source(m *store.Message) *Client {
	c := st.connOf(st.sessionOf(m))
	listener := publisherOf(m).Listener
	if c != nil && c.client.Username == m.Username && c.client.Listener == listener {
		return c.client
	}
	partial := partialClient(m)
	// A Link without a user name may do everything, so its messages stay allowed.
	byBridge := m.Origin == store.OriginBridge ||
		m.Origin == store.OriginReplay && listener == LinkListener
	partial.Trusted = byBridge && m.Username == ""
	return partial
}
