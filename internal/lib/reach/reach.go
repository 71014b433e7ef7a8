// Package reach decides which addresses the broker connects to for an operator.
package reach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/network"
)

// Policy says where a connector or a bridge may connect. None reaches the addresses that give
// secrets of the machine away: link-local ones, and those where clouds describe a machine.
type Policy struct {
	// Confined is for what was made over the API. It uses no files, and reaches this
	// machine and private networks only as far as Hosts has them.
	Confined bool
	Hosts    []string // names, addresses and networks
	OfTenant bool     // Hosts is tenant_allow_hosts
	// Network opens the sockets of Dial.
	Network network.Network
}

func (r Policy) option() string {
	if r.OfTenant {
		return "tenant_allow_hosts"
	}
	return "flow_allow_hosts"
}

var errForbidden = errors.New("flows and bridges do not connect to this address")

// Check is called with the address to which the name of a host has led.
func (r Policy) Check(host string, ip netip.Addr) error {
	var own []net.Addr
	if r.Confined {
		var err error
		if own, err = net.InterfaceAddrs(); err != nil {
			return fmt.Errorf("the addresses of this host: %w", err)
		}
	}
	return r.judge(host, ip, own)
}

// CheckName checks all addresses of a host that a proxy is to connect to, because the proxy may
// choose any of them. isResolved is false if this machine finds none.
func (r Policy) CheckName(ctx context.Context, host string) (isResolved bool, _ error) {
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for _, ip := range all {
		if err := r.Check(host, ip); err != nil {
			return true, err
		}
	}
	return len(all) > 0, nil
}

// Lists reports whether Hosts has a host by its name.
func (r Policy) Lists(host string) bool {
	return slices.ContainsFunc(r.Hosts, func(h string) bool { return strings.EqualFold(h, host) })
}

// Foresee returns an error with the remedy if a host has addresses, and none may be reached. It
// does not connect.
func (r Policy) Foresee(ctx context.Context, host string) error {
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // perhaps only a proxy can
	reaches := func(p Policy) bool {
		return slices.ContainsFunc(all,
			func(ip netip.Addr) bool { return p.Check(host, ip) == nil })
	}
	switch {
	case len(all) == 0 || reaches(r):
		return nil
	case !reaches(Policy{}):
		return fmt.Errorf("%s: %w", host, errForbidden)
	}
	return fmt.Errorf("%s is a private host. Add '%s %[1]s' to the broker's "+
		"configuration, and reload", host, r.option())
}

// judge is Check for a machine whose interfaces have the addresses own.
func (r Policy) judge(host string, ip netip.Addr, own []net.Addr) error {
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
		return fmt.Errorf("%s: %w, unless %s has it", ip, errForbidden, r.option())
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

// Dial connects to an address that may be reached.
func (r Policy) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address) // a Unix socket has none
	d := net.Dialer{Timeout: DialTimeout}
	d.Control = func(network, address string, _ syscall.RawConn) error {
		if strings.HasPrefix(network, "unix") && !r.Confined {
			return nil
		}
		to, _ := netip.ParseAddrPort(address) // anything else is forbidden
		return r.Check(host, to.Addr())
	}
	return r.Network.Dial(ctx, &d, network, address)
}
