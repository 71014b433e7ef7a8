package broker

import (
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/internal/lib/publisher"
	"github.com/uniomq/unio/store"
)

// StoredListener returns store.Message.Listener for a retained message or a will of the client.
func (c *Client) StoredListener() string { return c.asPublisher().Encode() }

// asPublisher returns what is needed to check a message of the client when it has left.
func (c *Client) asPublisher() publisher.Publisher {
	return publisher.Publisher{
		Listener: c.Listener, IsOfTenant: c.Tenant != nil, IsGranted: c.Granted,
	}
}

// storedListener is Client.StoredListener, which also records a login if subscribers are told.
func (o *Options) storedListener(c *Client) string {
	p := c.asPublisher()
	p.IsLoggedIn = o.Sender.recordsLogin(c)
	return p.Encode()
}

// publishedListener returns store.Message.Listener for a PUBLISH of the client.
func (c *conn) publishedListener(o *Options, isRetained bool) string {
	p := publisher.Publisher{Listener: c.client.Listener}
	switch {
	case isRetained:
		p = c.client.asPublisher()
	case c.client.Tenant != nil && c.b.mode.inCluster():
		// The Quota accepts the message on this broker, while another one may queue it.
		limits := c.sub.limits.Load()
		p = c.client.asPublisher()
		p.IsUncharged = limits == nil || limits.quota == nil
	}
	p.IsLoggedIn = o.Sender.recordsLogin(c.client)
	return p.Encode()
}

// publisherOf returns what a message records about its publisher.
func publisherOf(m *store.Message) publisher.Publisher { return publisher.Decode(m.Listener) }

// partialClient returns the Client that has published a message, as far as the message records it.
func partialClient(m *store.Message) *Client {
	p := publisherOf(m)
	c := &Client{
		ID: m.ClientID, Username: m.Username, HasUsername: m.Username != "", Partial: true,
		Listener: p.Listener, Granted: p.IsGranted,
	}
	if tenant := mount.PublishingTenant(m); tenant != "" {
		c.Tenant = &Tenant{Name: tenant}
	}
	return c
}

// sessionOf returns the key of the session that has published a message. It finds the mount point
// by the name of the listener and the topic.
func (e *environment) sessionOf(m *store.Message) string {
	if tenant := mount.PublishingTenant(m); tenant != "" {
		return store.Key(m.ClientID, TenantPrefix(tenant))
	}
	return store.Key(m.ClientID, e.mounts.PointOf(publisherOf(m).Listener, m.Topic))
}
