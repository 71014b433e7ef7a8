package httpserver

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// ForwardedFor is the header in which a proxy names the client.
const ForwardedFor = "X-Forwarded-For"

// Proxies are the proxies in front of a listener that are trusted to say who the client is.
type Proxies []netip.Prefix

// AnyPeer returns Proxies that trust every peer, and take no entry of the header for a proxy. So
// the client is the last entry, which a proxy has written if there is one.
func AnyPeer() Proxies { return Proxies{anyPeer} }

// anyPeer is a network in which contain finds no address.
var anyPeer = netip.MustParsePrefix("::ffff:0.0.0.0/128")

// Trust reports whether the other side of a connection is a trusted proxy. On a Unix socket
// everybody is, if there are any.
func (p Proxies) Trust(peer net.Addr) bool {
	tcp, hasIP := peer.(*net.TCPAddr)
	return len(p) > 0 && (!hasIP || p[0] == anyPeer || p.contain(tcp.AddrPort().Addr()))
}

func (p Proxies) contain(a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	return slices.ContainsFunc(p, func(p netip.Prefix) bool { return p.Contains(a) })
}

// ClientOf returns the client's address from the values of the header that a trusted peer has sent.
// If the header has no port, the address has the port of peer. It returns nil if the header names
// no client.
//
// Each proxy appends the address that connected to it, so the entries are read from the last to the
// first. An entry that is the address of a trusted proxy is skipped. The first other entry is the
// client. If all entries are proxies, the client is the first entry of the header. Entries before
// the client's are ignored, because the client may have written them. An entry that is not an
// address is an error: if the proxy's own address were used instead, a client could pretend to be
// the proxy.
func (p Proxies) ClientOf(values []string, peer net.Addr) (net.Addr, error) {
	var client netip.AddrPort
	for _, entry := range slices.Backward(strings.Split(strings.Join(values, ","), ",")) {
		if entry = strings.Trim(entry, " \t"); entry == "" {
			// empty elements are ignored (RFC 9110, 5.6.1)
			continue
		}
		var err error
		if client, err = parseAddress(entry); err != nil {
			return nil, fmt.Errorf("the entry %.100q of %s is no IP address", entry, ForwardedFor)
		}
		if !p.contain(client.Addr()) {
			break
		}
	}
	if !client.IsValid() {
		return nil, nil
	}
	if tcp, hasIP := peer.(*net.TCPAddr); hasIP && client.Port() == 0 {
		client = netip.AddrPortFrom(client.Addr(), uint16(tcp.Port))
	}
	return net.TCPAddrFromAddrPort(client), nil
}

var errNoAddress = errors.New("no IP address")

// parseAddress reads an IP address with or without port, and with or without brackets for IPv6. It
// refuses an address with a zone: a zone has a meaning only on the machine that wrote it, and may
// be any text.
func parseAddress(s string) (netip.AddrPort, error) {
	ap, err := netip.ParseAddrPort(s)
	if err != nil {
		var addr netip.Addr
		addr, err = netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"))
		ap = netip.AddrPortFrom(addr, 0)
	}
	if err != nil || ap.Addr().Zone() != "" {
		return netip.AddrPort{}, errNoAddress
	}
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port()), nil
}
