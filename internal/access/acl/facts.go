package acl

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// facts are the properties of a client that rules depend on. They are computed once for each client
// and do not change.
type facts struct {
	client  *broker.Client
	wild    bool       // the user name or client identifier contains + or #
	addr    netip.Addr // invalid if there is none, for example for a Unix socket
	address string     // addr as text
	port    int        // the port of the listener; 0 if there is none
	groups  []string   // the groups from the rules and from the authentication
}

// newFacts returns the facts of a client. groups are the groups that the rules define.
func newFacts(c *broker.Client, groups []Group) *facts {
	f := &facts{client: c, wild: hasWildcard(c.Username) || hasWildcard(c.ID)}
	f.addr, _ = addrPort(c.RemoteAddr)
	if f.addr.IsValid() {
		f.address = f.addr.String()
	}
	_, f.port = addrPort(c.LocalAddr)
	f.groups = c.Attributes[broker.AttributeGroup]
	if len(groups) > 0 {
		f.groups = slices.Clone(f.groups)
		for i := range groups {
			if g := &groups[i]; !slices.Contains(f.groups, g.Name) && g.has(f) {
				f.groups = append(f.groups, g.Name)
			}
		}
	}
	return f
}

// addrPort returns the IP address and the port of an address. The zone is removed, and an
// IPv4-mapped address becomes an IPv4 address.
func addrPort(a net.Addr) (netip.Addr, int) {
	switch a := a.(type) {
	case *net.TCPAddr:
		p := a.AddrPort()
		return p.Addr().Unmap().WithZone(""), int(p.Port())
	case nil:
		return netip.Addr{}, 0
	}
	if p, err := netip.ParseAddrPort(a.String()); err == nil {
		return p.Addr().Unmap().WithZone(""), int(p.Port())
	}
	return netip.Addr{}, 0
}

func hasWildcard(s string) bool {
	return strings.IndexByte(s, '+') >= 0 || strings.IndexByte(s, '#') >= 0
}

// A Group contains the clients that fulfil all conditions of at least one of its lines.
type Group struct {
	Name string
	// Each line is a list of conditions on the client.
	lines [][]condition
}

func (g *Group) has(f *facts) bool {
	return slices.ContainsFunc(g.lines, func(line []condition) bool {
		for i := range line {
			if line[i].test(f, nil) != yes {
				return false
			}
		}
		return true
	})
}
