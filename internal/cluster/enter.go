package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
)

// enter makes this node one of a cluster. It asks the seeds to let it in, and the members that
// invite it. If it may begin a cluster, it does so once all seeds have said that there is none, and
// nobody has called. ADR 85 tells why.
func (p *Part) enter(o *mesh.Options) (*identity, error) {
	id := &identity{NodeID: randomID()}
	seeds, founds := seedsOf(p.cfg, p.address)
	if !founds {
		if err := p.mayJoin(len(seeds) > 0, o.TLS != nil); err != nil {
			return nil, err
		}
	}
	l := openLobby(*o, id.NodeID)
	defer l.close()
	defer p.outside.Store(nil)
	p.outside.Store(new("looking for its cluster"))
	for began := time.Now(); ; {
		listened := time.Since(began) >= p.Timeouts.Founding
		members, why := p.findMembers(o, id, l.seeds(seeds))
		if founds && (len(members) > 0 || l.contacted.Load()) {
			founds = false
			if err := checkEmpty(p.cfg); err != nil {
				return nil, fmt.Errorf("other nodes have already created it: %w", err)
			}
		}
		for _, member := range members {
			if why = p.join(o, id, member); why == nil {
				return id, discardEmptyStore(p.cfg)
			}
		}
		switch {
		case founds && why == nil && listened:
			p.log.Info(fmt.Sprintf("cluster %s: this node creates it", o.Cluster))
			return founder(id.NodeID), nil
		case founds && why != nil:
			p.waitOutside(fmt.Sprintf("cluster %s: this node creates it once all other seeds "+
				"have reported that none exists. Start them. Remove them from cluster_seed only "+
				"if the cluster is new: %v",
				o.Cluster, why))
		case !founds:
			p.waitOutside(fmt.Sprintf("cluster %s: no node has admitted this one yet: %v",
				o.Cluster, cmp.Or(why, errNoSeed)))
		}
		select {
		case <-time.After(p.Timeouts.JoinRetry):
		case <-p.healthy.Done():
			return nil, fmt.Errorf("stopped while waiting to join the cluster: %w",
				context.Cause(p.healthy))
		}
	}
}

// waitOutside tells the log, and those who ask, why this node is in no cluster yet.
func (p *Part) waitOutside(why string) {
	p.outside.Store(&why)
	p.log.Info(why)
}

var errNoSeed = errors.New("no seed is in the cluster. Start the first one, or name a member in " +
	"cluster_seed")

// mayJoin returns why a new node that begins no cluster cannot join one either.
func (p *Part) mayJoin(seeds, secret bool) error {
	c := &p.cfg.Cluster
	switch err := checkEmpty(p.cfg); {
	case err != nil, seeds:
		return err
	case !c.Data:
		return errors.New("cluster_data is false, so this node cannot create a cluster: name a " +
			"data node in cluster_seed")
	case !secret && !c.Insecure:
		return fmt.Errorf("%s is empty, and cluster_bootstrap is false: this node has lost its "+
			"data. Run 'unio cluster token' on another node, and 'unio cluster join --force' "+
			"here. If there is no other one, 'unio db restore' or cluster_bootstrap true creates "+
			"a new cluster", p.cfg.ClusterFolder())
	}
	return nil // the members invite it
}

// findMembers returns the seeds that are in a cluster. The error is that of one that has not
// answered.
func (p *Part) findMembers(o *mesh.Options, id *identity, seeds []string) ([]string, error) {
	answers, errs := make([]About, len(seeds)), make([]error, len(seeds))
	var wg sync.WaitGroup
	for i, seed := range seeds {
		wg.Go(func() {
			errs[i] = p.call(o, id.NodeID, seed, request{About: true}, &answers[i])
		})
	}
	wg.Wait()
	var members []string
	for i, seed := range seeds {
		if errs[i] == nil && !answers[i].New {
			members = append(members, seed)
		}
	}
	return members, cmp.Or(errs...)
}

// join asks a member to let this node in.
func (p *Part) join(o *mesh.Options, id *identity, seed string) error {
	var a joinAnswer
	me := p.ownMember(id.NodeID)
	if err := p.call(o, id.NodeID, seed, request{Join: &me}, &a); err != nil {
		return err
	}
	if a.Error != "" {
		return fmt.Errorf("%s: %s", seed, a.Error)
	}
	// The request of a run that was killed may have been granted just now. The next one replaces
	// it.
	isEarlierRun := func(m replica.Member) bool { return m.ID != me.ID && m.Address == me.Address }
	if slices.ContainsFunc(a.Members, isEarlierRun) {
		return fmt.Errorf("%s: an earlier request from this address has been granted, too", seed)
	}
	id.Cluster, id.Members = a.Cluster, a.Members
	p.handlers.TakeKeys(a.Keys) // before this node has replicas of what they decrypt
	p.log.Info(fmt.Sprintf("cluster %s: %s admitted this node", o.Cluster, seed))
	return nil
}

// seedTimeout is how long a seed may take. To let a node in, it may change the members twice.
const seedTimeout = 15 * time.Second

// call sends a request to an address, and decodes the answer.
func (p *Part) call(o *mesh.Options, from uint64, address string, r request, answer any) error {
	ctx, cancel := context.WithTimeout(p.healthy, seedTimeout)
	defer cancel()
	return queryAddress(ctx, o, from, address, r, answer)
}

// seedsOf returns the seeds that are other nodes, and whether this one begins a cluster if there
// is none. One without data cannot do so.
func seedsOf(cfg *config.Config, address string) (others []string, founds bool) {
	founds = len(cfg.Cluster.Seeds) == 0
	for i, seed := range cfg.Cluster.Seeds {
		if isOwnAddress(seed, address) {
			founds = founds || i == 0
			continue
		}
		others = append(others, seed)
	}
	return others, founds && cfg.Cluster.Data && !cfg.Cluster.JoinOnly
}

// wouldFound reports whether a new node begins a cluster if there is none.
func wouldFound(cfg *config.Config) bool {
	_, err := os.Stat(cfg.ClusterSecret())
	_, address := listenAddresses(cfg, !errors.Is(err, fs.ErrNotExist))
	_, founds := seedsOf(cfg, address)
	return founds
}

// isOwnAddress reports whether a seed is the node with an address. The seed may have only the
// beginning of its name.
func isOwnAddress(seed, address string) bool {
	host, port, _ := net.SplitHostPort(seed)
	full, otherPort, _ := net.SplitHostPort(address)
	return port == otherPort && (host == full || strings.HasPrefix(full, host+"."))
}
