package sink

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/uniomq/unio/internal/lib/reach"
	"github.com/uniomq/unio/internal/lib/tunnel"
)

// Reach says where a connector may connect.
type Reach = reach.Policy

// DialTimeout is how long a connection and its handshake may take.
const DialTimeout = reach.DialTimeout

// Dialer makes the connections of a connector.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Dial is for libraries without contexts.
func (d Dialer) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

// DialContext is for libraries that want an object with this method.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d(ctx, network, address)
}

// NewDialer returns the Dialer of a connector, which may have the key proxy.
func NewDialer(t Table) Dialer {
	var o struct {
		Proxy string `toml:"proxy"`
	}
	reach, password := t.Reach(), t.Secret("proxy_password")
	if !t.Decode(&o) || o.Proxy == "" {
		return reach.Dial
	}
	proxy, err := tunnel.Parse(o.Proxy, password)
	if errors.Is(err, tunnel.ErrPasswordInURL) {
		err = fmt.Errorf("%w: use proxy_password_file", err)
	}
	if err != nil {
		t.Wrong("proxy", "%v", err)
		return reach.Dial
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTimeout)
		defer cancel()
		host, _, _ := net.SplitHostPort(address)
		if _, err := reach.CheckName(ctx, host); err != nil { // Perhaps only the proxy knows it.
			return nil, err
		}
		return proxy.Dial(ctx, reach.Dial, network, address)
	}
}

// WithTLS returns a Dialer that also does the handshake of TLS.
func (d Dialer) WithTLS(config *tls.Config) Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTimeout)
		defer cancel()
		conn, err := d(ctx, network, address)
		if err != nil {
			return nil, err
		}
		named := config.Clone()
		named.ServerName, _, _ = net.SplitHostPort(address)
		secure := tls.Client(conn, named)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return secure, nil
	}
}
