package transport

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
)

// passedSockets are the sockets that a service manager has opened before the server started.
type passedSockets struct {
	unused    []net.Listener // nil for a socket that takes no connections
	ipv4Ports []int          // ports whose IPv6 socket was used and accepts IPv4 connections, too
}

// tcp returns the socket for an address and a port, and removes it from unused. If there is true,
// the caller must not open a socket. If s is nil then, a socket that tcp has returned before
// accepts the connections to this address, too.
func (p *passedSockets) tcp(a address, port int) (s net.Listener, there bool) {
	ip := net.ParseIP(a.host)
	for i, s := range p.unused {
		at := tcpAddr(s)
		if at == nil || at.Port != port {
			continue
		}
		if at.IP.Equal(ip) {
			p.unused = slices.Delete(p.unused, i, i+1)
			return s, true
		}
		if ip.Equal(net.IPv4zero) && at.IP.Equal(net.IPv6unspecified) && takesIPv4(s) {
			p.unused = slices.Delete(p.unused, i, i+1)
			p.ipv4Ports = append(p.ipv4Ports, port)
			return s, true
		}
	}
	return nil, ip.Equal(net.IPv6unspecified) && slices.Contains(p.ipv4Ports, port)
}

// tcpAddr returns the address of a TCP socket; nil for any other socket.
func tcpAddr(s net.Listener) *net.TCPAddr {
	if s == nil { // for example a datagram socket
		return nil
	}
	at, _ := s.Addr().(*net.TCPAddr)
	return at
}

// unix returns the socket at a path and removes it from unused; nil if there is none.
func (p *passedSockets) unix(path string) net.Listener {
	for i, s := range p.unused {
		if s == nil {
			continue
		}
		at, ok := s.Addr().(*net.UnixAddr)
		if ok && filepath.Clean(at.Name) == filepath.Clean(path) {
			p.unused = slices.Delete(p.unused, i, i+1)
			return s
		}
	}
	return nil
}

// check returns an error if a socket is unused. Clients could connect to it, but the server would
// never accept them.
func (p *passedSockets) check() error {
	var at []string
	for _, s := range p.unused {
		if s == nil {
			return errors.New("the service manager passes a socket that takes no connections; want ListenStream= alone")
		}
		at = append(at, s.Addr().String())
	}
	if len(at) == 0 {
		return nil
	}
	return fmt.Errorf("the service manager passes a socket at %s: expected a listener in the configuration with the same address and port, or path",
		strings.Join(at, " and at "))
}

// close closes the unused sockets.
func (p *passedSockets) close() {
	for _, s := range p.unused {
		if s != nil {
			_ = s.Close()
		}
	}
}
