package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A client of a cluster may connect to any broker. If another broker has its session, this one
// passes on the bytes in both directions, and the other one does everything else: it knows the
// client by what a [Forwarded] says.

// Forwarded describes a client to the broker that has its session.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type Forwarded struct {
	// Listener is the name of the listener. The other broker has one with the same name, or else
	// its ListenerOptions.Order says which listener is the same one there. 0: there is none
	Listener string
	Order    int
	// Node has accepted the client, and calls it Number: see [Broker.Waits].
	Node, Number uint64

	Remote    Endpoint
	Local     Endpoint
	Transport *Transport // what ListenerOptions.Identify has found out; nil: nothing
	// Moved says that the connection comes from the last owner, and begins with its ticket.
	Moved bool `json:",omitempty"`
	// Services has the names of the node's Services, one on each line. A broker that lacks one
	// refuses the client.
	Services string `json:",omitempty"`
	// Born is the number that the connection has got when its CONNECT was read, or 0. Of two
	// connections with one client id, that with the higher number stays.
	Born uint64 `json:",omitempty"`
}

// Endpoint is a network address as text. It implements net.Addr.
type Endpoint struct{ Net, Address string }

// Network implements net.Addr.
func (e Endpoint) Network() string { return e.Net }

// String implements net.Addr.
func (e Endpoint) String() string { return e.Address }

func endpoint(a net.Addr) Endpoint {
	if a == nil {
		return Endpoint{}
	}
	return Endpoint{a.Network(), a.String()}
}

// addr returns the address in the form that the rest of the broker knows.
func (e Endpoint) addr() net.Addr {
	if e.Net == "tcp" {
		if a, err := net.ResolveTCPAddr("tcp", e.Address); err == nil {
			return a
		}
	}
	return e
}

// homeTime is how long a client waits for its session while no broker has it.
const homeTime = 5 * time.Second

// delegate passes on a client whose session another broker has. frame is CONNECT, and in has what
// the client has sent after it. It returns nil at once if this broker serves the client, and
// relay.ErrForwarded if c has become a proxy.
func (m *member) delegate(
	ctx context.Context, c *conn, p *mqtt.Connect, frame []byte, in *login,
) error {
	m.number(c)
	began, isStored := time.Now(), c.expiry > 0 || !p.CleanStart
	node, err := m.findHome(ctx, c, isStored)
	_, isForwarded := c.Net().(*forwardedConn)
	switch {
	case err != nil:
		return err
	case node == m.Node() && !isForwarded && time.Since(began) > longWait:
		// The client may have given up during the wait, and must not displace its next connection.
		return c.checkPresence(ctx, in)
	case node == m.Node():
		return nil
	case isForwarded:
		return ownership.ErrMoved // The session has moved while the client was on its way.
	}
	if isStored {
		// A v5 client may be refused with the address of that broker, instead of being passed on.
		if err := m.redirect(c, node); err != nil {
			return err
		}
	}
	return m.relayTo(ctx, c, node, frame, in)
}

// relayTo sends CONNECT to another broker, whose limits apply from then on, and makes c a proxy.
// It returns relay.ErrForwarded, or why it could not.
func (m *member) relayTo(ctx context.Context, c *conn, node uint64, frame []byte, in *login) error {
	proxy := m.proxies.New(c, c.version)
	owner, err := m.dial(ctx, c, node, proxy.Number(), false)
	if err != nil {
		return err
	}
	m.proxies.Add(proxy)
	err = c.checkPresence(ctx, in)
	proxy.Connect(owner, node, in.Unread())
	if err == nil {
		_, err = owner.Write(slices.Concat(frame, in.Unread()))
	}
	if err == nil {
		err = c.Net().SetDeadline(time.Time{})
	}
	if err != nil {
		proxy.Close()
		return err
	}
	c.startProxy(proxy)
	if c.b.rechecks.Load() != in.rechecks { // VerifyConnections may have missed the client.
		c.closeUnlessVerified()
	}
	return relay.ErrForwarded
}

// longWait is the time after which the broker looks whether a client is still there. One that has
// gone must not take the session from its next connection.
const longWait = 100 * time.Millisecond

// findHome returns the broker that serves the client.
func (m *member) findHome(ctx context.Context, c *conn, stored bool) (node uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, homeTime)
	defer cancel()
	m.Awake(ctx)
	if !stored {
		// This broker serves a clean session, unless it is stalled and another one owns the shard.
		return m.cleanHome(ctx, c), nil
	}
	// A broker that may not serve stored sessions now waits a little: a quorum often returns soon.
	err = m.admission.awaitResumption(ctx)
	if err == nil {
		shard := store.ShardOf(c.sessionKey())
		// A client that was accepted during a handover would be too late to follow its session.
		m.shards.Term(shard).AwaitMove(ctx)
		node, err = m.Home(ctx, shard)
	}
	if err != nil && m.stalled() != nil {
		err = errStoreFull
	} else if err != nil {
		err = fmt.Errorf("no node owns the session now: %w: %w", err, mqtt.ServerUnavailable)
	}
	return node, err
}

// dial connects to the broker that has the session.
func (m *member) dial(
	ctx context.Context, c *conn, node, number uint64, moved bool,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, homeTime)
	defer cancel()
	there, err := m.Forward(ctx, node, &Forwarded{
		Listener:  c.ns.Name,
		Order:     c.ns.Order,
		Node:      m.Node(),
		Number:    number,
		Remote:    endpoint(c.client.RemoteAddr),
		Local:     endpoint(c.client.LocalAddr),
		Transport: c.client.Transport,
		Moved:     moved,
		Born:      c.extra.born,
		Services:  strings.Join(m.options.Load().serviceNames(), "\n"),
	})
	if err != nil {
		return nil, fmt.Errorf("the node that owns the session: %w: "+
			"%w", err, mqtt.ServerUnavailable)
	}
	return there, nil
}

// Waits reports whether a client that this broker has passed on has not left yet.
func (b *Broker) Waits(number uint64) bool {
	return b.cluster.proxies.Has(number)
}

// Proxied returns how many clients this broker passes on.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) Proxied() int {
	return b.cluster.proxies.Len()
}

// HasMoved reports whether this broker passes on a client whose session has moved while it was
// connected. During the move the client stays connected, although no [Session] has it.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) HasMoved(clientID, mountPoint string) bool {
	return b.cluster.proxies.HasMoved(store.Key(clientID, mountPoint))
}

// checkCurrent returns an error if a later connection has the client id, or if another broker has
// passed on the client, and the client has left that one. Its CONNECT has come late, and must not
// take the session from the client's next connection. One that has left a message is still served.
func (c *conn) checkCurrent(ctx context.Context, in *login) error {
	if c.claim() != 0 && !c.holdsClaim() {
		return sessiontable.ErrSuperseded
	}
	f, ok := c.Net().(*forwardedConn)
	if !ok || c.b.cluster.numberSuffices(f) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, homeTime)
	defer cancel()
	if c.b.cluster.Waits(ctx, f.node, f.number) {
		return nil
	}
	// The other broker may only be silent, so the search must not wait for the end of the input.
	if c.Net().SetDeadline(time.Now().Add(longWait)) != nil || !in.hasLeftMessage() {
		return errLeft
	}
	return c.Net().SetDeadline(in.deadline)
}

// checkServices returns an error if the client has come to a broker with a Service that this one
// lacks. Its requests would be acknowledged and ignored, and the service's access rules would not
// apply.
func (c *conn) checkServices() error {
	if f, ok := c.Net().(*forwardedConn); ok && f.lacks != "" {
		return fmt.Errorf("its session is on this node, which lacks the service %.40q: %w",
			f.lacks, mqtt.ServerUnavailable)
	}
	return nil
}

var errLeft = errors.New("the client has left before its session was found")

// forwardedConn is the connection of a client that another broker has accepted.
type forwardedConn struct {
	net.Conn
	remote, local net.Addr
	node, number  uint64 // see Forwarded
	born          uint64 // See Forwarded.Born.
	moved         bool
	transport     *Transport
	lacks         string // one of Forwarded.Services that this broker does not have
}

func (c *forwardedConn) RemoteAddr() net.Addr { return c.remote }
func (c *forwardedConn) LocalAddr() net.Addr  { return c.local }

// AcceptForwarded begins to serve a client that another broker has accepted.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) AcceptForwarded(f *Forwarded, nc net.Conn) {
	c := &forwardedConn{
		Conn: nc, remote: f.Remote.addr(), local: f.Local.addr(), transport: f.Transport,
		node: f.Node, number: f.Number, born: f.Born, moved: f.Moved,
	}
	for name := range strings.SplitSeq(f.Services, "\n") {
		if name != "" && !slices.Contains(b.options.Load().serviceNames(), name) {
			c.lacks = name
		}
	}
	if at := b.connections.sameListener(f); at == nil || b.accept(c, at) == nil {
		_ = c.Close()
	}
}
