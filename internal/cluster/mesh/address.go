package mesh

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
)

// The list of members cannot be the only source of addresses: a node needs links to change its
// entry there. So the latest news of an address counts, whether it is a change of the list or a
// greeting. A node that has moved only has to reach the others, with any request.

// learnAddress takes the address of a known node from its greeting.
func (m *Mesh) learnAddress(h *hello) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[h.ID]; p != nil && h.Address != "" && !p.isLinkedToOtherRun(h.Run) {
		p.Address = h.Address
	}
}

// errWrongNode is the error if an address leads to another node than the one that has announced it.
var errWrongNode = errors.New("check cluster_address on both")

func wrongNode(found, expected uint64) error {
	return fmt.Errorf("node %d is at the address of node %d: %w", found, expected, errWrongNode)
}

// checkRecipient refuses a connection that was meant for another node. As a link it would replace
// the caller's real one, or this node's link to itself. A node that is in no cluster yet takes it,
// and so learns that there is one.
func (m *Mesh) checkRecipient(h *hello) error {
	switch {
	case m.opts.Number == "": // This node is in no cluster yet.
		return nil
	case h.For != 0 && h.For != m.opts.ID:
		return wrongNode(m.opts.ID, h.For)
	case h.Kind != "" && h.ID == m.opts.ID: // Only the hello of a link has a Kind.
		return errors.New("the caller has the id of this node")
	}
	return nil
}

// noteReachability records whether a direct connection has found a node at its address.
func (m *Mesh) noteReachability(p *peer, err error) {
	op, isNetwork := errors.AsType[*net.OpError](err)
	m.mu.Lock()
	defer m.mu.Unlock()
	p.dialled = true
	p.unreachable = isNetwork && op.Op == "dial" || errors.Is(err, errWrongNode)
}

// Unreachable reports whether a node has a link, but is not at the address that it has announced.
// It has made that link itself, and clients cannot be passed on to it.
func (m *Mesh) Unreachable(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[id]
	return p.hasDirectLink() && p.unreachable
}

// Unproven reports whether a node has a direct link, but Open has not found it at its address yet.
func (m *Mesh) Unproven(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[id]
	return p.hasDirectLink() && (!p.dialled || p.unreachable)
}

// ExchangeAddresses greets the node at an address, and asks for nothing. If it is a peer, each
// of the two then knows where the other one is.
func (m *Mesh) ExchangeAddresses(ctx context.Context, address string) error {
	// Both sides record the address in the other's hello.
	c, err := m.dial(ctx, address, hello{Request: json.RawMessage("{}")}, dialTimeout)
	if err != nil {
		return err
	}
	releaseReader(c.r)
	return c.conn.Close()
}
