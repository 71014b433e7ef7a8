package mesh

import (
	"net"
	"time"
)

// Only links, the lasting connections between two nodes, have heartbeats. The other connections of
// a node that loses its power would stay open for minutes. So they are tied to its link, and end if
// that stays away.

// linger is how long a tied connection outlives the direct link to its node. At 1.5 seconds, it is
// longer than the longest pause before that link is dialled again.
const linger = 3 * defaultSilence / 2

// tied is a connection that ends with the link to a node.
type tied struct {
	net.Conn
	p *peer
}

// tie returns a connection that is closed if the direct link to a node ends and does not come back
// soon. For an unknown node it returns conn itself.
func (m *Mesh) tie(id uint64, conn net.Conn) net.Conn {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[id]
	if p == nil {
		return conn
	}
	t := &tied{conn, p}
	p.tied.Store(t, nil)
	return t
}

func (t *tied) Close() error {
	t.p.tied.Delete(t)
	return t.Conn.Close()
}

// closeTiedLater closes the connections that are tied to a node after the time linger, unless its
// direct link is back by then. If that link has ended again meanwhile, the later call decides. The
// lock is held.
func (m *Mesh) closeTiedLater(p *peer) {
	p.breaks++
	breaks := p.breaks
	time.AfterFunc(linger, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if p.hasDirectLink() || p.breaks != breaks {
			return
		}
		for t := range p.tied.Range {
			go func() { _ = t.(*tied).Close() }() // Closing TLS writes, and so may wait.
		}
	})
}
