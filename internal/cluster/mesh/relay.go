package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// If two machines cannot reach each other, a third one relays their connections. It only copies
// bytes: TLS and the greeting are between the two.

// SetLevel tells the level of the format that all machines know.
func (m *Mesh) SetLevel(level int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.level = level
	for _, p := range m.peers {
		m.connect(p)
	}
}

// Via returns the machine that relays the link to another one; 0: the link is direct, or there is
// none.
func (m *Mesh) Via(machine uint64) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[machine]; p != nil && p.links[forNodes] != nil {
		return p.links[forNodes].via
	}
	return 0
}

// direct reports whether a machine has a link that nobody relays. The lock is held. p may be nil.
func (p *peer) direct() bool {
	return p != nil && p.links[forNodes] != nil && p.links[forNodes].via == 0
}

// relayFor returns any machine that could relay a link to p, or nil.
func (m *Mesh) relayFor(p *peer) *peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, other := range m.peers { // in any order, so each gets its turn
		if m.level >= clusterlevel.Relays && other != p && other.direct() {
			return other
		}
	}
	return nil
}

// dialVia is dial for a connection that another machine relays.
func (m *Mesh) dialVia(ctx context.Context, via *peer, to uint64, h hello) (*call, error) {
	c, err := m.dial(ctx, m.addressOf(via), hello{To: to, For: via.ID}, dialTime)
	if err != nil {
		return nil, err
	}
	h.Via, h.For = via.ID, to
	return m.introduce(m.tie(via.ID, unbuffered(c.conn, c.r)), h)
}

// keepRelayed makes a relayed link to a machine that has none.
func (m *Mesh) keepRelayed(p, via *peer, kind int) {
	m.mu.Lock()
	linked := p.links[kind] != nil
	m.mu.Unlock()
	if linked {
		return
	}
	c, err := m.dialVia(p.ctx, via, p.ID, hello{Kind: kinds[kind]})
	if err == nil { // Otherwise the node is usually down.
		m.tasks.Go(func() { m.run(p, kind, c, via.ID) })
	}
}

// relay connects the machine that has asked for it with another one, until either side ends.
func (m *Mesh) relay(from net.Conn, r *bufio.Reader, machine uint64) {
	to, err := m.reach(machine)
	if err != nil {
		_ = m.say(from, hello{Error: err.Error()})
		return
	}
	defer m.hold(to)()
	if m.welcome(from) != nil {
		return
	}
	from = unbuffered(from, r)
	var back sync.WaitGroup
	back.Go(func() { pass(from, to) })
	pass(to, from)
	back.Wait()
}

// reach connects to a machine for another one.
func (m *Mesh) reach(machine uint64) (net.Conn, error) {
	m.mu.Lock()
	p := m.peers[machine]
	direct := p.direct()
	m.mu.Unlock()
	if !direct {
		return nil, errors.New("the relay has no link to it either")
	}
	conn, err := m.o.Network.Dial(m.stop, &net.Dialer{Timeout: silence}, "tcp", m.addressOf(p))
	if err != nil {
		return nil, fmt.Errorf("the relay: %w", err)
	}
	return m.tie(machine, conn), nil
}

// pass copies until an error, and then closes both connections. Its buffer is small, because each
// client of another machine may have such a connection.
func pass(to, from net.Conn) {
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 4<<10))
	_, _ = to.Close(), from.Close()
}
