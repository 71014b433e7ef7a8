package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
)

// Seeds are the addresses in cluster_seed, at which a new node looks for its cluster. To found a
// cluster is to create it. A member invites whoever is at the address of a lost member, so a node
// that has lost its disk learns of its cluster even without seeds.

// joiner brings a node without an identity into a cluster, or lets it create one. ADR 85 has the
// reasons for its rules.
type joiner struct {
	cfg      *config.Config
	log      *slog.Logger
	timeouts *Timeouts
	ctx      context.Context // Its end stops the waiting.
	opts     mesh.Options    // They have no ID and no cluster number yet.
	address  string          // where the others reach this node
	// ownMember returns this node's entry for the list of members, given its ID.
	ownMember func(id uint64) replica.Member
	// takeKeys stores the keys of flow_key_file that the admitting member sends.
	takeKeys func(keys []string) []string
	// waitReason holds why the node is in no cluster yet, for as long as enter runs.
	waitReason *atomic.Pointer[string]
}

// enter returns the identity of this node once it is in a cluster. It requests admission from the
// seeds, and from any member that invites it. If it may create a cluster, it does so once all seeds
// have answered that there is none, and no member has contacted it for Timeouts.Founding. Meanwhile
// a lobby answers other nodes at its address.
func (j *joiner) enter() (*identity, error) {
	id := &identity{NodeID: randomID()}
	seeds, mayFound := seedsOf(j.cfg, j.address)
	if !mayFound {
		if err := j.checkCanJoin(len(seeds) > 0, j.opts.TLS != nil); err != nil {
			return nil, err
		}
	}
	// The lobby records in contacted that a member has reached this node, and its method seeds adds
	// a member that has sent an invitation.
	l := openLobby(j.opts, id.NodeID)
	defer l.close()
	defer j.waitReason.Store(nil)
	j.waitReason.Store(new("looking for its cluster"))
	for began := time.Now(); ; {
		// This is taken before the queries, so that only answers from after the wait allow a
		// founding.
		hasWaited := time.Since(began) >= j.timeouts.Founding
		members, why := j.findMembers(id, l.seeds(seeds))
		// A seed in a cluster, or a member that has contacted this node, proves that one exists.
		if mayFound && (len(members) > 0 || l.contacted.Load()) {
			mayFound = false
			// A founder keeps its data, but now the node must join, and so must have none.
			if err := checkEmpty(j.cfg); err != nil {
				return nil, fmt.Errorf("other nodes have already created it: %w", err)
			}
		}
		for _, member := range members {
			why = j.checkLevel(id, member)
			if why == nil {
				why = j.join(id, member.address)
			}
			if why == nil {
				// The store is deleted, because the node gets its content from the cluster.
				return id, discardEmptyStore(j.cfg)
			}
		}
		switch {
		case mayFound && why == nil && hasWaited:
			j.log.Info(fmt.Sprintf("cluster %s: this node creates it", j.opts.Cluster))
			return founder(id.NodeID), nil
		case mayFound && why != nil:
			j.reportWait(fmt.Sprintf("cluster %s: this node creates it once all other seeds "+
				"have reported that none exists. Start them. Remove them from cluster_seed only "+
				"if the cluster is new: %v",
				j.opts.Cluster, why))
		case !mayFound:
			j.reportWait(fmt.Sprintf("cluster %s: no node has admitted this one yet: %v",
				j.opts.Cluster, cmp.Or(why, errNoSeed)))
		}
		select {
		case <-time.After(j.timeouts.JoinRetry):
		case <-j.ctx.Done():
			return nil, fmt.Errorf("stopped while waiting to join the cluster: %w",
				context.Cause(j.ctx))
		}
	}
}

// reportWait logs why this node is in no cluster yet, and publishes that for its status.
func (j *joiner) reportWait(why string) {
	j.waitReason.Store(&why)
	j.log.Info(why)
}

var errNoSeed = errors.New("no seed is in the cluster. Start the first one, or name a member in " +
	"cluster_seed")

// checkCanJoin returns an error if a new node that creates no cluster cannot join one either: it
// has data, or it has no seeds and no member could invite it.
func (j *joiner) checkCanJoin(hasSeeds, hasSecret bool) error {
	c := &j.cfg.Cluster
	switch err := checkEmpty(j.cfg); {
	case err != nil, hasSeeds:
		return err
	case !c.Data:
		return errors.New("cluster_data is false, so this node cannot create a cluster: name a " +
			"data node in cluster_seed")
	// Without a secret or cluster_insecure, a node listens on the loopback address by default, and
	// cannot authenticate a member that invites it.
	case !hasSecret && !c.Insecure:
		return fmt.Errorf("%s is empty, and cluster_bootstrap is false: this node has lost its "+
			"data. Run 'unio cluster token' on another node, and 'unio cluster join --force' "+
			"here. If there is no other one, 'unio db restore' or cluster_bootstrap true creates "+
			"a new cluster", j.cfg.ClusterFolder())
	}
	return nil // It has no seeds, but the members will invite it.
}

// seedMember is a seed that is in a cluster, with the status that it has reported.
type seedMember struct {
	address string
	*About
}

// findMembers queries all seeds at once, and returns those that are in a cluster. The error is that
// of a seed that has not answered, if there is any.
func (j *joiner) findMembers(id *identity, seeds []string) ([]seedMember, error) {
	answers, errs := make([]About, len(seeds)), make([]error, len(seeds))
	var wg sync.WaitGroup
	for i, seed := range seeds {
		wg.Go(func() {
			errs[i] = j.query(id.NodeID, seed, request{About: true}, &answers[i])
		})
	}
	wg.Wait()
	var members []seedMember
	for i, seed := range seeds {
		// New means that the seed is in no cluster yet itself.
		if errs[i] == nil && !answers[i].New {
			members = append(members, seedMember{seed, &answers[i]})
		}
	}
	return members, cmp.Or(errs...)
}

// join requests admission from a member. If that is granted, it fills in the cluster and the
// members of id.
func (j *joiner) join(id *identity, seed string) error {
	var a joinAnswer
	me := j.ownMember(id.NodeID)
	if err := j.query(id.NodeID, seed, request{Join: &me}, &a); err != nil {
		return err
	}
	if a.Error != "" {
		return fmt.Errorf("%s: %s", seed, a.Error)
	}
	// A run that was killed while it joined may have been admitted just now, under another ID. The
	// error makes enter ask again, and the member then replaces that entry.
	isEarlierRun := func(m replica.Member) bool { return m.ID != me.ID && m.Address == me.Address }
	if slices.ContainsFunc(a.Members, isEarlierRun) {
		return fmt.Errorf("%s: an earlier request from this address has been granted, too", seed)
	}
	id.Cluster, id.Members = a.Cluster, a.Members
	// The keys decrypt the secrets of connectors in the cluster's replicated documents, so they
	// must be stored before those arrive.
	j.takeKeys(a.Keys)
	j.log.Info(fmt.Sprintf("cluster %s: %s admitted this node", j.opts.Cluster, seed))
	return nil
}

// seedTimeout is how long a seed may take. To let a node in, it may change the members twice.
const seedTimeout = 15 * time.Second

// query sends a request to an address, and decodes the answer.
func (j *joiner) query(from uint64, address string, r request, answer any) error {
	ctx, cancel := context.WithTimeout(j.ctx, seedTimeout)
	defer cancel()
	return queryAddress(ctx, &j.opts, from, address, r, answer)
}

// seedsOf returns the seeds that are other nodes, and whether this one creates a cluster if there
// is none. Only the first seed does, or a node without seeds, and only if it stores data and
// cluster_bootstrap allows it.
func seedsOf(cfg *config.Config, address string) (others []string, mayFound bool) {
	mayFound = len(cfg.Cluster.Seeds) == 0
	for i, seed := range cfg.Cluster.Seeds {
		if isOwnAddress(seed, address) {
			mayFound = mayFound || i == 0
			continue
		}
		others = append(others, seed)
	}
	return others, mayFound && cfg.Cluster.Data && !cfg.Cluster.JoinOnly
}

// wouldFound reports whether a new node begins a cluster if there is none.
func wouldFound(cfg *config.Config) bool {
	_, err := os.Stat(cfg.ClusterSecret())
	_, address := listenAddresses(cfg, !errors.Is(err, fs.ErrNotExist))
	_, mayFound := seedsOf(cfg, address)
	return mayFound
}

// isOwnAddress reports whether a seed is the node with an address. The seed may have only the
// beginning of its name.
func isOwnAddress(seed, address string) bool {
	host, port, _ := net.SplitHostPort(seed)
	full, otherPort, _ := net.SplitHostPort(address)
	return port == otherPort && (host == full || strings.HasPrefix(full, host+"."))
}
