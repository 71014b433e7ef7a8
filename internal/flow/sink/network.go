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
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/net/proxy"
)

// Reach says where a connector may connect. None reaches the addresses that give secrets of the
// machine away: link-local ones, and those where clouds describe a machine.
type Reach struct {
	// Confined is for connectors that were made over the API. They use no files, and reach this
	// machine and private networks only as far as Hosts has them.
	Confined bool
	Hosts    []string // names, addresses and networks
}

var errForbidden = errors.New("flows do not connect to this address")

// check is called with the address to which the name of a host has led.
func (r Reach) check(host string, ip netip.Addr) error {
	var own []net.Addr
	if r.Confined {
		var err error
		if own, err = net.InterfaceAddrs(); err != nil {
			return fmt.Errorf("the addresses of this host: %w", err)
		}
	}
	return r.judge(host, ip, own)
}

// Forbids reports whether a host has addresses, and none may be reached. It does not connect.
func (r Reach) Forbids(ctx context.Context, host string) bool {
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // perhaps only a proxy can
	return len(all) > 0 &&
		!slices.ContainsFunc(all, func(ip netip.Addr) bool { return r.check(host, ip) == nil })
}

// judge is check for a machine whose interfaces have the addresses own.
func (r Reach) judge(host string, ip netip.Addr, own []net.Addr) error {
	ip = ip.Unmap().WithZone("")
	if translated.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	has := func(network netip.Prefix) bool { return network.Contains(ip) }
	if !ip.IsGlobalUnicast() && !ip.IsLoopback() || slices.ContainsFunc(metadata, has) {
		return fmt.Errorf("%s: %w", ip, errForbidden)
	}
	allows := func(h string) bool {
		network, _ := netip.ParsePrefix(h) // otherwise it contains nothing
		return strings.EqualFold(h, host) || h == ip.String() || has(network)
	}
	is := func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip.AsSlice())
	}
	inner := ip.IsLoopback() || ip.IsPrivate() || slices.ContainsFunc(local, has) ||
		slices.ContainsFunc(own, is)
	if r.Confined && inner && !slices.ContainsFunc(r.Hosts, allows) {
		return fmt.Errorf("%s: %w, unless flow_allow_hosts has it", ip, errForbidden)
	}
	return nil
}

var translated = netip.MustParsePrefix("64:ff9b::/96") // IPv4 by way of NAT64

// local are networks that count as private, besides those of RFC 1918 and RFC 4193.
var local = []netip.Prefix{
	netip.MustParsePrefix("100.64.0.0/10"),  // behind the NAT of a carrier
	netip.MustParsePrefix("64:ff9b:1::/48"), // the NAT64 of a site
	netip.MustParsePrefix("fec0::/10"),      // site-local
}

// metadata are where clouds describe their machines and hand out their credentials, besides
// link-local addresses such as 169.254.169.254.
var metadata = []netip.Prefix{
	netip.MustParsePrefix("100.100.100.200/32"),     // Alibaba
	netip.MustParsePrefix("168.63.129.16/32"),       // Azure
	netip.MustParsePrefix("192.0.0.192/32"),         // Oracle Compute Classic
	netip.MustParsePrefix("fd00:42::42/128"),        // Scaleway
	netip.MustParsePrefix("fd00:a9fe:a9fe::1/128"),  // Akamai
	netip.MustParsePrefix("fd00:c1::a9fe:a9fe/128"), // Oracle
	netip.MustParsePrefix("fd00:ec2::23/128"),       // AWS: EKS Pod Identity
	netip.MustParsePrefix("fd00:ec2::254/128"),      // AWS
	netip.MustParsePrefix("fd20:ce::254/128"),       // Google
}

// DialTimeout is how long a connection and its handshake may take.
const DialTimeout = 10 * time.Second

func (r Reach) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address) // a Unix socket has none
	d := net.Dialer{Timeout: DialTimeout}
	d.Control = func(network, address string, _ syscall.RawConn) error {
		if strings.HasPrefix(network, "unix") && !r.Confined {
			return nil
		}
		to, _ := netip.ParseAddrPort(address) // anything else is forbidden
		return r.check(host, to.Addr())
	}
	return d.DialContext(ctx, network, address)
}

// Dialer makes the connections of a connector.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Dial is for libraries without contexts.
func (d Dialer) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

// Within returns a Dialer whose Dial ends with a context.
func (d Dialer) Within(ctx context.Context) Dialer {
	return func(_ context.Context, network, address string) (net.Conn, error) {
		return d(ctx, network, address)
	}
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
		return reach.dial
	}
	u, err := url.Parse(o.Proxy)
	if err != nil || u.Scheme != "http" && u.Scheme != "socks5" || u.Port() == "" {
		t.Wrong("proxy", "expected http://[USER@]HOST:PORT or socks5://[USER@]HOST:PORT")
		return reach.dial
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
			if err := reach.check(host, ip); err != nil {
				return nil, err
			}
		}
		if u.Scheme == "http" {
			return reach.tunnel(ctx, u.Host, auth, address)
		}
		socks, err := proxy.SOCKS5("tcp", u.Host, auth, Dialer(reach.dial))
		if err != nil {
			return nil, err
		}
		return socks.(proxy.ContextDialer).DialContext(ctx, network, address)
	}
}

// tunnel asks an HTTP proxy for a connection.
func (r Reach) tunnel(
	ctx context.Context, by string, auth *proxy.Auth, address string,
) (net.Conn, error) {
	conn, err := r.dial(ctx, "tcp", by)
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
