package simnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/simulator/process"
)

// Stack has the sockets of one process.
type Stack struct {
	// Unbounded makes writes never wait, as if the process had a buffer of its own.
	Unbounded bool

	host      *Host
	dead      bool
	listeners []*listener
	conns     []*conn
}

var _ network.Stack = (*Stack)(nil)

// NewStack returns the sockets of a new process on the host.
func (h *Host) NewStack() *Stack { return &Stack{host: h} }

// Kill closes all sockets, as the kernel does for a process that has ended.
func (s *Stack) Kill() {
	n := s.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	s.end((*conn).close)
}

// CutPower ends all sockets without a word to their peers. The host is silent for a time.
func (s *Stack) CutPower(length time.Duration) {
	n := s.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	s.host.offUntil = max(s.host.offUntil, process.Now()+length)
	s.end((*conn).vanish)
}

// IsDead reports whether Kill or CutPower was called.
func (s *Stack) IsDead() bool {
	n := s.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	return s.dead
}

func (s *Stack) end(endConn func(*conn)) {
	s.dead = true
	for _, c := range slices.Clone(s.conns) {
		endConn(c)
	}
	for _, l := range s.listeners {
		l.close()
	}
}

func opError(op string, errno error) error {
	return &net.OpError{Op: op, Net: "tcp", Err: os.NewSyscallError(op, errno)}
}

// Listen implements network.Stack. A port belongs to one listener, whatever its address.
func (s *Stack) Listen(_ context.Context, _ *net.ListenConfig, _, address string) (
	net.Listener, error,
) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n := s.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.dead || s.host.listeners[at.Port()] != nil {
		return nil, opError("listen", syscall.EADDRINUSE)
	}
	l := &listener{stack: s, at: at, accepting: newWaiters()}
	s.host.listeners[at.Port()] = l
	s.listeners = append(s.listeners, l)
	return l, nil
}

// Connect is Dial without options.
func (s *Stack) Connect(ctx context.Context, network, address string) (net.Conn, error) {
	return s.Dial(ctx, new(net.Dialer), network, address)
}

// synInterval is the time between two attempts of TCP to connect.
const synInterval = time.Second

// Dial implements network.Stack. It heeds the dialer's Timeout and Control.
func (s *Stack) Dial(ctx context.Context, d *net.Dialer, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err == nil && d.Control != nil {
		err = d.Control("tcp4", address, nil)
	}
	if err != nil {
		return nil, err
	}
	if d.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	for {
		remote, wait := s.route(to.Addr())
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
		}
		if remote != nil {
			return s.establish(remote, to)
		}
	}
}

// route returns the host with an address, and the time of a round trip to it. If the host does not
// answer, it returns nil and the time until the next attempt.
func (s *Stack) route(addr netip.Addr) (*Host, time.Duration) {
	n := s.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	remote := n.hosts[addr]
	if addr.IsLoopback() {
		remote = s.host
	}
	if remote == nil || !n.passes(s.host, remote) || !n.passes(remote, s.host) {
		return nil, synInterval
	}
	_, there := n.travel(s.host, remote)
	_, back := n.travel(remote, s.host)
	return remote, there + back - 2*process.Now()
}

func (s *Stack) establish(remote *Host, to netip.AddrPort) (net.Conn, error) {
	n := s.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := remote.listeners[to.Port()]
	if s.dead || l == nil || l.pending.Len() == backlog {
		return nil, opError("connect", syscall.ECONNREFUSED)
	}
	const firstPort, ports = 32768, 28000
	s.host.lastPort = (s.host.lastPort + 1) % ports
	from := netip.AddrPortFrom(s.host.addr, firstPort+s.host.lastPort)
	if to.Addr().IsLoopback() {
		from = netip.AddrPortFrom(to.Addr(), from.Port())
	}
	client, server := newConn(s, from), newConn(l.stack, to)
	client.peer, server.peer = server, client
	l.pending.Push(server)
	l.accepting.wakeAt(0)
	return client, nil
}
