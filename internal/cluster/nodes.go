package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/store"
)

// Node is what this node knows of one in its cluster.
type Node struct {
	replica.Member
	Here   bool
	*About // nil: it does not answer

	loss   string // why it has no link, if it has none
	linked bool
}

// About is the status that a node reports about itself.
type About struct {
	Self uint64 `json:"self,omitempty"` // its ID
	New  bool   `json:"new,omitempty"`  // it is in no cluster yet
	// KnownLevel is the highest cluster level of its program. Releases up to 0.6.0 omit it.
	KnownLevel int `json:"known_level,omitempty"`

	Leads   int `json:"leads"`  // groups of shards whose sessions it has
	Copies  int `json:"copies"` // groups of shards that are on its disk
	Moving  int `json:"moving"` // groups that it leads, and that move to other nodes
	Clients int `json:"clients"`
	Proxied int `json:"proxied,omitempty"` // clients whose sockets it has for an owner
	// HandsOver says that it is being drained, and Handlers.Drained has not returned yet.
	HandsOver bool `json:"hands_over,omitempty"`
	// Relayed are the nodes to which its direct link is broken.
	Relayed []uint64 `json:"relayed,omitempty"`
	// Unreachable are the linked nodes that it does not find at their addresses.
	Unreachable []uint64 `json:"unreachable,omitempty"`
	State       State    `json:"state,omitempty"`
	// CriticalZones are the zones that a group which the node leads cannot do without.
	CriticalZones []string `json:"critical_zones,omitempty"`
	// Linked are the members to which it has a link.
	Linked []uint64 `json:"linked,omitempty"`
	// Slow has its round trips that are too long, by the ID of the other node.
	Slow map[uint64]time.Duration `json:"slow,omitempty"`
	// IsBehind says that it has lacked the filters of some shards for long, though all have owners.
	IsBehind bool `json:"behind,omitempty"`
	// ClockError is how far its clock is ahead of the cluster's time, or 0 if they agree.
	ClockError time.Duration `json:"clock_error,omitempty"`
	// Description is what Handlers.Describe has returned.
	Description json.RawMessage `json:"description"`
}

// Groups is how many groups of shards there are.
const Groups = replica.Groups

// ShardsPerGroup is how many shards a group has.
const ShardsPerGroup = store.Shards / Groups

// Nodes requests the status of all members at once, and returns them in the order of their names.
// One that does not answer in time has no About. The result is empty without a cluster.
func (p *Part) Nodes(ctx context.Context) []Node {
	// There is no cluster, or the node is still opening its Raft logs and its store.
	if p.replica == nil || p.store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeouts.Request)
	defer cancel()
	members := slices.Clone(p.Members())
	// A node that was removed while it was down still has itself in its outdated list.
	if p.members.isRemoved(members) {
		members = slices.DeleteFunc(members,
			func(m replica.Member) bool { return m.ID == p.identity.NodeID })
	}
	all := make([]Node, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		all[i] = Node{Member: m, Here: m.ID == p.identity.NodeID, loss: p.describeLoss(m.ID)}
		// The displayed name is the host name, made unique by the port or the address.
		all[i].Name, all[i].linked = displayName(&m, members), p.isLinked(m.ID)
		wg.Go(func() { all[i].About = p.statusOf(ctx, m.ID) })
	}
	wg.Wait()
	slices.SortStableFunc(all, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return all
}

// Home returns the name of the node that has the stored session of a client id, as in Peers. It is
// empty if no node has the session, and without a cluster.
func (p *Part) Home(id string) string { return p.members.nameOf(p.ownerOf(id)) }

// ownerOf returns the ID of the node that owns the shard of a client id, and so has its stored
// session. It is 0 if there is none, and before Start has created the mesh.
func (p *Part) ownerOf(id string) uint64 {
	if p.mesh == nil {
		return 0
	}
	// The router names a node by its run number, which is new at each start, and 0 for none.
	switch run := p.router.Owner(store.ShardOf(id)); run {
	case 0:
		return 0
	case p.router.Node():
		return p.identity.NodeID
	default:
		return p.mesh.NodeOf(run)
	}
}

// Runs asks the node that has the stored session of a client id whether a program has opened it,
// such as a bridge.
func (p *Part) Runs(ctx context.Context, id string) (bool, error) {
	owner := p.ownerOf(id)
	if owner == p.identity.NodeID {
		return p.runsHere(id), nil
	}
	var runs bool
	err := p.requests.query(ctx, owner, request{Program: &id}, &runs)
	return runs, err
}

// runsHere reports whether a program of this node, such as a bridge, has opened a session.
func (p *Part) runsHere(id string) bool {
	session, ok := p.broker.Session(id, "")
	return ok && session.Internal()
}

// Counts returns the numbers of routing.Node.Counts; without a cluster they are 0.
func (p *Part) Counts() (nodes, linked, shards int) {
	if p.router == nil {
		return 0, 0, 0
	}
	return p.router.Counts()
}

// Gaps returns the numbers of routing.Node.Gaps; without a cluster they are 0.
func (p *Part) Gaps() (clients, shared int64) {
	if p.router == nil {
		return 0, 0
	}
	return p.router.Gaps()
}

// Differences returns how often the data of another node was not equal to that of this one.
func (p *Part) Differences() int64 {
	if p.replica == nil {
		return 0
	}
	return p.replica.Differences()
}

// statusOf returns the status of a node, which may be this one. It is nil if that node does not
// answer.
func (p *Part) statusOf(ctx context.Context, id uint64) *About {
	if id == p.identity.NodeID {
		return p.ownStatus()
	}
	a := new(About)
	// Another node may have the member's address now.
	if p.requests.query(ctx, id, request{About: true}, a) != nil || a.Self != id {
		return nil
	}
	return a
}

// ownStatus returns what this node reports about itself to operators and to other nodes.
func (p *Part) ownStatus() *About {
	description, err := json.Marshal(p.handlers.Describe())
	if err != nil {
		// The rest of the status is still reported.
		description = []byte("{}")
	}
	state, _ := p.State()
	return &About{
		Self: p.identity.NodeID, KnownLevel: p.own.knownLevel(),
		State: state, CriticalZones: p.replica.CriticalZones(),
		Unreachable: p.members.idsWhere(p.mesh.Unreachable),
		Linked:      p.members.idsWhere(p.mesh.Linked),
		Slow:        p.slowLinks(), ClockError: p.router.Pulse().ClockError(),
		Leads: p.replica.Leads(), Copies: p.replica.Copies(), Moving: p.replica.Moving(),
		Proxied:   p.broker.Proxied(),
		HandsOver: p.broker.Draining() && !p.drainer.hasHandedOver.Load(),
		Clients:   int(p.broker.Stats().Connections), Description: description,
		Relayed: p.relayed(), IsBehind: p.isBehind(),
	}
}

// isBehind returns About.IsBehind. The round trips do not show that state: the owners send the
// filters in portions, and so pings pass between them.
func (p *Part) isBehind() bool {
	if p.router.Blocking() == 0 {
		return false
	}
	h, ok := p.Health()
	return ok && h.Quorum && h.WithoutQuorum == 0
}

// roundTrips returns the round trips to the linked members, by their IDs.
func (p *Part) roundTrips() map[uint64]routing.RoundTrip {
	all := make(map[uint64]routing.RoundTrip)
	for run, trip := range p.router.Pulse().RoundTrips() {
		// The router names nodes by their run numbers. The ID is 0 if the mesh does not know the
		// run.
		if id := p.mesh.NodeOf(run); id != 0 {
			all[id] = trip
		}
	}
	return all
}

// slowLinks returns the round trips that are long enough to be named in the status, by the ID of
// the other node.
func (p *Part) slowLinks() map[uint64]time.Duration {
	slow := make(map[uint64]time.Duration)
	for id, trip := range p.roundTrips() {
		if trip.Time > slowRoundTrip {
			slow[id] = trip.Time
		}
	}
	return slow
}
