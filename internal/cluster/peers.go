package cluster

import (
	"cmp"
	"context"
	"net"
	"slices"

	"github.com/uniomq/unio/internal/cluster/peer"
)

// Peers returns the nodes of the cluster in the order of their names, this one included. It is
// empty without a cluster. A name is the host name, made unique by the port or the address.
func (p *Part) Peers() []peer.Peer {
	members := p.Members()
	all := make([]peer.Peer, len(members))
	for i := range members {
		m := &members[i]
		here := m.ID == p.identity.NodeID
		all[i] = peer.Peer{
			ID: m.ID, Name: displayName(m, members), Here: here, Linked: p.isLinked(m.ID),
			Leaving: m.Leaving,
		}
	}
	slices.SortFunc(all, func(a, b peer.Peer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Ask opens a connection to another node, which gives it to its Handlers.Answer.
func (p *Part) Ask(ctx context.Context, id uint64) (net.Conn, error) {
	return p.mesh.Open(ctx, id, request{Operator: true})
}
