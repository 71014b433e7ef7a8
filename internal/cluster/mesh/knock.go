package mesh

import (
	"encoding/json"
	"time"
)

// Of two machines, the one with the lower number makes the links. But it does not know a machine
// that has joined while it was down, and that machine may be the only one that could tell it. So
// the machine with the higher number knocks while it has no link.

// keepKnocking asks a machine to make the links, as long as there are none.
func (m *Mesh) keepKnocking(p *peer) {
	select {
	case <-m.started:
	case <-p.ctx.Done():
	}
	for {
		select {
		case <-time.After(lastRetry):
		case <-p.ctx.Done():
			return
		}
		if m.lacksLink(p) {
			m.knock(p)
		}
	}
}

func (m *Mesh) lacksLink(p *peer) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return p.links[forNodes] == nil && !p.avoided
}

// knock greets a machine once. It does not report that the machine is down.
func (m *Mesh) knock(p *peer) {
	h := hello{Request: json.RawMessage("{}"), For: p.ID, Knock: true}
	if c, err := m.dial(p.ctx, m.addressOf(p), h, dialTime); err == nil {
		release(c.r)
		_ = c.conn.Close()
	}
}

// answerKnock begins to connect to a machine of this cluster that has knocked.
func (m *Mesh) answerKnock(h *hello) {
	if m.o.Number == "" || h.Number != m.o.Number || h.Machine <= m.o.ID {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.peers[h.Machine] != nil || m.isUnlinked {
		return
	}
	p := m.addPeer(h.Machine)
	p.Address = h.Address
	m.connect(p)
}
