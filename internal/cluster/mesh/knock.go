package mesh

import (
	"encoding/json"
	"time"
)

// Of two nodes, the one with the lower ID makes the links. But it does not know a node
// that has joined while it was down, and that node may be the only one that could tell it. So
// the node with the higher ID knocks while it has no link.

// keepKnocking greets a node with a lower ID once a second while there is no link to it, so that it
// learns of this node and dials. It returns when that node is removed, or the Mesh closes.
func (m *Mesh) keepKnocking(p *peer) {
	select {
	case <-m.started: // Start was called.
	case <-p.ctx.Done():
	}
	for {
		select {
		case <-time.After(lastRetry): // That is one second.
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

// answerKnock begins to dial a node that has knocked, if it is of this cluster, has a higher ID,
// and is not known yet.
func (m *Mesh) answerKnock(h *hello) {
	// Number identifies the cluster, and is empty while this node is in none.
	if m.opts.Number == "" || h.Number != m.opts.Number || h.ID <= m.opts.ID {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.peers[h.ID] != nil || m.isUnlinked { // After Unlink, no link is made any more.
		return
	}
	p := m.addPeer(h.ID)
	p.Address = h.Address
	m.startDialling(p)
}
