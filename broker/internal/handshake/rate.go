package handshake

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

// Rate counts connections by their address within the current second.
type Rate struct {
	mu     sync.Mutex
	second int64
	seen   map[netip.Addr]int
}

// Allow counts one more connection from an address, and reports whether the number is within the
// limit. It needs memory only for the addresses of one second.
func (r *Rate) Allow(from net.Addr, limit int, now time.Time) bool {
	addr, ok := addressOf(from)
	if !ok {
		return true // a Unix socket: file permissions control the access to it
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := now.Unix(); s != r.second || r.seen == nil {
		r.second, r.seen = s, make(map[netip.Addr]int)
	}
	r.seen[addr]++
	return r.seen[addr] <= limit
}

// addressOf returns the address under which a client is counted. This is the IPv4 address, or the
// first 64 bits of the IPv6 address, because one host usually has a whole /64 network.
func addressOf(a net.Addr) (netip.Addr, bool) {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}, false
	}
	addr, ok := netip.AddrFromSlice(t.IP)
	if !ok {
		return netip.Addr{}, false
	}
	addr = addr.Unmap()
	if addr.Is4() {
		return addr, true
	}
	p, err := addr.Prefix(64)
	return p.Addr(), err == nil
}
