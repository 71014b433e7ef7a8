package ldap

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/uniomq/unio/internal/lib/bounded"
)

// maxConnections is the maximum number of connections. Further callers wait.
const maxConnections = 8

// maxIdle is how long an unused connection is kept.
const maxIdle = time.Minute

// pool holds the connections to the LDAP servers. A new connection goes to the first server that
// answers.
type pool struct {
	urls     []*url.URL
	startTLS bool
	tls      *tls.Config
	slots    chan struct{}

	mu     sync.Mutex // guards the fields below
	closed bool
	idle   []idle // the most recently used one is last
}

type idle struct {
	conn  *ldap.Conn
	since time.Time
}

// use calls fn with a connection. If an idle connection turns out to be broken, use calls fn again
// with a new one.
func (p *pool) use(ctx context.Context, fn func(*ldap.Conn) error) error {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-p.slots }()
	if c := p.take(); c != nil {
		if err := p.try(ctx, c, fn); !broken(err) || ctx.Err() != nil {
			return err
		}
	}
	c, err := p.dial(ctx)
	if err != nil {
		return err
	}
	return p.try(ctx, c, fn)
}

// try calls fn. If ctx ends meanwhile, try closes the connection. Afterwards it puts the connection
// back into the pool, unless it is broken.
func (p *pool) try(ctx context.Context, c *ldap.Conn, fn func(*ldap.Conn) error) error {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	err := fn(c)
	if !stop() || broken(err) {
		_ = c.Close()
		return err
	}
	p.put(c)
	return err
}

// broken reports whether an error comes from the connection and not from the server.
func broken(err error) bool {
	var e *ldap.Error
	return errors.As(err, &e) && e.ResultCode >= ldap.ErrorNetwork
}

func (p *pool) take() *ldap.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		last := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		if time.Since(last.since) < maxIdle && !last.conn.IsClosing() {
			return last.conn
		}
		_ = last.conn.Close()
	}
	return nil
}

func (p *pool) put(c *ldap.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = c.Close()
		return
	}
	p.idle = append(p.idle, idle{c, time.Now()})
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, i := range p.idle {
		_ = i.conn.Close()
	}
	p.idle = nil
}

// dial connects to the first server that answers.
func (p *pool) dial(ctx context.Context) (*ldap.Conn, error) {
	var errs []error
	for _, u := range p.urls {
		c, err := p.dialOne(ctx, u)
		if err == nil {
			return c, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", u.Host, err))
	}
	return nil, errors.Join(errs...)
}

func (p *pool) dialOne(ctx context.Context, u *url.URL) (*ldap.Conn, error) {
	port := ldap.DefaultLdapPort
	if u.Scheme == "ldaps" {
		port = ldap.DefaultLdapsPort
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, ldap.NewError(ldap.ErrorNetwork, err)
	}
	conn, encrypted := socket, p.startTLS || u.Scheme == "ldaps"
	if encrypted {
		config := p.tls.Clone()
		config.ServerName = u.Hostname()
		conn, err = secure(ctx, socket, config, p.startTLS)
		if err != nil {
			_ = socket.Close()
			return nil, ldap.NewError(ldap.ErrorNetwork, err)
		}
	}
	c := ldap.NewConn(bounded.NewExchange(conn, maxResponse, frame), encrypted)
	c.Start()
	return c, nil
}
