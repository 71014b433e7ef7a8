package mesh

import "errors"

var errAvoided = errors.New("the direct link is too slow")

// Avoid ends the direct links to a node that is too slow, and allows none until Readmit. Links are
// the lasting connections. A third node may relay them, and Open still makes connections for single
// requests.
func (m *Mesh) Avoid(id uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[id]
	if p == nil {
		return
	}
	p.avoided = true // No direct link is dialled or accepted while this is set.
	for _, l := range p.links {
		if l != nil && l.via == 0 { // Nobody relays this link.
			go l.close() // Closing TLS writes, and so may wait.
		}
	}
}

// Readmit ends the effect of Avoid.
func (m *Mesh) Readmit(id uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[id]; p != nil {
		p.avoided = false
	}
}

// Avoids reports whether Avoid applies to a node.
func (m *Mesh) Avoids(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[id]
	return p != nil && p.avoided
}

// checkAvoided refuses the greeting for a direct link from a node that is avoided.
func (m *Mesh) checkAvoided(h *hello) error {
	if h.Kind != "" && h.Via == 0 && m.Avoids(h.ID) {
		return errAvoided
	}
	return nil
}
