package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

// If two nodes cannot reach each other, a third one relays their connections. It only copies bytes:
// TLS and the greeting are between the two. A link is one of the lasting connections between two
// nodes, of which there are several kinds. That of the routing stands for all of them.

// Via returns the node that relays the link to another one; 0: the link is direct, or there is
// none.
func (m *Mesh) Via(id uint64) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[id]; p != nil && p.links[forRouting] != nil {
		return p.links[forRouting].via
	}
	return 0
}

// hasDirectLink reports whether a node has a link that nobody relays. The lock is held. p may be
// nil.
func (p *peer) hasDirectLink() bool {
	return p != nil && p.links[forRouting] != nil && p.links[forRouting].via == 0
}

// relayFor returns any node that could relay a link to p, or nil.
func (m *Mesh) relayFor(p *peer) *peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, other := range m.peers { // The order is random, so each gets its turn.
		if other != p && other.hasDirectLink() {
			return other
		}
	}
	return nil
}

// dialVia connects to the node to by way of the node via. It greets the relay first, and then the
// target through it, with h.
func (m *Mesh) dialVia(ctx context.Context, via *peer, to uint64, h hello) (*greetedConn, error) {
	c, err := m.dial(ctx, m.addressOf(via), hello{To: to, For: via.ID}, dialTimeout)
	if err != nil {
		return nil, err
	}
	h.Via, h.For = via.ID, to
	return m.exchangeHellos(m.tie(via.ID, unbuffered(c.conn, c.r)), h)
}

// keepRelayed makes a link of one kind to p by way of via, unless p has one. It does not wait for
// the link to end.
func (m *Mesh) keepRelayed(p, via *peer, kind int) {
	m.mu.Lock()
	linked := p.links[kind] != nil
	m.mu.Unlock()
	if linked {
		return
	}
	c, err := m.dialVia(p.ctx, via, p.ID, hello{Kind: kinds[kind]})
	if err == nil { // Otherwise the node is usually down.
		m.tasks.Go(func() { m.runLink(p, kind, c, via.ID) })
	}
}

// relay connects the node that has requested it with the node id, and copies bytes in both
// directions until either side ends. r has what was read from the caller beyond its hello.
func (m *Mesh) relay(from net.Conn, r *bufio.Reader, id uint64) {
	to, err := m.dialForRelay(id)
	if err != nil {
		// The caller gets the reason, if it is still there.
		_ = m.writeHello(from, hello{Error: err.Error()})
		return
	}
	defer m.track(to)()             // The connection is closed on return, or when the Mesh closes.
	if m.acceptHello(from) != nil { // The caller has gone.
		return
	}
	from = unbuffered(from, r) // Its reads return what r has first.
	var back sync.WaitGroup
	back.Go(func() { copyAndClose(from, to) })
	copyAndClose(to, from)
	back.Wait()
}

// dialForRelay opens a plain connection to a node, on which another one will greet it. It fails
// unless this node has a direct link there.
func (m *Mesh) dialForRelay(id uint64) (net.Conn, error) {
	m.mu.Lock()
	p := m.peers[id]
	direct := p.hasDirectLink()
	m.mu.Unlock()
	if !direct {
		return nil, errors.New("the relay has no link to it either")
	}
	// The timeout is shorter than dialTimeout, for which the caller waits for the answer.
	dialer := &net.Dialer{Timeout: defaultSilence}
	conn, err := m.opts.Network.Dial(m.stop, dialer, "tcp", m.addressOf(p))
	if err != nil {
		return nil, fmt.Errorf("the relay: %w", err)
	}
	return m.tie(id, conn), nil // It is closed if the link to that node stays away.
}

// copyAndClose copies until an error, and then closes both connections. Its buffer is small,
// because each client of another node may have such a connection.
func copyAndClose(to, from net.Conn) {
	// The wrappers hide ReadFrom and WriteTo, with which CopyBuffer would not use the buffer.
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 4<<10))
	_, _ = to.Close(), from.Close()
}
