package sink

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"golang.org/x/net/proxy"

	"github.com/uniomq/unio/internal/lib/reach"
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

// DialContext implements proxy.ContextDialer.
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
	u, err := url.Parse(o.Proxy)
	if err != nil || u.Scheme != "http" && u.Scheme != "socks5" || u.Port() == "" {
		t.Wrong("proxy", "expected http://[USER@]HOST:PORT or socks5://[USER@]HOST:PORT")
		return reach.Dial
	}
	if _, given := u.User.Password(); given {
		t.Wrong("proxy", "expected no password in the URL: use proxy_password_file")
	}
	var auth *proxy.Auth
	if u.User != nil {
		auth = &proxy.Auth{User: u.User.Username(), Password: password}
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTimeout)
		defer cancel()
		host, _, _ := net.SplitHostPort(address)
		all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // perhaps only the proxy can
		for _, ip := range all {
			if err := reach.Check(host, ip); err != nil {
				return nil, err
			}
		}
		if u.Scheme == "http" {
			return tunnel(ctx, reach, u.Host, auth, address)
		}
		socks, err := proxy.SOCKS5("tcp", u.Host, auth, Dialer(reach.Dial))
		if err != nil {
			return nil, err
		}
		return socks.(proxy.ContextDialer).DialContext(ctx, network, address)
	}
}

// tunnel asks an HTTP proxy for a connection.
func tunnel(
	ctx context.Context, r Reach, by string, auth *proxy.Auth, address string,
) (net.Conn, error) {
	conn, err := r.Dial(ctx, "tcp", by)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	req := &http.Request{
		Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: make(http.Header),
	}
	if auth != nil {
		req.Header.Set("Proxy-Authorization",
			"Basic "+base64.StdEncoding.EncodeToString([]byte(auth.User+":"+auth.Password)))
	}
	_ = req.Write(conn) // then there is no answer either
	//nolint:bodyclose // the body is the tunnel
	res, err := http.ReadResponse(bufio.NewReader(&header{conn, 1 << 16}), req)
	if err == nil && res.StatusCode != http.StatusOK {
		err = errors.New("it answers " + res.Status)
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("the proxy: %w", err)
	}
	return conn, nil
}

// header reads one byte at a time, because the greeting of the target may follow.
type header struct {
	conn net.Conn
	left int
}

func (h *header) Read(p []byte) (int, error) {
	if h.left--; h.left < 0 {
		return 0, errors.New("its answer is too long")
	}
	return h.conn.Read(p[:1])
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
