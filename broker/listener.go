package broker

import (
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/mqtt"
)

// listener is shared by all connections of one ServeListener.
type listener struct {
	namespace atomic.Pointer[namespace] // of new connections
	usage
	local atomic.Pointer[net.TCPAddr] // This is the last local address, which connections share.
}

func (l *listener) set(o ListenerOptions) { l.namespace.Store(newNamespace(o, &l.usage, l)) }

// localAddr returns an address that is equal to the local address of a new connection. If possible,
// it returns the value of an earlier connection, which saves memory, because most clients connect
// to the same address.
func (l *listener) localAddr(of net.Addr) net.Addr {
	a, ok := of.(*net.TCPAddr)
	if !ok {
		return of
	}
	last := l.local.Load()
	if last != nil && last.Port == a.Port && last.Zone == a.Zone && last.IP.Equal(a.IP) {
		return last
	}
	l.local.Store(a)
	return a
}

// isResourceError reports whether accept failed because the system is short of something, or
// because the client has gone. A later accept can succeed.
func isResourceError(err error) bool {
	return errno.Is(err,
		syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED)
}

// accept starts a new connection. If a limit is reached, it closes nc and returns nil. The first
// step of the connection is conn.Begin.
func (b *Broker) accept(nc net.Conn, ln *listener) *conn {
	ns := ln.namespace.Load()
	if !b.admit(nc, &ns.ListenerOptions) {
		_ = nc.Close()
		return nil
	}
	c := newConn(b, nc, ns)
	c.client.LocalAddr = ln.localAddr(c.client.LocalAddr)
	if !b.connections.add(c, func() { c.Init(&b.engine, nc, c) }) {
		b.counters.unaccepted.Add(-1)
		_ = nc.Close()
		return nil
	}
	b.counters.accepted.Add(1)
	if !ns.Proxied {
		c.reportOpened()
	}
	now := time.Now()
	began := now
	if nc, ok := nc.(beginner); ok {
		began = nc.Began()
	}
	c.markSeen(began)
	c.keepAlive = b.options.Load().ConnectTimeout
	// this limits the time until the first bytes arrive; then Begin sets a deadline
	b.wheel.Add(&c.timeout, c, c.keepAlive-now.Sub(began))
	c.Start()
	return c
}

// reportOpened reports the connection to Events.Opened.
func (c *conn) reportOpened() {
	if event := c.b.options.Load().Events.Opened; event != nil {
		event(c.client.RemoteAddr, c.client.LocalAddr)
	}
}

// newcomer holds the addresses of a connection that was just accepted. It becomes the Client of the
// connection.
type newcomer Client

// Addrs implements netio.Addressed.
func (n *newcomer) Addrs() (local, remote net.Addr) { return n.LocalAddr, n.RemoteAddr }

// SocketListener returns a listener for ServeListener that accepts the clients of l on Linux
// without adding them to Go's poller. This saves time, because the broker removes each socket from
// the poller after CONNECT. noDelay is called for each new connection: true turns Nagle's algorithm
// off. TCP keep-alive is set as on the socket of l. On other systems SocketListener returns l, and
// Go decides about both.
//
// The event loops also read a [LayeredConn] whose socket is from this listener.
func SocketListener(l *net.TCPListener, noDelay func() bool) (net.Listener, error) {
	return netio.Listen(l, noDelay, func(local, remote net.Addr) netio.Addressed {
		return (*newcomer)(&Client{LocalAddr: local, RemoteAddr: remote})
	})
}

// reason returns the reason code that err wraps, or else the code otherwise.
func reason(err error, otherwise mqtt.ReasonCode) mqtt.ReasonCode {
	if code, ok := errors.AsType[mqtt.ReasonCode](err); ok {
		return code
	}
	return otherwise
}
