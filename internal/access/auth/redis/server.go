package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/uniomq/unio/internal/lib/limits/readlimit"
	"github.com/uniomq/unio/internal/transport/certs"
)

const (
	// dialTimeout is the time limit for a new connection. It includes TLS and the commands AUTH and
	// SELECT.
	dialTimeout = 5 * time.Second
	// maxConnections is the maximum number of connections. Each carries one command at a time, so
	// other callers wait.
	maxConnections = 8
	// maxIdle is how long an unused connection is kept. A firewall may drop an idle connection
	// silently, and the next client would have to wait for a timeout.
	maxIdle = time.Minute
)

// server is the address of the server with the credentials for it.
type server struct {
	address, user, password string
	database                int
	tls                     *tls.Config // nil means no TLS
}

func parseURL(o *Options) (server, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Host == "" ||
		u.RawQuery != "" {
		return server{}, errors.New("expected redis://[USER@]HOST[:PORT][/DATABASE], or rediss://")
	}
	if _, given := u.User.Password(); given {
		return server{}, errors.New("expected no password in auth_redis_url: its place is a file of its own, auth_redis_password_file")
	}
	port := u.Port()
	if port == "" {
		port = "6379"
	}
	s := server{
		address: net.JoinHostPort(u.Hostname(), port), user: u.User.Username(),
		password: o.Password,
	}
	if database := strings.Trim(u.Path, "/"); database != "" {
		if s.database, err = strconv.Atoi(database); err != nil || s.database < 0 {
			return server{}, fmt.Errorf("expected the number of a database, not %q", database)
		}
	}
	if u.Scheme == "rediss" {
		if s.tls, err = certs.Trusting(o.CA); err != nil {
			return server{}, err
		}
		s.tls.ServerName = u.Hostname()
	}
	return s, nil
}

// dial connects to the server. It does the TLS handshake and AUTH itself for two reasons. The
// library's TLS handshake does not end with the context. The library also sends no AUTH for a user
// without a password, although Redis may have such a user (nopass).
func (s *server) dial(ctx context.Context) (redigo.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dialTimeout,
		fmt.Errorf("no connection within %v", dialTimeout))
	defer cancel()
	reach := new(net.Dialer).DialContext
	if s.tls != nil {
		reach = (&tls.Dialer{Config: s.tls}).DialContext
	}
	dialBounded := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := reach(ctx, network, address)
		return readlimit.NewExchange(conn, readlimit.Default, readlimit.Redis), err
	}
	c, err := redigo.DialContext(ctx, "tcp", s.address, redigo.DialContextFunc(dialBounded))
	if err != nil {
		return nil, err
	}
	switch {
	case s.user != "":
		_, err = redigo.DoContext(c, ctx, "AUTH", s.user, s.password)
	case s.password != "":
		_, err = redigo.DoContext(c, ctx, "AUTH", s.password)
	}
	if err == nil && s.database != 0 {
		_, err = redigo.DoContext(c, ctx, "SELECT", s.database)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// ask sends a read-only command and returns the reply. If the connection was broken, it sends the
// command again on another one. After a restart of the server, all idle connections are broken.
func (b *Backend) ask(ctx context.Context, command string, args ...any) (any, error) {
	release, err := b.connections.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	for attempt := 0; ; attempt++ {
		c, err := b.pool.GetContext(ctx)
		if err != nil {
			return nil, err
		}
		reply, err := redigo.DoContext(c, ctx, command, args...)
		broken := c.Err() != nil && ctx.Err() == nil && !errors.Is(err, os.ErrDeadlineExceeded)
		_ = c.Close() // returns the connection to the pool, or closes it if it is broken
		if err == nil || !broken || attempt == maxConnections {
			return reply, err
		}
	}
}

// Close closes all idle connections. Connections in use are closed after use.
func (b *Backend) Close() error { return b.pool.Close() }
