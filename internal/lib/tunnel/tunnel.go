// Package tunnel connects through an HTTP or SOCKS5 proxy. The proxy resolves the name of the
// target. The package does not decide which hosts may be reached: package reach does.
package tunnel

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"golang.org/x/net/proxy"
)

// Dialer opens connections.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Dial is for libraries without contexts.
func (d Dialer) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

// DialContext implements proxy.ContextDialer.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d(ctx, network, address)
}

// ErrPasswordInURL is the error of Parse for a URL with a password, which others would see.
var ErrPasswordInURL = errors.New("expected no password in the URL")

// Proxy is an HTTP or SOCKS5 proxy.
type Proxy struct {
	url  *url.URL
	auth *proxy.Auth // It is nil if the URL has no user.
}

// Parse returns the proxy at a URL. password is for the user in that URL. An error quotes neither.
func Parse(text, password string) (*Proxy, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "socks5" || u.Port() == "" {
		return nil, errors.New("expected http://[USER@]HOST:PORT or socks5://[USER@]HOST:PORT")
	}
	if _, err := strconv.ParseUint(u.Port(), 10, 16); err != nil {
		return nil, errors.New("expected a port of at most 65535")
	}
	if _, given := u.User.Password(); given {
		return nil, ErrPasswordInURL
	}
	p := &Proxy{url: u}
	if u.User != nil {
		p.auth = &proxy.Auth{User: u.User.Username(), Password: password}
	}
	return p, nil
}

// Host returns the name or IP address of the proxy.
func (p *Proxy) Host() string { return p.url.Hostname() }

// String returns the URL without its user.
func (p *Proxy) String() string { return p.url.Scheme + "://" + p.url.Host }

// Dial connects to the proxy with direct, and asks it for a connection to address.
func (p *Proxy) Dial(
	ctx context.Context, direct Dialer, network, address string,
) (net.Conn, error) {
	if p.url.Scheme == "http" {
		return p.dialHTTP(ctx, direct, address)
	}
	socks, err := proxy.SOCKS5("tcp", p.url.Host, p.auth, direct)
	if err != nil {
		return nil, err
	}
	return socks.(proxy.ContextDialer).DialContext(ctx, network, address)
}

func (p *Proxy) dialHTTP(ctx context.Context, direct Dialer, address string) (net.Conn, error) {
	conn, err := direct(ctx, "tcp", p.url.Host)
	if err != nil {
		return nil, fmt.Errorf("the proxy: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	req := &http.Request{
		Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: make(http.Header),
	}
	if p.auth != nil {
		req.Header.Set("Proxy-Authorization",
			"Basic "+base64.StdEncoding.EncodeToString([]byte(p.auth.User+":"+p.auth.Password)))
	}
	_ = req.Write(conn) // After an error there is no answer either.
	//nolint:bodyclose // the body is the tunnel
	res, err := http.ReadResponse(bufio.NewReader(&header{conn, 1 << 16}), req)
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case err == nil && res.StatusCode != http.StatusOK:
		err = fmt.Errorf("it answers %.100s", res.Status)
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
	h.left--
	if h.left < 0 {
		return 0, errors.New("its answer is too long")
	}
	return h.conn.Read(p[:1])
}
