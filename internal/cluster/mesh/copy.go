package mesh

import (
	"errors"
	"slices"
)

// A copy of a node's disk has the node's id, but each process has a number of its own. The process
// that has links keeps them, and its address. After a restart, the old links end within Silence.

// ErrCopy is the error for a process with the id of a node that is running.
var ErrCopy = errors.New("another process with the id of the caller is running")

// refusal returns the error with which the other side has answered a greeting.
func refusal(text string) error {
	if text == ErrCopy.Error() {
		return ErrCopy
	}
	return errors.New(text)
}

// runsAsOther reports whether a link leads to another process than one with a number. The lock is
// held.
func (p *peer) runsAsOther(node uint64) bool {
	return slices.ContainsFunc(p.links[:], func(l *link) bool {
		return l != nil && l.node != node && !l.isClosed()
	})
}

// checkCopy refuses the greeting of a copy of this node, or of one that has a link. Commands and
// nodes that are joining have no number.
func (m *Mesh) checkCopy(h *hello) error {
	if h.Node == 0 || m.o.Node == 0 {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[h.Machine]
	if h.Machine == m.o.ID && h.Node != m.o.Node || p != nil && p.runsAsOther(h.Node) {
		return ErrCopy
	}
	return nil
}
