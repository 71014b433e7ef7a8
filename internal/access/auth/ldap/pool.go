package ldap

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/uniomq/unio/internal/lib/failover"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// maxConnections is the maximum number of connections to each server. Further callers wait.
const maxConnections = 8

// maxIdle is how long an unused connection is kept.
const maxIdle = time.Minute

// A server is one URL, with its unused connections.
type server struct {
	url  *url.URL
	idle []idle // the most recently used one is last; guarded by the pool's mu
}

// pool holds the connections to the LDAP servers. A request goes to the first server that answers.
type pool struct {
	urls     []string // in the order of preference
	servers  map[string]*server
	startTLS bool
	tls      *tls.Config
	slots    chan struct{}
	history  failover.History
	dialer   failover.Dialer

	mu     sync.Mutex
	closed bool
}

// conn is a connection, with the IP address and the port that it leads to.
type conn struct {
	*ldap.Conn
	address string
}

type idle struct {
	conn  *conn
	since time.Time
}

// use returns the result of fn from the first server that answers. fn may run for several servers
// at the same time.
func use[T any](ctx context.Context, p *pool, fn func(*ldap.Conn) (T, error)) (none T, _ error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
	defer func() { <-p.slots }()
	type reply struct {
		result T
		err    error // from a server that works
	}
	r, err := failover.Search[reply]{
		Servers: p.urls,
		Try: func(ctx context.Context, name string) (r reply, _ error) {
			err := p.ask(ctx, p.servers[name], func(c *ldap.Conn) error {
				r.result, r.err = fn(c)
				return r.err
			})
			return r, err
		},
	}.First(ctx, &p.history)
	if err != nil {
		return none, err
	}
	return r.result, r.err
}

// ask calls fn with a connection to a server. If an idle connection turns out to be broken, ask
// calls fn again with a new one. It returns an error only if the server has failed.
func (p *pool) ask(ctx context.Context, s *server, fn func(*ldap.Conn) error) error {
	if c := p.take(s); c != nil {
		if err := p.try(ctx, s, c, fn); err == nil || ctx.Err() != nil {
			return err
		}
	}
	c, err := p.dial(ctx, s.url)
	if err != nil {
		return err
	}
	return p.try(ctx, s, c, fn)
}

// try calls fn. If ctx ends meanwhile, try closes the connection. Afterwards it puts the connection
// back into the pool, unless the server has failed.
func (p *pool) try(ctx context.Context, s *server, c *conn, fn func(*ldap.Conn) error) error {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	err := fn(c.Conn)
	isOpen := stop()
	switch {
	case isOutage(c.Conn, err):
		_ = c.Close()
		p.dialer.Failed(c.address) // the name of the server may have other addresses
		p.closeIdle(s)             // each of them could cost another login its time
		return err
	case isOpen:
		p.put(s, c)
	}
	return nil
}

// isOutage reports whether an error says nothing about the request, so that another server may
// answer it. The library has no code for some errors of a connection.
func isOutage(c *ldap.Conn, err error) bool {
	e, hasCode := errors.AsType[*ldap.Error](err)
	if !hasCode {
		return err != nil && c.IsClosing()
	}
	return e.ResultCode >= ldap.ErrorNetwork || e.ResultCode == ldap.LDAPResultBusy ||
		e.ResultCode == ldap.LDAPResultUnavailable
}

func (p *pool) take(s *server) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(s.idle) > 0 {
		last := s.idle[len(s.idle)-1]
		s.idle = s.idle[:len(s.idle)-1]
		if time.Since(last.since) < maxIdle && !last.conn.IsClosing() {
			return last.conn
		}
		_ = last.conn.Close()
	}
	return nil
}

func (p *pool) put(s *server, c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = c.Close()
		return
	}
	s.idle = append(s.idle, idle{c, time.Now()})
}

func (p *pool) closeIdle(s *server) {
	p.mu.Lock()
	all := s.idle
	s.idle = nil
	p.mu.Unlock()
	for _, i := range all {
		_ = i.conn.Close()
	}
}

func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	for _, s := range p.servers {
		p.closeIdle(s)
	}
}

func (p *pool) dial(ctx context.Context, u *url.URL) (*conn, error) {
	port := ldap.DefaultLdapPort
	if u.Scheme == "ldaps" {
		port = ldap.DefaultLdapsPort
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	socket, err := p.dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, ldap.NewError(ldap.ErrorNetwork, err)
	}
	address = socket.RemoteAddr().String()
	stream, encrypted := socket, p.startTLS || u.Scheme == "ldaps"
	if encrypted {
		config := p.tls.Clone()
		config.ServerName = u.Hostname()
		stream, err = secure(ctx, socket, config, p.startTLS)
		if err != nil {
			_ = socket.Close()
			p.dialer.Failed(address)
			return nil, ldap.NewError(ldap.ErrorNetwork, err)
		}
	}
	c := ldap.NewConn(readlimit.NewExchange(stream, maxResponse, frame), encrypted)
	c.Start()
	return &conn{c, address}, nil
}
