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
func (p *publisherCache) find(b *Broker, m *store.Message, reader *Client) *Client {
	key := publisherKey{
		session: b.sessionOf(m), username: m.Username, listener: m.Listener,
		origin: m.Origin, reader: reader,
	}
	if key == p.key {
		return p.client
	}
	client := b.source(m)
	if client.Partial && client.TenantName() == reader.TenantName() {
		client.Tenant = reader.Tenant // It has the tenant's rules.
	}
	p.key, p.client = key, client
	return client
}
