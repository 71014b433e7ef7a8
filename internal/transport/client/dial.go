package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/lib/tunnel"
	"github.com/uniomq/unio/internal/transport/psk"
)

// Dialer opens connections to a server: over TCP or a Unix socket, with or without TLS, and with or
// without WebSocket.
type Dialer struct {
	Network string // "tcp" or "unix"; "" is "tcp"
	Address string // HOST:PORT, or the path of the socket

	// TLS is the configuration for TLS with certificates. If its ServerName is "", the certificate
	// must be for the host in Address. nil: no TLS, unless PSK is set.
	TLS *tls.Config
	// PSK is the configuration for TLS with a pre-shared key. If it is set, TLS is not used.
	PSK *psk.ClientConfig
	// WebSocket is the path to ask a WebSocket server for, such as /mqtt. It may have a query. "":
	// no WebSocket.
	WebSocket string

	Timeout time.Duration // for the connection and all handshakes together; 0: DefaultTimeout

	// The other fields are for TCP.

	// On opens the socket.
	On network.Network
	// Proxy is asked for the connection to Address, unless it is nil. The fields below then apply
	// to the connection to the proxy.
	Proxy *tunnel.Proxy
	// Allow is asked about each address before it is dialed. It may be nil.
	Allow func(netip.Addr) error
	// Bind is the local host name or address to connect from. If it is "", the system chooses the
	// address.
	Bind string
	// Multipath uses Multipath TCP if both systems support it, and otherwise plain TCP.
	Multipath bool
	// KeepAlive says when TCP probes a silent connection. The zero value stands for Go's defaults:
	// 9 probes, one every 15 seconds.
	KeepAlive net.KeepAliveConfig
	// UserTimeout is how long sent data may wait for TCP's acknowledgement before the connection
	// ends, in whole milliseconds. Only Linux has this setting; on other systems Dial returns an
	// error. Linux does not have it for Multipath TCP, so the connection then uses plain TCP.
	// 0: the system's default.
	UserTimeout time.Duration
}

// TLSError is the error of a failed TLS handshake.
type TLSError struct{ Err error }

// Error returns the cause.
func (e *TLSError) Error() string { return "TLS handshake: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *TLSError) Unwrap() error { return e.Err }

// Dial connects to the server, and performs the handshakes of TLS and WebSocket if they are asked
// for. Its errors are those of package net, *TLSError and *WebSocketError. A connection without
// TLS, WebSocket and a proxy is the *net.TCPConn or *net.UnixConn itself.
func (d *Dialer) Dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(max(d.Timeout, 0), DefaultTimeout))
	defer cancel()
	conn, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	layered, err := d.handshakes(ctx, conn)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return layered, nil
}

// connect opens the socket.
func (d *Dialer) connect(ctx context.Context) (net.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: d.KeepAlive}
	if d.Bind != "" {
		local, err := net.DefaultResolver.LookupIPAddr(ctx, d.Bind)
		if err != nil {
			return nil, fmt.Errorf("local address: %w", err)
		}
		dialer.LocalAddr = &net.TCPAddr{IP: local[0].IP, Zone: local[0].Zone}
	}
	if d.Bind != "" || d.UserTimeout > 0 || d.Allow != nil {
		dialer.Control = d.control
	}
	if d.Multipath {
		dialer.SetMultipathTCP(true)
	}
	if d.Proxy == nil {
		return d.On.Dial(ctx, &dialer, cmp.Or(d.Network, "tcp"), d.Address)
	}
	direct := func(ctx context.Context, network, address string) (net.Conn, error) {
		return d.On.Dial(ctx, &dialer, network, address)
	}
	return d.Proxy.Dial(ctx, direct, "tcp", d.Address)
}

func (d *Dialer) control(network, address string, c syscall.RawConn) error {
	if d.Allow != nil {
		to, _ := netip.ParseAddrPort(address) // Allow then gets an invalid one
		if err := d.Allow(to.Addr()); err != nil {
			return err
		}
	}
	return d.setOptions(network, address, c)
}

// handshakes puts the layers of TLS and WebSocket above a connection.
func (d *Dialer) handshakes(ctx context.Context, conn net.Conn) (net.Conn, error) {
	var secure interface {
		net.Conn
		HandshakeContext(ctx context.Context) error
	}
	switch {
	case d.PSK != nil:
		secure = psk.Client(conn, d.PSK)
	case d.TLS != nil:
		secure = tls.Client(conn, d.tlsConfig())
	}
	if secure != nil {
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, &TLSError{err}
		}
		conn = secure
	}
	if d.WebSocket == "" {
		return conn, nil
	}
	return upgrade(ctx, conn, d.httpHost(), d.WebSocket)
}

// tlsConfig returns the configuration with the name that the server must prove.
func (d *Dialer) tlsConfig() *tls.Config {
	if d.TLS.ServerName != "" {
		return d.TLS
	}
	host, _, err := net.SplitHostPort(d.Address)
	if err != nil {
		return d.TLS // the path of a Unix socket has no name, and the handshake says so
	}
	config := d.TLS.Clone()
	config.ServerName = host
	return config
}

// httpHost returns the server's name for an HTTP request. As in browsers, it has no default port.
func (d *Dialer) httpHost() string {
	if d.Network == "unix" {
		return "localhost"
	}
	defaultPort := "80"
	if d.TLS != nil || d.PSK != nil {
		defaultPort = "443"
	}
	host, port, err := net.SplitHostPort(d.Address)
	if err != nil || port != defaultPort {
		return d.Address
	}
	return strings.TrimSuffix(net.JoinHostPort(host, ""), ":")
}
