package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/store"
)

// The replica runs the Raft groups, whose leaders own the shards. The mesh has the links to the
// other nodes, and the router passes messages and clients over them. Files keeps the shared files,
// such as users and rules, equal to the documents that Raft replicates. A stalled node is one whose
// disk is full or does not respond.

// Start implements part.Part. It starts Raft, the mesh and the background loops. It returns when
// the node knows who has which sessions, so that clients can come.
func (p *Part) Start() error {
	if p.replica == nil { // There is no cluster.
		return nil
	}
	// The identity file notes that the store and the logs exist, so that a later start notices
	// their loss. A full disk may delay their creation.
	if !p.recordStart() {
		p.wg.Go(p.recordStartLater)
	}
	p.mesh = mesh.New(p.meshOptions)
	// The router's frames for this node itself pass through a queue, the loopback, which this loop
	// delivers.
	p.wg.Go(p.deliverLoopback)
	p.router.Up(p.router.Node()) // The loopback is the link of this node to itself.
	// From here on, the Keeper of the shared files applies the documents that Raft delivers.
	p.Files.Start(p.replica, p.identity.NodeID)
	err := p.replica.Start(p.store)
	if err != nil {
		return err
	}
	// Distrusted counts the groups that are fetched anew, because the store has run without the
	// cluster.
	if p.replica.Distrusted() > 0 {
		p.log.Error("cluster: " + hasRunAlone)
	}
	// A process on a copy of a running node's disk must stop before it makes any link.
	if err := p.greeter.refuseCopy(p.healthy, p.Members()); err != nil {
		return err
	}
	p.mesh.Start() // Only now can requests of other nodes be served.
	// This proposes a new entry in the list of members when this node's address or options change.
	p.wg.Go(p.keepOwnMemberCurrent)
	// This looks for lost members at the addresses in cluster_seed, in case they have moved.
	p.wg.Go(p.greetSeeds)
	// This gives all nodes the keys that encrypt the secrets of connectors.
	p.wg.Go(func() { p.keys.keepEqual(p.stop) })
	// This notifies the other nodes of mailboxes that are full here, so they refuse messages too.
	p.wg.Go(func() { p.notifyLoop(p.stop) })
	// This logs changes of the cluster's health, checks the members' addresses, and invites a new
	// node at the address of a lost member to join.
	p.wg.Go(p.watchMembers)
	// Without a quorum, this asks the others whether this node was removed, and drains it if so.
	p.wg.Go(p.watchRemoval)
	// This ends the direct links to members that stay too slow, because they delay all clients.
	slow := &slowNodes{
		log: p.log, timeouts: &p.Timeouts, stop: p.stop, spawn: p.wg.Go, members: p.members,
		mesh: p.mesh, roundTrips: p.roundTrips, periods: make(map[uint64]slowPeriod),
	}
	p.wg.Go(slow.watch)
	// However the wait ends, started ends the state Joining. The enforcer then suspends the
	// persistent sessions if the node is impaired, and keeps the state current.
	defer func() {
		p.started.Store(true)
		p.enforcer.enforce()
		p.wg.Go(func() { p.enforcer.watch(p.stop) })
	}()
	p.awaitUpgrade()
	return p.awaitReady()
}

// awaitReady waits until all shards have a known owner, and then brings the shared files up to
// date. Without a quorum it returns nil after a timeout, and does the rest in the background. It
// returns at once if the node is removed, and with the error of Abort if the server has failed.
func (p *Part) awaitReady() (err error) {
	// Ready allows for the other nodes to start. Grace is far shorter: it is about the time in
	// which a node notices a failure.
	timeout := p.Timeouts.Ready
	if p.replica.Stalled() != nil {
		timeout = p.Timeouts.Grace // The groups may have no leader without this node.
	}
	select {
	case <-p.router.Ready():
		err = p.syncSharedFiles()
	case <-time.After(timeout):
		p.log.Warn(
			fmt.Sprintf(
				"cluster %s: no quorum. Until more nodes are up, clients get no persistent "+
					"sessions here",
				p.cfg.Cluster.Name,
			),
		)
		p.wg.Go(func() {
			select {
			case <-p.router.Ready():
				if err := p.syncSharedFiles(); err != nil {
					p.log.Error("cluster: " + err.Error())
				}
			case <-p.stop.Done():
			}
		})
	case <-p.members.removed:
	case <-p.healthy.Done():
	}
	// p.healthy ends with the error of Abort. Close ends it too, through p.stop, but that is no
	// failure.
	if p.stop.Err() != nil {
		return err
	}
	return cmp.Or(context.Cause(p.healthy), err)
}

// StartWait returns how long the requests of operators should wait for the start. It is 0 without a
// cluster, where the start waits for nobody.
func (p *Part) StartWait() time.Duration {
	if p.cfg.Cluster.Name == "" {
		return 0
	}
	return p.Timeouts.StartWait
}

// whyNotStarted returns an error that names what a starting node is waiting for.
func (p *Part) whyNotStarted() error {
	if err := p.upgradeError(); err != nil {
		return err
	}
	if lost := p.unlinkedAddresses(); len(lost) > 0 {
		return errors.New("waiting for a quorum, with no link to " + strings.Join(lost, ", "))
	}
	return errors.New("waiting for all shards to have an owner")
}

// syncSharedFiles gives this node the same keys and shared files as all others. It returns an error
// if the configuration needs a file that no node has.
func (p *Part) syncSharedFiles() error {
	timeout := p.Timeouts.Agree
	if p.replica.Stalled() != nil {
		timeout = 0 // A node that cannot write can propose nothing.
	}
	ctx, cancel := context.WithTimeout(p.healthy, timeout)
	defer cancel()
	// The map lists the members that have this node's keys already, so with an empty one all linked
	// members are asked. The keys come first, because they decrypt the secrets in the documents.
	p.keys.sync(ctx, make(offeredKeys))
	// Agree commits an empty change, after which this node has all earlier ones. If ctx ends first,
	// the node goes on with its last known documents.
	return p.Files.Agree(ctx)
}

// Close implements part.Part. It publishes the wills that this node keeps, lets the others take
// over its sessions, and flushes what it has for them. It then closes the components, and stores
// the wills that remain for the next start.
func (p *Part) Close(ctx context.Context) error {
	// There is no cluster, or Open has failed.
	if p.replica == nil {
		p.cancel()
		p.Files.Close()
		return nil
	}
	if p.mesh == nil { // The store could not be opened, so Start was not called.
		p.cancel()
		p.Files.Close()
		p.router.Close()
		return errors.Join(p.replica.Close(), p.meshOptions.Listener.Close())
	}
	// Without shards, this only marks the broker as stopping. It then refuses clean sessions with a
	// will, so EndWills, which closes the existing ones and publishes their wills, misses none.
	p.broker.HandOver(nil, true)
	wills, cancel := context.WithTimeout(ctx, p.Timeouts.Leave)
	p.router.EndWills(wills)
	cancel()
	p.handOverShards(ctx)
	// Flush waits until the messages that this node has sent have arrived.
	events, cancel := context.WithTimeout(ctx, p.Timeouts.Leave)
	p.router.Flush(events)
	cancel()
	err := p.replica.Close()
	p.Files.Close()
	// Without Raft no commit can complete, so Lose fails all that still wait.
	for shard := range store.Shards {
		p.store.Lose(byte(shard))
	}
	// Proxied clients have their sockets here, and their sessions at other nodes. While the mesh
	// still runs, those nodes learn that this is no crash.
	p.trunks.stopAll(ctx)
	p.mesh.Close()
	p.router.Close()
	p.cancel()
	p.loopback.Close()
	p.wg.Wait()
	// Held is final only after the router is closed. The write also follows the wait, because a
	// goroutine may still be removing the file of the last run.
	p.heldWills.write(p.router.Held())
	return err
}

// handOverShards asks Raft to give the groups that this node leads to others, and polls until it
// serves none. The only member of a cluster does not wait, because nobody can take them. It gives
// up after Timeouts.Leave without progress, or after twice that time in all.
func (p *Part) handOverShards(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*p.Timeouts.Leave)
	defer cancel()
	// Each transfer that Retire begins passes this flag to Broker.HandOver. Then only clients whose
	// sockets are at other nodes follow their sessions, because the sockets here are about to
	// close.
	p.stopping.Store(true)
	// Retire does not wait. It also keeps the others from giving groups back.
	p.replica.Retire()
	// Leads counts the groups that this node still serves, so progress is when that last fell.
	leads, progress := p.replica.Leads(), time.Now()
	for len(p.replica.Members()) > 1 && leads > 0 &&
		time.Since(progress) < p.Timeouts.Leave && ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
		if now := p.replica.Leads(); now < leads {
			leads, progress = now, time.Now()
		}
	}
}
