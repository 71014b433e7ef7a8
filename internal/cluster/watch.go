package cluster

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// watchMembers runs until the part stops. In each round it logs what has changed in the cluster,
// checks that linked members are at their addresses, and invites whoever is at the address of a
// lost one. At most one such contact with a member is under way. An invitation makes a new node at
// that address, such as the member after the loss of its disk, join this cluster instead of
// creating another one.
func (p *Part) watchMembers() {
	t := time.NewTicker(p.Timeouts.Watch)
	defer t.Stop()
	var contacting sync.Map // by the ID of a member
	changes := newFactLogger(p.log)
	for warned := false; ; {
		select {
		case <-t.C:
		case <-p.stop.Done():
			return
		}
		all := p.Members()
		// The warning is given once, and only when there are other nodes to be split from.
		if !warned && len(all) > 1 {
			warned = true
			p.warnOfFounding()
		}
		// Facts are the current states of the quorum, the shards, each member and the clock.
		changes.logChanges(time.Now(), p.facts(all))
		for _, m := range all {
			contact := func(m *replica.Member) { p.greeter.invite(p.stop, m) }
			switch {
			// The member has a link, but this node has not yet dialled its address with success.
			case p.mesh.Unproven(m.ID):
				// The empty request makes the mesh find out whether the member is at its address.
				contact = func(m *replica.Member) { p.requests.notify(p.stop, m.ID, request{}) }
			case p.isLinked(m.ID): // It needs no invitation.
				continue
			}
			if _, busy := contacting.LoadOrStore(m.ID, nil); !busy {
				p.wg.Go(func() {
					defer contacting.Delete(m.ID)
					contact(&m)
				})
			}
		}
	}
}

// isLinked reports whether a member is this node, or has a link to it.
func (p *Part) isLinked(id uint64) bool { return id == p.identity.NodeID || p.mesh.Linked(id) }

// describeLoss returns why a member has no link, as the rest of a sentence about it.
func (p *Part) describeLoss(id uint64) string {
	return p.greeter.describeLoss(id, p.mesh.Avoids(id))
}

// warnOfFounding warns if nothing would tell this node of its cluster after the loss of its folder:
// it has no seeds, and without the secret it cannot be invited.
func (p *Part) warnOfFounding() {
	seeds, founds := seedsOf(p.cfg, p.own.address)
	if founds && len(seeds) == 0 && p.meshOptions.TLS != nil && p.cfg.Cluster.SecretFile == "" {
		p.log.Warn(fmt.Sprintf("cluster: if %s is ever lost, this node creates a second cluster. "+
			"Prevent that with the line 'cluster_bootstrap false'", p.cfg.ClusterFolder()))
	}
}

// greetSeeds looks for lost members at the addresses in cluster_seed, until the part stops.
//
// A node with a new address returns without this, because it invites each member to which it has
// no link, and that greeting has its address. The seeds are for members that have all moved, so
// that none of them knows where another one is.
func (p *Part) greetSeeds() {
	// seedsOf leaves out this node's own address.
	seeds, _ := seedsOf(p.cfg, p.own.address)
	isLost := func(m replica.Member) bool { return !p.isLinked(m.ID) }
	t := time.NewTicker(p.Timeouts.JoinRetry)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-p.stop.Done():
			return
		}
		if !slices.ContainsFunc(p.Members(), isLost) {
			continue
		}
		var greeting sync.WaitGroup
		for _, seed := range seeds {
			// If a member answers, both meshes learn the other's address, and can link again.
			greeting.Go(func() { _ = p.mesh.ExchangeAddresses(p.stop, seed) }) // it may be down
		}
		greeting.Wait()
	}
}
