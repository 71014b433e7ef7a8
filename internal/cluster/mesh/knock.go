package mesh

import (
	"encoding/json"
	"time"
)

// Of two nodes, the one with the lower number makes the links. But it does not know a node
// that has joined while it was down, and that node may be the only one that could tell it. So
// the node with the higher number knocks while it has no link.

// keepKnocking asks a node to make the links, as long as there are none.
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
	return p.links[forRouting] == nil && !p.avoided
}

// knock greets a node once. It does not report that the node is down.
func (m *Mesh) knock(p *peer) {
	h := hello{Request: json.RawMessage("{}"), For: p.ID, Knock: true}
	if c, err := m.dial(p.ctx, m.addressOf(p), h, dialTimeout); err == nil {
		releaseReader(c.r)
		_ = c.conn.Close()
	}
}

// answerKnock begins to connect to a node of this cluster that has knocked.
func (m *Mesh) answerKnock(h *hello) {
	if m.opts.Number == "" || h.Number != m.opts.Number || h.ID <= m.opts.ID {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.peers[h.ID] != nil || m.isUnlinked {
		return
	}
	p := m.addPeer(h.ID)
	p.Address = h.Address
	m.startDialling(p)
}
