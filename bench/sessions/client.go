package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

// client is a connection in memory. What its client sends first is there from the beginning, and
// the client reads everything immediately.
type client struct {
	in, ping []byte
	wake     chan bool // true: the client sends ping; false: the connection is closed
	once     sync.Once
}

func newClient(in []byte) *client {
	return &client{in: in, ping: new(mqtt.Pingreq).Append(nil, mqtt.V311), wake: make(chan bool, 2)}
}

func (c *client) Read(p []byte) (int, error) {
	if len(c.in) == 0 {
		if c.in = nil; !<-c.wake {
			c.wake <- false
			return 0, io.EOF
		}
		c.in = c.ping
	}
	n := copy(p, c.in)
	c.in = c.in[n:]
	return n, nil
}

func (*client) Write(p []byte) (int, error) { return len(p), nil }

// counted counts the packets that the broker writes.
type counted struct {
	net.Conn
	sent *counter
}

func (c counted) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		frame, more, err := mqtt.Split(rest, mqtt.MaxPacketSize)
		if err != nil || frame == nil {
			return 0, fmt.Errorf("not a packet: %x, %w", rest, err)
		}
		c.sent.n.Add(1)
		rest = more
	}
	return c.Conn.Write(p)
}

func (c *client) Close() error {
	c.once.Do(func() { c.wake <- false })
	return nil
}

func (c *client) LocalAddr() net.Addr              { return address{} }
func (c *client) RemoteAddr() net.Addr             { return address{} }
func (c *client) SetDeadline(time.Time) error      { return nil }
func (c *client) SetWriteDeadline(time.Time) error { return nil }

// SetReadDeadline knows only the deadline in the past with which the broker ends a Read.
func (c *client) SetReadDeadline(t time.Time) error {
	if !t.IsZero() && time.Until(t) < 0 {
		return c.Close()
	}
	return nil
}

// newTLS returns a configuration for both sides.
func newTLS() (*tls.Config, error) {
	pair, err := pki.Issue(&x509.Certificate{
		DNSNames: []string{"memory"}, NotAfter: time.Now().Add(24 * time.Hour),
	}, nil, nil)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(pair.Cert)
	cert := tls.Certificate{Certificate: [][]byte{pair.Cert.Raw}, PrivateKey: pair.Key}
	return &tls.Config{
		Certificates: []tls.Certificate{cert}, RootCAs: roots, ServerName: "memory",
		CurvePreferences: []tls.CurveID{tls.X25519}, SessionTicketsDisabled: true,
	}, nil
}

// secure runs a handshake, encrypts what c sends, and returns the broker's side. The client's side
// is garbage afterwards, so its memory does not count.
func (c *client) secure(config *tls.Config) (net.Conn, error) {
	var near, far struct{ net.Conn }
	near.Conn, far.Conn = net.Pipe()
	server, device := tls.Server(&near, config), tls.Client(&far, config)
	done := make(chan error, 1)
	go func() { done <- server.Handshake() }()
	err := errors.Join(device.Handshake(), <-done)
	for _, p := range []*[]byte{&c.in, &c.ping} {
		r := new(recorder)
		far.Conn = r
		_, failed := device.Write(*p)
		*p, err = r.written, errors.Join(err, failed)
	}
	near.Conn = c
	return server, err
}

type recorder struct {
	net.Conn
	written []byte
}

func (r *recorder) Write(p []byte) (int, error) {
	r.written = append(r.written, p...)
	return len(p), nil
}

type address struct{}

func (address) Network() string { return "memory" }
func (address) String() string  { return "memory" }

// listener returns these connections to the broker.
type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return address{} }
