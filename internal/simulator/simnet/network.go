// Package simnet is a TCP network in virtual time, whose links can be slow or cut.
//
// A fault has a known length, so a write knows when its bytes will arrive, and the package needs no
// goroutine. As with TCP, a cut loses nothing: what was sent meanwhile arrives some time after it.
package simnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/simulator/process"
)

// Network connects hosts.
type Network struct {
	mu      sync.Mutex // It guards all hosts, stacks and connections.
	random  *rand.Rand
	latency time.Duration
	hosts   map[netip.Addr]*Host
	links   map[[2]*Host]*link
}

// link has the faults of one direction between two hosts.
type link struct {
	cutFrom, cutUntil time.Duration
	slowUntil, delay  time.Duration
}

// New returns a network in which a packet takes between one and two times the latency.
func New(latency time.Duration, seed uint64) *Network {
	return &Network{
		random: rand.New(rand.NewPCG(seed, 0)), latency: latency,
		hosts: make(map[netip.Addr]*Host), links: make(map[[2]*Host]*link),
	}
}

// Host is a computer with one address.
type Host struct {
	network   *Network
	addr      netip.Addr
	lastPort  uint16
	listeners map[uint16]*listener
	offUntil  time.Duration
}

// AddHost adds a host.
func (n *Network) AddHost(addr netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{network: n, addr: addr, listeners: make(map[uint16]*listener)}
	n.hosts[addr] = h
	return h
}

// Addr returns the host's address.
func (h *Host) Addr() netip.Addr { return h.addr }

// Cut drops the packets from one host to another for a time.
func (n *Network) Cut(from, to *Host, length time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l, now := n.linkOf(from, to), process.Now()
	if now >= l.cutUntil {
		l.cutFrom = now
	}
	l.cutUntil = max(l.cutUntil, now+length)
}

// Slow delays the packets from one host to another for a time.
func (n *Network) Slow(from, to *Host, delay, length time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.linkOf(from, to)
	l.delay, l.slowUntil = delay, max(l.slowUntil, process.Now()+length)
}

func (n *Network) linkOf(from, to *Host) *link {
	key := [2]*Host{from, to}
	if n.links[key] == nil {
		n.links[key] = new(link)
	}
	return n.links[key]
}

// maxRetransmission is how long TCP may take to notice that a link works again.
const maxRetransmission = 3 * time.Second

// travel returns when a packet that is sent now leaves its host for good, and when it arrives.
func (n *Network) travel(from, to *Host) (departure, arrival time.Duration) {
	departure = process.Now()
	if from == to {
		return departure, departure
	}
	// Whole multiples let many packets arrive at one instant, which gives the scheduler a choice.
	takes := n.latency + n.latency/2*time.Duration(n.random.IntN(3))
	if l := n.links[[2]*Host{from, to}]; l != nil {
		if departure < l.cutUntil {
			backoff := min(l.cutUntil-l.cutFrom, maxRetransmission)
			departure = l.cutUntil + time.Duration(n.random.Int64N(int64(backoff)/2+1))
		}
		if departure < l.slowUntil {
			takes += l.delay
		}
	}
	return departure, departure + takes
}

// passes reports whether a packet that is sent now gets through without being sent again.
func (n *Network) passes(from, to *Host) bool {
	now, l := process.Now(), n.links[[2]*Host{from, to}]
	return now >= to.offUntil && (l == nil || now >= l.cutUntil)
}
