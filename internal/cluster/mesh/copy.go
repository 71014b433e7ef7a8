package mesh

import (
	"errors"
	"slices"
)

// A copy of a node's disk has the node's id, but each process has a run number of its own. The
// process that has links keeps them, and its address. After a restart, the old links end within
// Silence.

// ErrCopy is the error for a process with the id of a node that is running.
var ErrCopy = errors.New("another process with the id of the caller is running")

// refusalError returns the error with which the other side has answered a greeting.
func refusalError(text string) error {
	if text == ErrCopy.Error() {
		return ErrCopy
	}
	return errors.New(text)
}

// isLinkedToOtherRun reports whether an open link to the node leads to a process with another run
// number. The lock is held.
func (p *peer) isLinkedToOtherRun(run uint64) bool {
	return slices.ContainsFunc(p.links[:], func(l *link) bool {
		return l != nil && l.run != run && !l.isClosed()
	})
}

// checkCopy returns ErrCopy if the caller has the ID of this node, or of a linked one, but another
// run number. Commands and nodes that are joining have no run number, and pass.
func (m *Mesh) checkCopy(h *hello) error {
	if h.Run == 0 || m.opts.Run == 0 {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[h.ID]
	if h.ID == m.opts.ID && h.Run != m.opts.Run || p != nil && p.isLinkedToOtherRun(h.Run) {
		return ErrCopy
	}
	return nil
}
