// Package cluster is the part of a server that makes it a node of a cluster. A [Part] connects the
// sub-packages: replica keeps the shards and the list of members with Raft, routing passes messages
// and clients between nodes, mesh has the connections, and documents keeps the shared files equal.
// The package also has what the commands do with a stopped node, such as [Recover] and [Dissolve].
//
// A node has an ID, which it keeps as long as its disk, and a run number, which is new at each
// start. Raft and operators name a node by its ID, and routing by its run number. A member is a
// node's entry in the replicated list of the cluster. A front node stores no data. The shards are
// replicated in groups, and the leader of a group owns the sessions of its shards.
//
// A node serves nothing while its cluster has the level of a release before 0.6.0: see upgrade.go.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/mux"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store/disk"
)

// Part is the part of a server that connects it with the others of its cluster. Without
// cluster_name it does nothing.
type Part struct {
	*fullMailboxes

	// Files are those that all nodes have in the same version.
	Files *documents.Keeper
	// Timeouts may be changed before Open.
	Timeouts Timeouts
	// Network has the links to the other nodes, and FS the Raft logs. Both may be set before Open.
	// By default they are those of the operating system.
	Network network.Network
	FS      vfs.FS
	// KnownLevel lets a simulation begin below wire.Newest. It may be set before Open.
	KnownLevel int

	log      *slog.Logger
	broker   *broker.Broker
	failed   func(error)
	handlers Handlers

	// These are set by Prepare.
	cfg          *config.Config // It is that of the start. A reload does not replace it.
	staleWarning string         // It names what a former node lacks while it runs alone.
	own          ownEntry       // Open completes it.

	// These are set by Open, Use and Start. Without a cluster only store is.
	identity    *identity
	router      *routing.Node
	replica     *replica.Replica
	meshOptions mesh.Options
	mesh        *mesh.Mesh
	store       *disk.Store
	editor      memberEditor
	heldWills   heldWillsFile
	// loopback has the frames that the router sends to this node, because it must not wait for
	// itself. What clients may send before they are answered limits them.
	loopback pipe.Pipe[[]byte]

	// These are set by New. Each gets only the few functions of the rest that it needs.
	members  *memberList
	requests requester
	fetcher  *shardFetcher
	trunks   *trunks
	drainer  *drainer
	keys     *keyExchange
	greeter  *greeter
	enforcer *stateEnforcer

	joinWaitReason atomic.Pointer[string] // It is nil unless the node waits to join a cluster.
	isUpgrading    atomic.Bool            // Start waits in awaitUpgrade.
	started        atomic.Bool
	stopping       atomic.Bool // Close has begun to hand over the shards.

	linksChanged atomic.Pointer[time.Time] // This is when a link has last come up or ended.

	stop    context.Context // It ends in Close, by cancel.
	cancel  context.CancelFunc
	healthy context.Context // It ends with stop, or by Abort.
	abort   context.CancelCauseFunc
	wg      sync.WaitGroup // Close waits for it.
}

// Handlers are what the cluster calls in the rest of the server.
type Handlers struct {
	// Describe returns what other nodes show to operators about this one.
	Describe func() any
	// Answer gets a connection that Ask of another node has made. The connection is closed when it
	// returns.
	Answer func(net.Conn)
	// TakeKeys answers ShareKeys of another node.
	TakeKeys func(keys []string) []string
	// Drained gives other nodes what only this one has. It may be nil.
	Drained func(context.Context) error
	// Failed is called when the node cannot go on.
	Failed func(error)
}

// New returns the part for a broker. It does nothing until it has been prepared and opened.
func New(log *slog.Logger, b *broker.Broker, h Handlers) *Part {
	p := &Part{log: log, broker: b, handlers: h, failed: h.Failed, Files: documents.New(log)}
	p.Timeouts = DefaultTimeouts
	p.members = newMemberList()
	// The Keeper names nodes in its log.
	p.Files.NameOf = p.members.addressOf
	p.stop, p.cancel = context.WithCancel(context.Background())
	p.healthy, p.abort = context.WithCancelCause(p.stop)
	p.requests = func(ctx context.Context, id uint64, r request) (net.Conn, error) {
		return p.mesh.Open(ctx, id, r) // The mesh exists only from Start on.
	}
	// This makes the broker refuse messages for mailboxes that are full at other nodes.
	p.fullMailboxes = newFullMailboxes(p.members, p.requests, b.SetFullElsewhere,
		func(id string, filters []string) bool { return hasFilters(b, id, filters) })
	// The fetcher copies the shards of new replicas from other nodes.
	p.fetcher = newShardFetcher(p.requests)
	// Trunks carry the connections of clients whose sessions another node owns. The router, the
	// mesh and the replica do not exist yet, so closures look them up when they are called.
	p.trunks = &trunks{
		log: log, stop: p.stop, members: p.members, requests: p.requests,
		ownRun:  func() uint64 { return p.router.Node() },
		nodeOf:  func(run uint64) uint64 { return p.mesh.NodeOf(run) },
		relayOf: func(id uint64) uint64 { return p.mesh.Via(id) },
		accept:  func(f *broker.Forwarded, st *mux.Stream) { b.AcceptForwarded(f, st) },
	}
	// The drainer sends the clients away while this node is marked as leaving. Copies counts the
	// groups that are still on its disk.
	p.drainer = &drainer{
		log: log, stop: p.stop, spawn: p.wg.Go, members: p.members, broker: b, handOver: h.Drained,
		isEmpty: func() bool {
			// The counts of a node that is still starting prove nothing.
			return p.started.Load() && p.replica.Copies() == 0 && b.Stats().Connections == 0
		},
	}
	// The exchange gives all nodes the keys that encrypt the secrets of connectors.
	p.keys = &keyExchange{
		timeouts: &p.Timeouts, members: p.members, requests: p.requests, isLinked: p.isLinked,
		take: h.TakeKeys,
	}
	// The greeter contacts lost members, and stops a process that runs on a copy of a node's disk.
	p.greeter = &greeter{timeouts: &p.Timeouts, failed: h.Failed}
	// The enforcer suspends the persistent sessions while this node cannot serve them.
	p.enforcer = &stateEnforcer{
		assess:  p.assess,
		suspend: func(cause error, isStalled bool) { p.router.Suspend(cause, isStalled) },
	}
	return p
}

// Abort says that the server has failed. Start then waits no longer, and returns err.
func (p *Part) Abort(err error) { p.abort(err) }

// Prepare implements part.Part. For the first configuration it checks that a node has persistence,
// and that a single broker does not use the store of a node. For a reload it lists the options that
// need a restart, and checks the shared files.
func (p *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	c := &cfg.Cluster
	// Use runs once all parts have accepted the configuration, at the start and at each reload.
	ready := part.Prepared{Use: func() {
		if p.cfg == nil {
			p.cfg = cfg
		}
		// The paths of the shared files may have changed.
		p.Files.Follow(cfg)
		if p.router != nil {
			// Every node has all retained messages in memory while they fit into this size.
			p.router.SetRetainedCache(c.RetainedCache)
		}
		// keepOwnMemberCurrent proposes these two for this node's entry in the list of members.
		p.own.replicas.Store(int32(c.Replicas))
		p.own.zone.Store(cmp.Or(c.Zone, os.Getenv(zoneVariable)))
		p.fetcher.setRate(rate.Limit(c.CopyRate))
	}}
	if p.cfg != nil { // This is a reload.
		if c.Name != p.cfg.Cluster.Name {
			ready.Restart = append(ready.Restart, "cluster_name has changed")
		}
		if c.ShareAccess != p.cfg.Cluster.ShareAccess {
			ready.Restart = append(ready.Restart, "cluster_share_access has changed")
		}
		return ready, p.Files.Prepare(cfg)
	}
	at := cfg.Origin("cluster_name", -1)
	if c.Name == "" {
		var err error
		// checkAlone refuses the store of a member. If an earlier release has run it alone already,
		// the warning names the documents that it lacks. Pending keeps showing that to operators.
		p.staleWarning, err = checkAlone(cfg)
		if err != nil {
			return ready, config.Errors{}.Add(err, at.File, at.Line, "cluster_name")
		}
		ready.Warnings = staleWarnings(cfg, p.staleWarning)
		return ready, nil
	}
	if !cfg.Persistence {
		err := errors.New("needs persistence true: cluster nodes store sessions on disk")
		return ready, config.Errors{}.Add(err, at.File, at.Line, "cluster_name")
	}
	ready.Warnings, _ = CheckSecret(cfg) // Open returns the error.
	// This warns of a cluster_address such as 0.0.0.0, which other hosts cannot dial.
	ready.Warnings = append(ready.Warnings, checkAdvertised(cfg)...)
	return ready, nil
}

// Recall makes Files have what this node had at its last end. Call it before all parts prepare a
// configuration, because some of them read these files.
func (p *Part) Recall(cfg *config.Config, kinds []documents.Kind) {
	if cfg.Cluster.Name == "" {
		return
	}
	p.Files.Recall(cfg, Joins(cfg), kinds)
}

// Joins reports whether the next start joins a cluster, and gets the shared files from there.
func Joins(cfg *config.Config) bool {
	if cfg.Cluster.Name == "" {
		return false
	}
	id, _ := readIdentity(cfg.ClusterFolder()) // Open reports what is wrong here
	return id == nil && !wouldFound(cfg)
}

// Identity returns a text that only the nodes of this cluster have. It is empty without one.
func (p *Part) Identity() string {
	if p.identity == nil {
		return ""
	}
	return p.identity.Cluster
}

// Use sets the store, once it is open. Call it before Start.
func (p *Part) Use(s *disk.Store) { p.store = s }

// Settle makes the shared files of this node and the cluster's documents equal, after the broker
// has read its files again.
func (p *Part) Settle() {
	ctx, cancel := context.WithTimeout(p.stop, p.Timeouts.Agree)
	defer cancel()
	p.Files.Settle(ctx)
}

// PurgeLogs removes the earlier versions of shared documents from the disk of this node.
func (p *Part) PurgeLogs(ctx context.Context) error { return p.replica.Purge(ctx) }
