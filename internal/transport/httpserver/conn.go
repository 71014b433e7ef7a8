package httpserver

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
)

// limitedListener is the listener that net/http accepts from.
type limitedListener struct {
	net.Listener
	s *Server
}

// Accept returns the next connection for which there is room.
func (a limitedListener) Accept() (net.Conn, error) {
	for {
		nc, err := a.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &Conn{Conn: nc, s: a.s, from: networkOf(nc.RemoteAddr())}
		if a.s.admit(c) {
			return c, nil
		}
		_ = nc.Close()
	}
}

// admit adds a connection. If there are too many, it closes another one. It returns false if none
// may be closed.
func (s *Server) admit(c *Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.open)-s.setAside >= s.o.MaxConnections {
		i := s.dispensable()
		if i < 0 {
			return false
		}
		old := s.open[i]
		s.open = slices.Delete(s.open, i, i+1)
		go func() { _ = old.Conn.Close() }() // TLS may have to wait for a last write
	}
	s.open = append(s.open, c)
	return true
}

// dispensable returns the index of the connection that makes room for another; -1 for none. The
// caller holds s.mu.
//
// Usually it is the oldest one of the client who has most of those that are not kept. So a flood
// from one address closes its own connections, and not that of somebody who is about to log in.
// But an owner with more than a quarter of all places, and more than all strangers together, gives
// one up first. If all are kept, the owner with most connections gives up one that is idle.
func (s *Server) dispensable() int {
	strangers, owners := map[netip.Prefix]int{}, map[string]int{}
	unknown, most := 0, 0
	for _, c := range s.open {
		if c.isSetAside {
			continue
		}
		if c.kept {
			owners[c.owner]++
			continue
		}
		strangers[c.from]++
		unknown, most = unknown+1, max(most, strangers[c.from])
	}
	greedy := func(c *Conn) bool { return owners[c.owner] > max(s.o.MaxConnections/4, unknown, 1) }
	best := -1
	for i, c := range s.open {
		if c.owner == "" || c.isSetAside || !greedy(c) && (unknown > 0 || !c.idle) {
			continue
		}
		if best < 0 || owners[c.owner] > owners[s.open[best].owner] ||
			c.owner == s.open[best].owner && !s.open[best].idle { // the oldest idle, or the newest
			best = i
		}
	}
	if best >= 0 {
		return best
	}
	return slices.IndexFunc(s.open,
		func(c *Conn) bool { return !c.kept && strangers[c.from] == most })
}

// networkOf returns the network that counts as one client: an IPv4 address, or a /64 of IPv6.
func networkOf(a net.Addr) netip.Prefix {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	p, _ := ip.Prefix(min(ip.BitLen(), 64)) // so many bits fit
	return p
}

func (s *Server) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.open, c); i >= 0 {
		s.open = slices.Delete(s.open, i, i+1)
		c.countAgain()
	}
}

// maxSetAside is how many connections of a server may be set aside. It leaves room for the answers
// that are still being written when other requests begin to wait.
const maxSetAside = 2048

// SetAside says that a request waits for long, and that its handler limits such requests itself.
// Until the answer is written, the connection neither counts against MaxConnections nor makes room
// for others. SetAside does nothing if ctx is not that of a request.
func SetAside(ctx context.Context) {
	c, ok := ctx.Value(connKey{}).(*Conn)
	if !ok {
		return
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if !c.isSetAside && c.s.setAside < maxSetAside && slices.Contains(c.s.open, c) {
		c.isSetAside, c.kept = true, true
		c.s.setAside++
	}
}

// countAgain undoes SetAside. The caller holds s.mu.
func (c *Conn) countAgain() {
	if c.isSetAside {
		c.isSetAside = false
		c.s.setAside--
	}
}

// connKey is the context key under which a request has its *Conn.
type connKey struct{}

// ConnOf returns the connection of a request, by the request's context.
func ConnOf(ctx context.Context) *Conn { return ctx.Value(connKey{}).(*Conn) }

// Keep says that the client of a request is accepted. Its connection does not make room for others
// any more.
func Keep(r *http.Request) { KeepFor(r, "") }

// KeepFor is like Keep, but names who has sent the request. Such an owner cannot keep others out.
func KeepFor(r *http.Request, owner string) {
	c := ConnOf(r.Context())
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.kept, c.owner, c.idle = true, owner, false
}

// setIdle notes whether the connection is between two requests.
func (c *Conn) setIdle(idle bool) {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.idle = idle
	if idle {
		c.countAgain()
	}
}

// Conn is a connection that net/http reads from. The first Read does the handshake of the layers
// below, which net/http does not know.
type Conn struct {
	net.Conn
	s             *Server
	handshakeDone bool // only the reading goroutine uses it
	from          netip.Prefix
	taken         bool // by the handler; only the goroutine of the handler uses it

	kept, idle bool // s.mu guards these
	owner      string
	isSetAside bool
}

// Network returns the network that counts as the client's address. It is invalid without TCP.
func (c *Conn) Network() netip.Prefix { return c.from }

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if !c.handshakeDone {
		if hs, ok := c.Conn.(interface{ HandshakeContext(context.Context) error }); ok {
			ctx, cancel := context.WithTimeout(context.Background(), c.s.o.Timeout)
			defer cancel()
			if err := hs.HandshakeContext(ctx); err != nil {
				return 0, err
			}
		}
		c.handshakeDone = true
	}
	return c.Conn.Read(p)
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.s.remove(c)
	return c.Conn.Close()
}

// CloseWrite closes the writing side, so that the client receives the answer before the connection
// is reset.
func (c *Conn) CloseWrite() error {
	if cw, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return cw.CloseWrite()
	}
	return nil
}

// Bottom returns the connection below all layers.
func (c *Conn) Bottom() net.Conn {
	nc := c.Conn
	for {
		layer, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			return nc
		}
		nc = layer.NetConn()
	}
}
