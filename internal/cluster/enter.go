package cluster

import (
	"cmp"
	"context"
	"encoding/json"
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
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// enter makes this node one of a cluster. It asks the seeds to let it in, and the members that
// invite it. If it may begin a cluster, it does so once all seeds have said that there is none, and
// nobody has called. ADR 85 tells why.
func (p *Part) enter(o *mesh.Options) (*identity, error) {
	id := &identity{Machine: number()}
	seeds, founds := seedsOf(p.cfg, p.address)
	if !founds {
		if err := p.mayJoin(len(seeds) > 0, o.TLS != nil); err != nil {
			return nil, err
		}
	}
	l := openLobby(*o, id.Machine)
	defer l.close()
	defer p.outside.Store(nil)
	p.outside.Store(new("looking for its cluster"))
	for began := time.Now(); ; {
		listened := time.Since(began) >= p.Timeouts.Found
		members, why := p.findMembers(o, id, l.seeds(seeds))
		if founds && (len(members) > 0 || l.called.Load()) {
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
			return founder(id.Machine), nil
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
		case <-p.sound.Done():
			return nil, fmt.Errorf("stopped while waiting to join the cluster: %w",
				context.Cause(p.sound))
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
	var asked sync.WaitGroup
	for i, seed := range seeds {
		asked.Go(func() {
			errs[i] = p.call(o, id.Machine, seed, request{About: true}, &answers[i])
		})
	}
	asked.Wait()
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
	me := p.member(id.Machine)
	if err := p.call(o, id.Machine, seed, request{Join: &me}, &a); err != nil {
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

// greetSeeds looks for lost members at the addresses in cluster_seed, until the part stops.
//
// A node with a new address returns without this, because it invites each member to which it has
// no link, and that greeting has its address. The seeds are for members that have all moved, so
// that none of them knows where another one is.
func (p *Part) greetSeeds() {
	seeds, _ := seedsOf(p.cfg, p.address)
	isLost := func(m replica.Member) bool { return !p.linked(m.ID) }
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
			greeting.Go(func() { _ = p.mesh.ExchangeAddresses(p.stop, seed) }) // it may be down
		}
		greeting.Wait()
	}
}

// callTime is how long a seed may take. To let a node in, it may change the members twice.
const callTime = 15 * time.Second

// call sends a request to an address, and decodes the answer.
func (p *Part) call(o *mesh.Options, from uint64, address string, r request, answer any) error {
	ctx, cancel := context.WithTimeout(p.sound, callTime)
	defer cancel()
	return call(ctx, o, from, address, r, answer)
}

func call(
	ctx context.Context, o *mesh.Options, from uint64, address string, r request, answer any,
) error {
	conn, err := mesh.Ask(ctx, *o, from, address, r)
	if err == nil {
		defer func() { _ = conn.Close() }()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		err = json.NewDecoder(conn).Decode(answer)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	return nil
}

// seedsOf returns the seeds that are other machines, and whether this one begins a cluster if there
// is none. One without data cannot do so.
func seedsOf(cfg *config.Config, address string) (others []string, founds bool) {
	founds = len(cfg.Cluster.Seeds) == 0
	for i, seed := range cfg.Cluster.Seeds {
		if sameMachine(seed, address) {
			founds = founds || i == 0
			continue
		}
		others = append(others, seed)
	}
	return others, founds && cfg.Cluster.Data && !cfg.Cluster.JoinOnly
}

// wouldFound reports whether a new machine begins a cluster if there is none.
func wouldFound(cfg *config.Config) bool {
	_, err := os.Stat(cfg.ClusterSecret())
	_, address := places(cfg, !errors.Is(err, fs.ErrNotExist))
	_, founds := seedsOf(cfg, address)
	return founds
}

// sameMachine reports whether a seed is the machine with an address. The seed may have only the
// beginning of its name.
func sameMachine(seed, address string) bool {
	host, port, _ := net.SplitHostPort(seed)
	full, its, _ := net.SplitHostPort(address)
	return port == its && (host == full || strings.HasPrefix(full, host+"."))
}

// letIn adds a machine to the cluster, and waits for that.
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
	if p.Level() < clusterlevel.Reports {
		m.Replicas = 0 // see announce
	}
	for _, old := range all {
		if old.ID != m.ID && old.Address == m.Address {
			if err := p.replace(&old, m); err != nil {
				return err
			}
		}
	}
	return p.settle(func(all []replica.Member) bool { return has(all, m.ID) },
		func() error { return p.replica.Set(m) })
}

// replace gives the place of a member to a new node at the same address. That one has lost its
// disk, or has forgotten the cluster.
func (p *Part) replace(old *replica.Member, m replica.Member) error {
	if old.ID == p.id.Machine || p.mesh.Linked(old.ID) {
		return fmt.Errorf("its address %s belongs to a running node: set cluster_address there",
			m.Address)
	}
	err := p.settle(func(all []replica.Member) bool { return !has(all, old.ID) },
		func() error { return p.replica.Replace(old.ID, m) })
	if err == nil {
		p.log.Warn(fmt.Sprintf("cluster: %s is back without its data: node %d replaces node %d",
			m.Address, m.ID, old.ID))
	}
	return err
}

// hasNew reports whether a list has a member that an earlier one lacks.
func hasNew(all, before []replica.Member) bool {
	return slices.ContainsFunc(all, func(m replica.Member) bool { return !has(before, m.ID) })
}

func has(all []replica.Member, id uint64) bool {
	return slices.ContainsFunc(all, func(m replica.Member) bool { return m.ID == id })
}
