package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// The errors of Drain, Resume and Remove.
var (
	ErrUnknown = errors.New("the cluster has no such node")
	ErrNeeded  = errors.New("the cluster needs the node")
)

// errStandalone is the error of a change of the members on a broker without a cluster.
var errStandalone = fmt.Errorf("%w: the broker is standalone, because cluster_name is not set",
	ErrUnknown)

// Drain moves the sessions and the data of a node to others, and disconnects its clients within a
// time. Then the node can be removed. Resume takes that back. Drain only marks the node as leaving
// in the list of members, and all nodes act on that.
func (p *Part) Drain(id uint64, over time.Duration) error {
	m, others, err := p.findMember(id)
	if err != nil {
		return err
	}
	// A front node only serves clients, and stores no data.
	takesData := func(m replica.Member) bool { return !m.Leaving && !m.Front }
	if !slices.ContainsFunc(others, takesData) {
		return fmt.Errorf("%w: no other node is left to take its data", ErrNeeded)
	}
	// Over is the time within which the node disconnects its clients. set waits until the cluster
	// has accepted the entry.
	m.Leaving, m.Over = true, over
	return p.editor.set(m)
}

// Resume makes a node take part again after Drain.
func (p *Part) Resume(id uint64) error {
	m, _, err := p.findMember(id)
	if err != nil {
		return err
	}
	m.Leaving, m.Over = false, 0
	return p.editor.set(m)
}

// Remove removes a node that is lost or stalled, or that was drained.
func (p *Part) Remove(ctx context.Context, id uint64) error {
	m, _, err := p.findMember(id)
	if err != nil {
		return err
	}
	if err := p.awaitRemovable(ctx, &m); err != nil {
		return err
	}
	return p.editor.remove(id)
}

// findMember returns the member with an ID, and all others. The error wraps ErrUnknown.
func (p *Part) findMember(id uint64) (m replica.Member, others []replica.Member, _ error) {
	if p.replica == nil {
		return m, nil, errStandalone
	}
	all := p.replica.Members()
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == id })
	if i < 0 {
		return m, nil, ErrUnknown
	}
	m = all[i]
	return m, slices.Delete(all, i, i+1), nil
}

// Balance makes all nodes give sessions at once to those that should have them. Otherwise they
// wait some time, because clients must connect again.
func (p *Part) Balance(ctx context.Context) error {
	// Only a node of a cluster has a replica.
	if p.replica == nil {
		return errStandalone
	}
	// The leader of a Raft group owns the sessions of its shards. This node begins to hand over the
	// groups that others should lead, and the request makes each other node do so.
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
