package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/files"
)

// The errors of Drain, Resume and Remove.
var (
	ErrUnknown = errors.New("the cluster has no such node")
	ErrNeeded  = errors.New("the cluster needs the node")
)

// Drain moves the sessions and the data of a node to others, and disconnects its clients within
// a time. Then the node can be removed. Resume takes that back.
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

// Resume makes a node take part again after Drain.
func (p *Part) Resume(id uint64) error {
	return p.change(id, func(m *replica.Member, _ []replica.Member) error {
		m.Leaving, m.Over = false, 0
		return p.set(*m)
	})
}

// Remove removes a node that is lost or stalled, or that was drained.
func (p *Part) Remove(ctx context.Context, id uint64) error {
	return p.change(id, func(m *replica.Member, _ []replica.Member) error {
		if err := p.awaitRemovable(ctx, m); err != nil {
			return err
		}
		return p.settle(func(all []replica.Member) bool { return !hasMember(all, id) },
			func() error { return p.replica.Remove(id) })
	})
}

// Balance makes all nodes give sessions at once to those that should have them. Otherwise they
// wait some time, because clients must connect again.
func (p *Part) Balance(ctx context.Context) error {
	if p.replica == nil {
		return fmt.Errorf("%w: the broker is standalone, because cluster_name is not "+
			"set", ErrUnknown)
	}
	p.replica.Balance()
	ctx, cancel := context.WithTimeout(ctx, p.Timeouts.Request)
	defer cancel()
	var wg sync.WaitGroup
	for _, m := range p.replica.Members() {
		if m.ID == p.identity.NodeID {
			continue
		}
		// A node that cannot be reached leads nothing, so it has nothing to give away.
		wg.Go(func() { p.requests.notify(ctx, m.ID, request{Balance: true}) })
	}
	wg.Wait()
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

// quorumTimeout is how long a change of the members waits for a quorum.
const quorumTimeout = 5 * time.Second

// whyUnsettled returns the error for a change that has waited so long, or nil if it may wait on.
// A cluster that is only slow can still make the change later.
func whyUnsettled(waited, longest time.Duration, hasQuorum bool) error {
	switch {
	case !hasQuorum && waited >= quorumTimeout:
		return files.ErrTooFew
	case waited >= longest:
		return files.ErrUncertain
	}
	return nil
}

// letIn adds a node to the cluster, and waits for that.
func (p *Part) letIn(m replica.Member) error {
	host, _, err := net.SplitHostPort(m.Address)
	if err != nil || strings.TrimSpace(host) == "" {
		return fmt.Errorf(
			"its address is %q, expected a host and a port: set cluster_address there",
			m.Address,
		)
	}
	if level := p.replica.Level(); m.Level < level {
		return fmt.Errorf(
			"the cluster uses format level %d, and the new node supports only %d: install a "+
				"newer version of Unio there",
			level,
			m.Level,
		)
	}
	all := p.replica.Members()
	m.Grows = replica.Grows(all)
	if !p.members.supports(clusterlevel.Reports) {
		m.Replicas = 0 // see announce
	}
	for _, old := range all {
		if old.ID != m.ID && old.Address == m.Address {
			if err := p.replace(&old, m); err != nil {
				return err
			}
		}
	}
	return p.settle(func(all []replica.Member) bool { return hasMember(all, m.ID) },
		func() error { return p.replica.Set(m) })
}

// replace gives the place of a member to a new node at the same address. That one has lost its
// disk, or has forgotten the cluster.
func (p *Part) replace(old *replica.Member, m replica.Member) error {
	if old.ID == p.identity.NodeID || p.mesh.Linked(old.ID) {
		return fmt.Errorf("its address %s belongs to a running node: set cluster_address there",
			m.Address)
	}
	err := p.settle(func(all []replica.Member) bool { return !hasMember(all, old.ID) },
		func() error { return p.replica.Replace(old.ID, m) })
	if err == nil {
		p.log.Warn(fmt.Sprintf("cluster: %s is back without its data: node %d replaces node %d",
			m.Address, m.ID, old.ID))
	}
	return err
}
