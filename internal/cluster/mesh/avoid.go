package mesh

import "errors"

var errAvoided = errors.New("the direct link is too slow")

// Avoid ends the direct links to a machine, and allows none until Readmit. A third machine may
// relay them, and Open still works.
func (m *Mesh) Avoid(machine uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[machine]
	if p == nil {
		return
	}
	p.avoided = true
	for _, l := range p.links {
		if l != nil && l.via == 0 {
			go l.close() // TLS says goodbye, and may wait for that.
		}
	}
}

// Readmit ends the effect of Avoid.
func (m *Mesh) Readmit(machine uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[machine]; p != nil {
		p.avoided = false
	}
}

// Avoids reports whether Avoid applies to a machine.
func (m *Mesh) Avoids(machine uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[machine]
	return p != nil && p.avoided
}

// checkAvoided refuses the greeting for a direct link from a machine that is avoided.
func (m *Mesh) checkAvoided(h *hello) error {
	if h.Kind != "" && h.Via == 0 && m.Avoids(h.Machine) {
		return errAvoided
	}
	return nil
}
