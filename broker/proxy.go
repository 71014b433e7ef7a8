package broker

import (
	"context"
	"errors"
	"net"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/session"
)

// This file makes a conn the relay.Client of a relay.Proxy.

var _ relay.Client = (*conn)(nil)

// proxy returns nil if this broker serves the client.
func (c *conn) proxy() *relay.Proxy {
	if c.marks.Load()&markProxy == 0 {
		return nil
	}
	return c.extra.proxy
}

// startProxy makes p handle all further bytes of the client.
func (c *conn) startProxy(p *relay.Proxy) {
	c.withExtra().proxy = p
	c.Lock()
	c.marks.Or(markProxy)
	c.Unlock()
	p.Start()
}

// relayInput passes the input of a client to the broker that serves it. What that connection does
// not take at once is written outside the event loop.
func relayInput(p *relay.Proxy, data []byte, r netio.Round) (work func() error, err error) {
	rest := p.Offer(data)
	if rest == nil {
		return nil, nil
	}
	return outsideLoop(r, func() error { return p.Write(rest) })
}

// endProxy closes the proxy of a connection that has ended. It does not report a connection that
// has moved from here, because that was reported at the move.
func (c *conn) endProxy(p *relay.Proxy) {
	cause := c.closeCause()
	if endOf(cause) == EndAdministrative {
		p.SendAway()
	}
	p.Close()
	if !errors.Is(cause, relay.ErrOwnerLost) {
		cause = relay.ErrForwarded
	}
	c.finish(cause, !c.handedOver())
}

// IsClosing implements relay.Client.
func (c *conn) IsClosing() bool { return c.phase >= session.Closing }

// SessionKey implements relay.Client.
func (c *conn) SessionKey() string { return c.sessionKey() }

// FindOwner implements relay.Client.
func (c *conn) FindOwner(ctx context.Context) (node uint64, err error) {
	return c.b.cluster.findHome(ctx, c, true)
}

// DialOwner implements relay.Client.
func (c *conn) DialOwner(ctx context.Context, node, number uint64) (net.Conn, error) {
	return c.b.cluster.dial(ctx, c, node, number, true)
}
