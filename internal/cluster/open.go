package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/store/disk"
)

// Open opens what the store and the broker need of the cluster. Both results are nil without one.
func (p *Part) Open() (disk.Replicator, broker.Cluster, error) {
	if p.cfg.Cluster.Name == "" {
		return nil, nil, nil
	}
	if err := p.open(); err != nil {
		return nil, nil, fmt.Errorf("cluster %s: %w", p.cfg.Cluster.Name, err)
	}
	return replicator{p.replica, p.Files}, p.router, nil
}

// replicator adds the documents to a backup.
type replicator struct {
	*replica.Replica
	files *documents.Keeper
}

// Attachments implements disk.Attacher.
func (r replicator) Attachments() (map[string][]byte, error) { return r.files.Texts() }

// open listens for other nodes, reads the identity of this one, which is the file with its ID and
// its cluster, and opens its components. Without a secret it refuses to listen anywhere but on a
// loopback address, unless cluster_insecure is set.
func (p *Part) open() error {
	c := &p.cfg.Cluster
	// p.own is the source of this node's entry in the list of members. A front node stores no data.
	// KnownLevel is 0, for the newest cluster level, unless a simulation plays an earlier release.
	p.own.isFront, p.own.level = !c.Data, p.KnownLevel
	// The timeouts that detect failures grow with cluster_failure_timeout.
	p.Timeouts = p.Timeouts.scaled(c.FailureTimeout)
	// Prepare has reported the warnings.
	if _, err := CheckSecret(p.cfg); err != nil {
		return err
	}
	// k makes the TLS configurations from the cluster's secret. It is nil if there is no secret.
	k, err := openCredentials(p.cfg.ClusterSecret(), c.Name, p.log)
	if err != nil {
		return err
	}
	var listenAt string
	listenAt, p.own.address = listenAddresses(p.cfg, k != nil)
	l, err := p.Network.Listen(context.Background(), new(net.ListenConfig), "tcp", listenAt)
	if err != nil {
		return fmt.Errorf("cluster_listener: %w", err)
	}
	if k == nil && !c.Insecure && !l.Addr().(*net.TCPAddr).IP.IsLoopback() {
		return errors.Join(
			fmt.Errorf(
				"there is no secret in %s, so other nodes cannot be authenticated: create one "+
					"with unio cluster init, copy it from another node, or set cluster_insecure "+
					"true",
				p.cfg.ClusterSecret(),
			),
			l.Close(),
		)
	}
	// The identity is nil for a node that is in no cluster yet.
	if p.identity, err = readState(p.cfg); err != nil {
		return errors.Join(err, l.Close())
	}
	if err := p.openComponents(l, k); err != nil {
		return errors.Join(err, l.Close())
	}
	return nil
}

// openComponents opens the Raft logs, creates the router, and prepares the options of the mesh,
// which Start creates. A node without an identity first joins or creates a cluster, which may take
// any time. k is nil if there is no secret, and so no TLS.
func (p *Part) openComponents(l net.Listener, k *credentials) error {
	o := mesh.Options{Cluster: p.cfg.Cluster.Name, Listener: l, Handler: p, Log: p.log}
	o.Silence, o.Network, o.ShunsEarlier = p.Timeouts.Silence, p.Network, p.isBelowOldestLevel
	if k != nil {
		o.TLS = k.TLS
	}
	fresh := p.identity == nil
	if fresh {
		j := &joiner{
			cfg: p.cfg, log: p.log, timeouts: &p.Timeouts, ctx: p.healthy, opts: o,
			address: p.own.address, ownMember: p.own.member, takeKeys: p.handlers.TakeKeys,
			waitReason: &p.joinWaitReason,
		}
		var err error
		if p.identity, err = j.enter(); err != nil {
			return err
		}
	}
	p.members.self = p.identity.NodeID
	// The mesh and the router do not exist yet, so the callbacks look them up when they are called.
	// Urgent frames are heartbeats and votes. Frozen keeps a node that a recovery has halted out of
	// Raft. Unproven nodes were not yet found at their addresses, so balancing gives them no
	// groups. A new leader waits briefly until it knows the cluster's date, which deadlines follow.
	// Diverged notes, for the status, a node that has stopped because it has entries that this one
	// has lost. Leaving lets clients follow their sessions before a shard gets another owner.
	ro := replica.Options{
		ID: p.identity.NodeID, Dir: logsFolder(p.cfg), FS: p.FS, Log: p.log,
		Send:       func(to uint64, frame []byte) { p.mesh.SendLog(to, frame) },
		SendUrgent: func(to uint64, frame []byte) { p.mesh.SendUrgent(to, frame) },
		Fetch:      p.fetcher.fetch, Changed: p.membersChanged, Document: p.Files.Document,
		Failed: p.failed, Tick: p.Timeouts.Tick, CareEvery: p.Timeouts.CareEvery,
		ElectionTicks: p.Timeouts.ElectionTicks, LeaseTicks: p.Timeouts.LeaseTicks,
		Memory: resources.Memory(p.cfg.MemoryLimit), Linked: p.isLinked,
		Frozen:      isHalted(p.cfg, p.log),
		Unreachable: func(id uint64) bool { return p.mesh.Unproven(id) },
		KnowsDate:   func() bool { return p.router.Pulse().KnowsDate() },
		Diverged:    p.greeter.markDiverged,
		Leaving:     func(shards []byte) { p.broker.HandOver(shards, p.stopping.Load()) },
	}
	// New logs begin with this node as the only member. Existing logs ignore Founders.
	if p.identity.Founder {
		ro.Founders = []replica.Member{p.own.member(p.identity.NodeID)}
		// Grows makes the cluster go from 3 to 5 replicas by itself, once it has 5 data nodes.
		ro.Founders[0].Grows = p.identity.Grows
	}
	if err := os.MkdirAll(ro.Dir, 0o700); err != nil {
		return err
	}
	ownerless := ownerlessFile{
		path: ownerlessPath(p.cfg), log: p.log,
		mustNotWrite: func() bool { return p.isStalled() || p.isBelowOldestLevel() },
	}
	p.heldWills = heldWillsFile{cfg: p.cfg, log: p.log}
	// The router continues with what the last run has left: the filters of the shards that had no
	// owner, and the wills that were not published.
	kept, err := ownerless.read()
	if err != nil {
		return err
	}
	held, err := p.heldWills.read()
	if err != nil {
		return err
	}
	if p.replica, err = replica.Open(ro); err != nil {
		return err
	}
	if fresh { // The identity is written last, so that a node that fails before begins anew.
		if err := p.identity.write(p.cfg.ClusterFolder()); err != nil {
			err = errors.Join(err, p.replica.Close())
			// Close then has nothing to close.
			p.replica = nil
			return err
		}
	}
	p.editor = memberEditor{
		log: p.log, timeouts: &p.Timeouts, stop: p.stop, members: p.members, list: p.replica,
		hasQuorum: func() bool { return p.hasQuorum(p.replica.Health()) }, isRunning: p.isLinked,
	}
	// The loopback queues the frames that the router sends to this node.
	p.loopback.Init()
	// Superseded ends the lease of a shard that has a later owner. Replicas has the shards whose
	// wills this node keeps. Once the wills of the last run are settled, their file is removed.
	p.router = routing.New(p.broker, routing.Options{
		Mesh: p, Grace: p.Timeouts.Grace, Timeout: p.Timeouts.Ack,
		Kept: kept, Keep: ownerless.write, Superseded: p.replica.Supersede, Serves: p.serves,
		Replicas: p.replica.Shards, Held: held, IsReplaced: p.isReplaced,
		HeldWillsSettled: func() { p.wg.Go(p.heldWills.clear) },
		SendSoon:         func(to uint64, frame []byte) { p.mesh.SendSoon(to, frame) },
	})
	p.router.SetRetainedCache(p.cfg.Cluster.RetainedCache)
	// Greetings carry these. By the run number, other nodes notice a restart or a copy of this
	// node, and by the cluster's number another cluster with the same name.
	o.ID, o.Run, o.Number = p.identity.NodeID, p.router.Node(), p.identity.Cluster
	o.Address = p.own.address
	p.meshOptions, p.greeter.opts = o, o
	return nil
}
