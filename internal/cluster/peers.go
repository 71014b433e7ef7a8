package cluster

import (
	"cmp"
	"context"
	"net"
	"slices"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// Peer is a machine of the cluster, for operators who use one machine to see and change all.
type Peer struct {
	ID     uint64
	Name   string // no other machine has the same
	Here   bool   // it is this one
	Linked bool   // it is connected with this one, or is it
}

// Peers returns the machines of the cluster in the order of their names, this one included. It is
// empty without a cluster.
func (p *Part) Peers() []Peer {
	members := p.Members()
	all := make([]Peer, len(members))
	for i := range members {
		m := &members[i]
		here := m.ID == p.id.Machine
		all[i] = Peer{
			ID: m.ID, Name: nameOf(m, members), Here: here, Linked: here || p.mesh.Linked(m.ID),
		}
	}
	slices.SortFunc(all, func(a, b Peer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Ask connects to another machine, whose Part gives the connection to its Answer.
func (p *Part) Ask(ctx context.Context, machine uint64) (net.Conn, error) {
	return p.mesh.Open(ctx, machine, request{Operator: true})
}

// nameOf returns the name of a machine. If others have the same, because they are processes of one
// computer, it has the port, or else it is the address.
func nameOf(m *replica.Member, all []replica.Member) string {
	_, port, _ := net.SplitHostPort(m.Address)
	name := m.Name
	for i := range all {
		if o := &all[i]; o.ID != m.ID && o.Name == m.Name {
			name = net.JoinHostPort(m.Name, port)
			if _, its, _ := net.SplitHostPort(o.Address); its == port {
				return m.Address
			}
		}
	}
	return name
}
