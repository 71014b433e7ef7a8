package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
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

// inquire sends a request to another machine, and decodes its answer.
func (p *Part) inquire(ctx context.Context, machine uint64, r request, answer any) error {
	conn, err := p.mesh.Open(ctx, machine, r)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return json.NewDecoder(conn).Decode(answer)
}

func (p *Part) runs(id string) bool {
	session, ok := p.b.Session(id, "")
	return ok && session.Internal()
}

// Members returns the machines that the cluster has, as this one knows them.
func (p *Part) Members() []replica.Member {
	if all := p.members.Load(); all != nil {
		return *all
	}
	return nil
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

// The errors of Drain, Resume and Remove.
var (
	ErrUnknown = errors.New("the cluster has no such node")
	ErrNeeded  = errors.New("the cluster needs the node")
)

// Drain moves the sessions and the data of a machine to others, and disconnects its clients within
// a time. Then the machine can be removed. Resume takes that back.
func (p *Part) Drain(id uint64, over time.Duration) error {
	return p.change(id, func(m *replica.Member, others []replica.Member) error {
		has := func(m replica.Member) bool { return !m.Leaving && !m.Front }
		if !slices.ContainsFunc(others, has) {
			return fmt.Errorf("%w: no other node is left to take its data", ErrNeeded)
		}
		m.Leaving, m.Over = true, over
		return p.set(*m)
	})
}

// Resume makes a machine take part again after Drain.
func (p *Part) Resume(id uint64) error {
	return p.change(id, func(m *replica.Member, _ []replica.Member) error {
		m.Leaving, m.Over = false, 0
		return p.set(*m)
	})
}

// Remove removes a machine that is lost or stalled, or that was drained.
func (p *Part) Remove(ctx context.Context, id uint64) error {
	return p.change(id, func(m *replica.Member, _ []replica.Member) error {
		if err := p.awaitRemovable(ctx, m); err != nil {
			return err
		}
		return p.settle(func(all []replica.Member) bool { return !has(all, id) },
			func() error { return p.replica.Remove(id) })
	})
}

// Balance makes all machines give sessions at once to those that should have them. Otherwise they
// wait some time, because clients must connect again.
func (p *Part) Balance(ctx context.Context) error {
	if p.replica == nil {
		return fmt.Errorf("%w: the broker is standalone, because cluster_name is not "+
			"set", ErrUnknown)
	}
	p.replica.Balance()
	ctx, cancel := context.WithTimeout(ctx, p.Timeouts.Ask)
	defer cancel()
	var asked sync.WaitGroup
	for _, m := range p.replica.Members() {
		if m.ID == p.id.Machine {
			continue
		}
		asked.Go(func() { // a machine that is lost leads nothing
			if conn, err := p.mesh.Open(ctx, m.ID, request{Balance: true}); err == nil {
				_ = conn.Close()
			}
		})
	}
	asked.Wait()
	return nil
}

func (p *Part) change(
	id uint64, fn func(m *replica.Member, others []replica.Member) error,
) error {
	if p.replica == nil {
		return fmt.Errorf("%w: the broker is standalone, because cluster_name is not "+
			"set", ErrUnknown)
	}
	all := p.replica.Members()
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == id })
	if i < 0 {
		return ErrUnknown
	}
	m := all[i]
	return fn(&m, slices.Delete(all, i, i+1))
}

func (p *Part) set(m replica.Member) error {
	return p.settle(func(all []replica.Member) bool { return slices.Contains(all, m) },
		func() error { return p.replica.Set(m) })
}

// settle proposes a change of the members until it is done. A proposal may get lost.
func (p *Part) settle(done func([]replica.Member) bool, propose func() error) error {
	for began := time.Now(); !done(p.replica.Members()); {
		hasQuorum := p.hasQuorum(p.replica.Health())
		if err := whyUnsettled(time.Since(began), p.Timeouts.Agree, hasQuorum); err != nil {
			return err
		}
		if err := propose(); err != nil {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-p.stop.Done():
			return errors.New("this node is stopping")
		}
	}
	return nil
}

// quorumPatience is how long a change of the members waits for a quorum.
const quorumPatience = 5 * time.Second

// whyUnsettled returns the error for a change that has waited so long, or nil if it may wait on.
// A cluster that is only slow can still make the change later.
func whyUnsettled(waited, longest time.Duration, hasQuorum bool) error {
	switch {
	case !hasQuorum && waited >= quorumPatience:
		return files.ErrTooFew
	case waited >= longest:
		return files.ErrUncertain
	}
	return nil
}

// nameOf returns the address of a machine, by which operators can tell it from the others.
func (p *Part) nameOf(id uint64) string {
	all := p.Members()
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == id })
	if i < 0 {
		return "another node"
	}
	return all[i].Address
}

// Settle makes files and documents equal, after the broker has read its files again.
func (p *Part) Settle() {
	ctx, cancel := context.WithTimeout(p.stop, p.Timeouts.Agree)
	defer cancel()
	p.Files.Settle(ctx)
}

// follow does what the members say about this machine. One that is removed stays drained.
func (p *Part) follow(all []replica.Member) {
	p.drainMu.Lock()
	defer p.drainMu.Unlock()
	me := replica.Member{Leaving: p.isRemoved(all)}
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == p.id.Machine })
	if i >= 0 && !me.Leaving {
		me = all[i]
	}
	switch {
	case me.Leaving && p.undrain == nil:
		ctx, cancel := context.WithCancel(p.stop)
		p.undrain = cancel
		p.log.Info("cluster: this node is draining, and refuses new clients")
		p.hasHandedOver.Store(false)
		p.wg.Go(func() { p.b.Drain(ctx, me.Over) })
		p.wg.Go(func() { p.finishDrain(ctx) })
	case !me.Leaving && p.undrain != nil:
		p.undrain()
		p.undrain = nil
		p.b.Resume()
		p.log.Info("cluster: this node accepts clients again")
	}
}

// finishDrain calls Handlers.Drained when the last client and the last replica have left.
func (p *Part) finishDrain(ctx context.Context) {
	isEmpty := func() bool {
		return p.started.Load() && p.replica.Copies() == 0 && p.b.Stats().Connections == 0
	}
	clock.Poll(ctx, stateInterval, isEmpty)
	if ctx.Err() != nil {
		return
	}
	if p.handlers.Drained != nil && !p.isRemoved(p.Members()) {
		if err := p.handlers.Drained(ctx); err != nil && ctx.Err() == nil {
			p.log.Error("cluster: other nodes do not list the offline clients of this one: " + err.Error())
		}
	}
	p.hasHandedOver.Store(ctx.Err() == nil)
}
