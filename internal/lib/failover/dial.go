package failover

import (
	"context"
	"net"
	"time"
)

const (
	// dialPatience is the delay between the attempts to connect (RFC 8305, 5).
	dialPatience = 250 * time.Millisecond
	// dialTimeout ends a dial whose context has no deadline, such as one of an http.Transport.
	dialTimeout = 30 * time.Second
)

// A Dialer connects to the first address of a host that accepts the connection. In contrast, a
// net.Dialer gives each address a share of the deadline, and does so at each dial. The zero value
// is ready for use.
type Dialer struct {
	History // by IP address and port

	// lookup replaces the resolver in tests.
	lookup func(ctx context.Context, host string) ([]string, error)
}

// DialContext connects to HOST:PORT.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	lookup := d.lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupHost
	}
	ips, err := lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	s := Search[net.Conn]{
		Try: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		Discard:  func(c net.Conn) { _ = c.Close() }, // it was never used
		Patience: dialPatience,
	}
	for _, ip := range ips {
		s.Servers = append(s.Servers, net.JoinHostPort(ip, port))
	}
	return s.First(ctx, &d.History)
}
