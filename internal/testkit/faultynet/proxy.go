// Package faultynet is a network that fails when a test wants it to: a proxy for TCP connections.
package faultynet

import (
	"net"
	"sync"
	"time"
)

// Proxy passes connections on to another address, until it is cut.
type Proxy struct {
	listener net.Listener
	to       string
	running  sync.WaitGroup

	there, back Way

	mu    sync.Mutex
	conns []net.Conn
	down  bool
}

// Listen returns a Proxy to an address, on a free port of the loopback interface.
func Listen(to string) (*Proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: l, to: to}
	p.running.Go(p.serve)
	return p, nil
}

// Port returns the port of the Proxy.
func (p *Proxy) Port() int { return p.listener.Addr().(*net.TCPAddr).Port }

// Cut ends all connections. With down, there are no new ones until the next Cut.
func (p *Proxy) Cut(down bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	closeAll(p.conns)
	p.conns, p.down = nil, down
}

// Delay makes the Proxy wait before it passes data on.
func (p *Proxy) Delay(d time.Duration) { p.Set(Weather{Delay: d}) }

// Set changes the weather of both directions.
func (p *Proxy) Set(to Weather) {
	p.there.Set(to)
	p.back.Set(to)
}

// Close ends the Proxy, and waits for its goroutines.
func (p *Proxy) Close() {
	_ = p.listener.Close()
	p.Cut(true)
	p.running.Wait()
}

func (p *Proxy) serve() {
	for {
		near, err := p.listener.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", p.to)
		if err != nil {
			_ = near.Close()
			continue
		}
		if !p.add(near, far) {
			continue
		}
		p.running.Go(func() { p.there.Carry(far, near) })
		p.running.Go(func() { p.back.Carry(near, far) })
	}
}

func (p *Proxy) add(conns ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down {
		closeAll(conns)
		return false
	}
	p.conns = append(p.conns, conns...)
	return true
}

func closeAll(conns []net.Conn) {
	for _, c := range conns {
		_ = c.Close() // it may be closed already
	}
}
