package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/store"
)

// Machine is what this machine knows of one in its cluster.
type Machine struct {
	replica.Member
	Here   bool
	*About // nil: it does not answer

	loss   string // see Part.loss
	linked bool
}

// About is what a machine says of itself.
type About struct {
	Self uint64 `json:"self,omitempty"` // its ID; 0: a node of level 1
	New  bool   `json:"new,omitempty"`  // it is in no cluster yet

	Leads   int `json:"leads"`  // groups of shards whose sessions it has
	Copies  int `json:"copies"` // groups of shards that are on its disk
	Moving  int `json:"moving"` // groups that it leads, and that move to other machines
	Clients int `json:"clients"`
	Proxied int `json:"proxied,omitempty"` // clients whose sockets it has for an owner
	// HandsOver says that it is being drained, and Handlers.Drained has not returned yet.
	HandsOver bool `json:"hands_over,omitempty"`
	// Relayed are the nodes to which its direct link is broken.
	Relayed []uint64 `json:"relayed,omitempty"`
	// Unreachable are the linked nodes that it does not find at their addresses.
	Unreachable []uint64 `json:"unreachable,omitempty"`
	// State is empty for a node before level 5.
	State State `json:"state,omitempty"`
	// CriticalZones are the zones that a group which the node leads cannot do without.
	CriticalZones []string `json:"critical_zones,omitempty"`
	// Linked are the members to which it has a link. It is empty for a node before level 6.
	Linked []uint64 `json:"linked,omitempty"`
	// Slow has its round trips that are too long, by the ID of the other node.
	Slow map[uint64]time.Duration `json:"slow,omitempty"`
	// ClockError is how far its clock is ahead of the cluster's time, or 0 if they agree.
	ClockError time.Duration `json:"clock_error,omitempty"`
	// Description is what Handlers.Describe has returned.
	Description json.RawMessage `json:"description"`
}

// Groups is how many groups of shards there are.
const Groups = replica.Groups

// ShardsPerGroup is how many shards a group has.
const ShardsPerGroup = store.Shards / Groups

// Machines returns the machines of the cluster, in the order of their names. It is empty without a
// cluster.
func (p *Part) Machines(ctx context.Context) []Machine {
	if p.replica == nil || p.store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeouts.Ask)
	defer cancel()
	members := p.replica.Members()
	if p.isRemoved(members) {
		members = slices.DeleteFunc(members,
			func(m replica.Member) bool { return m.ID == p.id.Machine })
	}
	all := make([]Machine, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		all[i] = Machine{Member: m, Here: m.ID == p.id.Machine, loss: p.loss(m.ID)}
		all[i].Name, all[i].linked = nameOf(&m, members), p.linked(m.ID)
		asked.Go(func() { all[i].About = p.ask(ctx, m.ID) })
	}
	asked.Wait()
	slices.SortStableFunc(all, func(a, b Machine) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return all
}

// Home returns the name of the machine that has the stored session of a client id, as in Peers. It
// is empty if no machine has the session, and without a cluster.
func (p *Part) Home(id string) string {
	all := p.Members()
	home := p.home(id)
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == home })
	if i < 0 {
		return ""
	}
	return nameOf(&all[i], all)
}

// home returns the machine that has the stored session of a client id; 0: there is none.
func (p *Part) home(id string) uint64 {
	if p.mesh == nil {
		return 0
	}
	switch node := p.node.Owner(store.ShardOf(id)); node {
	case 0:
		return 0
	case p.node.Node():
		return p.id.Machine
	default:
		return p.mesh.Machine(node)
	}
}

// Runs asks the machine that has the stored session of a client id whether a program has opened it,
// such as a bridge.
func (p *Part) Runs(ctx context.Context, id string) (bool, error) {
	home := p.home(id)
	if home == p.id.Machine {
		return p.runs(id), nil
	}
	var runs bool
	err := p.inquire(ctx, home, request{Program: &id}, &runs)
	return runs, err
}

func (p *Part) runs(id string) bool {
	session, ok := p.b.Session(id, "")
	return ok && session.Internal()
}

// Counts returns the numbers of cluster.Node.Counts; without a cluster they are 0.
func (p *Part) Counts() (machines, linked, shards int) {
	if p.node == nil {
		return 0, 0, 0
	}
	return p.node.Counts()
}

// Gaps returns the numbers of cluster.Node.Gaps; without a cluster they are 0.
func (p *Part) Gaps() (clients, shared int64) {
	if p.node == nil {
		return 0, 0
	}
	return p.node.Gaps()
}

// Differences returns how often the data of another machine was not equal to that of this one.
func (p *Part) Differences() int64 {
	if p.replica == nil {
		return 0
	}
	return p.replica.Differences()
}

// ask asks a machine about itself. It returns nil without an answer.
func (p *Part) ask(ctx context.Context, id uint64) *About {
	if id == p.id.Machine {
		return p.about()
	}
	conn, err := p.mesh.Open(ctx, id, request{About: true})
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	a := new(About)
	if json.NewDecoder(conn).Decode(a) != nil || !a.is(id) {
		return nil
	}
	return a
}

// is reports whether a member has answered, and not another node that has its address now.
func (a *About) is(id uint64) bool { return a.Self == id || a.Self == 0 }

func (p *Part) about() *About {
	description, err := json.Marshal(p.handlers.Describe())
	if err != nil {
		description = []byte("{}")
	}
	state, _ := p.State()
	return &About{
		Self: p.id.Machine, State: state, CriticalZones: p.replica.CriticalZones(),
		Unreachable: p.unreachable(), Linked: p.linkedMembers(), Slow: p.slowLinks(),
		ClockError: p.node.Pulse().ClockError(),
		Leads:      p.replica.Leads(), Copies: p.replica.Copies(), Moving: p.replica.Moving(),
		Proxied: p.b.Proxied(), HandsOver: p.b.Draining() && !p.hasHandedOver.Load(),
		Clients: int(p.b.Stats().Connections), Description: description, Relayed: p.relayed(),
	}
}
