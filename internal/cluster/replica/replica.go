// Package replica gives the stores of several nodes the same commands in the same order. It is the
// disk.Replicator of a cluster, by etcd's Raft.
//
// The shards of a store are divided into groups. Each group has a log and a leader of its own, and
// the leader owns the shards of the group while it holds a lease (lease.go). The logs are in a
// Pebble database beside that of the store (log.go). One more group, the meta group, has what every
// node must know: the members of the cluster (membership.go), and documents (documents.go), which
// any node may change (propose.go).
//
// One goroutine, the Raft loop, runs all groups of a node, so that one write to the disk serves
// many of them (loop.go). Other goroutines reach it through its inbox.
//
// A node that lacks what the others have trimmed from a log fetches whole shards from the leader.
// Meanwhile the group is "loading" there: it follows the log, but applies nothing (load.go). Nodes
// come and go by changes of the groups, one after the other (change.go). They compare their
// replicas from time to time (check.go), and report the health of the groups (health.go).
package replica

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// Groups is the number of groups with shards. A shard is in the group with its number modulo
// Groups. One more group has what all nodes know of the cluster. The number is part of the
// format.
const Groups = 64

// metaGroup is the group with the members of the cluster, and with documents.
const metaGroup = Groups

// Options of a Replica.
type Options struct {
	// ID is the number of this node's disk. If the disk is lost, the node gets another one.
	ID uint64
	// Founders are the nodes that begin a cluster, the same ones on each of them. On a node
	// that joins later, the list is empty, and the others add it. It counts only when Dir is new.
	// If there are several, their stores must be empty.
	Founders []Member
	Dir      string       // of the logs
	FS       vfs.FS       // nil: the file system of the operating system
	Log      *slog.Logger // nil: none
	// Send sends a frame to another node. It must not wait. Frames may be lost.
	Send func(to uint64, frame []byte)
	// SendUrgent is Send for small frames, which may overtake the others. nil: Send gets all.
	SendUrgent func(to uint64, frame []byte)
	// Fetch asks another node for a shard, as its Replica.Export writes it. latest is for
	// Export.
	Fetch func(ctx context.Context, from uint64, shard byte, latest bool) (io.ReadCloser, error)
	// Linked reports whether another node is connected. It must not wait. nil: all are.
	Linked func(id uint64) bool
	// Unreachable reports whether a linked node has not been found at its address, so that clients
	// may not reach it. Groups are not moved to it for the balance. It must not wait, and it
	// may be nil.
	Unreachable func(id uint64) bool
	// KnowsDate reports whether the node has compared its clock with those of most others. It must
	// not wait, and it may be nil.
	KnowsDate func() bool
	// Diverged is called when another node stops because it has committed entries that this one's
	// groups have lost. It must not wait, and it may be nil.
	Diverged func(id uint64)
	// Leaving is called before this node gives shards to another one. It may wait, or be nil.
	Leaving func(shards []byte)
	// Changed is called when the members of the cluster have changed. It must not wait.
	Changed func([]Member)
	// Document is called when a document has changed, in the order of the changes, and for all of
	// them at the start. by is the node that has changed it; 0: unknown. It must not wait. It
	// may be nil.
	Document func(name string, d Document, by uint64)
	Failed   func(error)      // called once when the logs cannot be written
	MaxLog   int              // bytes of a group's log that are kept at least; 0: by Memory
	Memory   resources.Memory // of the process
	Tick     time.Duration    // 0: 100 ms
	// ElectionTicks is the number of ticks after which a silent leader is replaced; 0: 10.
	ElectionTicks int
	// LeaseTicks is the number of ticks after which a lease ends; 0: 2.5 times ElectionTicks.
	LeaseTicks int
	// CheckEvery is the number of ticks after which the copies of a shard are compared; 0: 600.
	CheckEvery int
	// CareEvery is the number of ticks after which a group takes its next step towards the members
	// that it should have, and its log is trimmed; 0: 10.
	CareEvery int
	// Frozen makes the node begin as Positions has left it.
	Frozen bool
}

// setDefaults replaces the zero values by the defaults that the fields document.
func (o *Options) setDefaults() {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.MaxLog == 0 {
		// Each log gets an equal part of the memory for logs. Only the simulator chooses less.
		o.MaxLog = sizes.Choose("Raft log", o.Memory.RaftLog(Groups), 1<<10)
	}
	if o.Tick == 0 {
		o.Tick = 100 * time.Millisecond
	}
	if o.ElectionTicks == 0 {
		o.ElectionTicks = 10
	}
	if o.LeaseTicks == 0 {
		// This outlasts Raft's longest election timeout, which is twice ElectionTicks.
		o.LeaseTicks = o.ElectionTicks * 5 / 2
	}
	if o.CheckEvery == 0 {
		o.CheckEvery = 600
	}
	if o.CareEvery == 0 {
		o.CareEvery = 10
	}
	if o.Leaving == nil {
		o.Leaving = func([]byte) {}
	}
	if o.Linked == nil {
		o.Linked = func(uint64) bool { return true }
	}
	if o.Unreachable == nil {
		o.Unreachable = func(uint64) bool { return false }
	}
	if o.KnowsDate == nil {
		o.KnowsDate = func() bool { return true }
	}
	if o.Diverged == nil {
		o.Diverged = func(uint64) {}
	}
	if o.Document == nil {
		o.Document = func(string, Document, uint64) {}
	}
}

// Replica is this node's part of all groups.
type Replica struct {
	o     Options
	store *disk.Store // Start sets it.

	// Any goroutine may use these.
	logs          logDisk
	inbox         *inbox
	leases        leases
	proposer      *changeProposer // It turns changes of documents into entries of the meta group.
	fetches       chan struct{}   // It has a value for each group that is being fetched.
	transfers     chan struct{}   // It has a value for each group that is being handed over.
	metaHasLeader atomic.Bool
	frozen        atomic.Bool  // A recovery on another node has stopped this one for good.
	distrusted    atomic.Int32 // It counts the groups with isDistrusted.
	// dropped says for each shard that Raft has refused a proposal since the store last asked.
	dropped [store.Shards]atomic.Bool

	// These belong to the Raft loop. Other goroutines use inbox.call, or read what a part
	// publishes.
	ticks  int
	groups [Groups + 1]*group
	// idle marks the groups that had nothing to do, and have had no input since.
	idle [Groups + 1]bool
	// unsynced says that the disk must have what was written before the next message leaves.
	unsynced   bool
	lastReadID uint64        // The first one is random, so that no two nodes use the same.
	outbox     outbox        // It collects the messages of a turn into frames for the other nodes.
	peers      *liveness     // It knows which nodes have sent something lately.
	members    *membership   // It has the members, and the nodes that each group should be on.
	meta       metaState     // It applies the entries of the meta group.
	health     healthTracker // It exchanges the leaders' reports on the quorums of their groups.
	share      shareTracker  // It publishes how many groups this node leads, and has replicas of.
	checks     hashChecks    // It compares the hashes of a shard with those of other replicas.
	rebalancer rebalancer    // It moves groups to the voters and leaders that they should have.

	stop   context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup
}

var (
	_ disk.Replicator = (*Replica)(nil)
	_ disk.Dropper    = (*Replica)(nil)
)

// Open checks and opens the logs. Give the Replica to the store as its Replicator, and then call
// Start with that store.
func Open(o Options) (*Replica, error) {
	o.setDefaults()
	r := &Replica{
		o: o, lastReadID: rand.Uint64(),
		fetches: make(chan struct{}, maxFetches), transfers: make(chan struct{}, maxTransfers),
	}
	r.frozen.Store(o.Frozen) // A frozen node counts as stalled, and takes no part in the groups.
	if err := r.logs.open(&o); err != nil {
		return nil, fmt.Errorf("cluster: %s: %w", o.Dir, err)
	}
	r.stop, r.cancel = context.WithCancel(context.Background())
	r.connectParts()
	return r, nil
}

// connectParts creates the parts, and gives each one what it needs of the others.
func (r *Replica) connectParts() {
	o := &r.o
	r.inbox = newInbox(r.stop.Done())
	r.peers = newLiveness(o.ID, o.ElectionTicks, func() int { return r.ticks })
	r.outbox = outbox{
		send: o.Send, sendUrgent: o.SendUrgent, peers: r.peers, log: o.Log,
		frames: make(map[lane][]byte),
	}
	// The store writes its entries in the format of the cluster level. Only Start sets r.store, so
	// the function looks it up when it is called.
	r.members = newMembership(func(level int) { r.store.SetLevel(level) }, o.Changed)
	// A new owner lets sessions expire by their stored dates, so a wrong clock would end them
	// early. Its lease therefore waits until the node knows the cluster's date, the median of the
	// clocks. Nobody serves the shards meanwhile, so after two election timeouts, about the cost of
	// a failover, the node goes on without it.
	r.leases = leases{
		duration: o.LeaseTicks, knowsDate: o.KnowsDate, maxDateWait: 2 * o.ElectionTicks,
		awaitsUpgrade: r.members.awaitsUpgrade,
	}
	r.proposer = newChangeProposer(r.stop, o.ID, r.metaHasLeader.Load, func(entry []byte) {
		r.inbox.addProposal(proposal{metaGroup, entry})
	})
	r.meta = metaState{
		self: o.ID, db: r.logs.db, members: r.members,
		onDocument: o.Document, onOutcome: r.proposer.noteOutcome,
	}
	// A leader's report stays valid for longer than an election takes, so that a change of leaders
	// does not count as a lost quorum. Each tick that finds a quorum renews the group's lease.
	r.health = healthTracker{
		self: o.ID, reportLife: 3 * o.ElectionTicks, groups: &r.groups, members: r.members,
		peers: r.peers, isLinked: o.Linked, send: r.outbox.add, renewLease: r.leases.renew,
	}
	r.share = shareTracker{
		self: o.ID, groups: &r.groups, members: r.members, peers: r.peers, isLinked: o.Linked,
		hasQuorum: r.health.hasQuorum,
	}
	r.share.latest.Store(&share{copying: true}) // Until Start, the node lacks its replicas.
	r.checks = hashChecks{
		self: o.ID, log: o.Log, send: r.outbox.add,
		addressOf: func(id uint64) string { return r.members.byID[id].Address },
	}
	r.rebalancer = rebalancer{
		self: o.ID, interval: o.CareEvery, members: r.members, peers: r.peers,
		isUnreachable: o.Unreachable, transfer: r.transferLeadership,
	}
}

// Start opens all groups, and starts the Raft loop, the clock of the leases, and the proposer of
// changes. The store must be started. Close must follow, also after an error.
func (r *Replica) Start(s *disk.Store) error {
	r.store, r.leases.store = s, s
	// A store that has run without its cluster differs from the other replicas. This marks its
	// groups in the logs, so that openGroup fetches their shards again.
	if err := r.distrustIfAlone(); err != nil {
		r.cancel() // The loop will not run, so no call may wait for it.
		return fmt.Errorf("cluster: %s: %w", r.o.Dir, err)
	}
	for n := range r.groups {
		g, err := r.openGroup(byte(n))
		if err != nil {
			r.cancel() // The loop will not run, so no call may wait for it.
			return fmt.Errorf("cluster: %s: group %d: %w", r.o.Dir, n, err)
		}
		r.groups[n] = g
	}
	// Health, Copies and the like get their first values, before the loop's first tick.
	r.health.summarize()
	r.share.publish()
	r.tasks.Go(r.run)
	r.tasks.Go(func() { r.leases.run(r.o.Tick, r.stop.Done()) })
	// It numbers its entries after this node's last applied one, which openGroup has given to it.
	r.tasks.Go(r.proposer.run)
	return nil
}

// Close stops all goroutines, and closes the logs. The other nodes notice that only after some
// time. The store must be closed later.
func (r *Replica) Close() error {
	r.cancel()
	r.proposer.queue.Close()
	r.logs.spool.Stop() // A write that waits for space on a full disk gives up.
	r.tasks.Wait()
	return r.logs.close()
}

// Closed reports whether Close was called.
func (r *Replica) Closed() bool { return r.stop.Err() != nil }

// Receive takes a frame from another node.
func (r *Replica) Receive(frame []byte) {
	if r.leases.logsOverdue.Load() {
		return // The inbox would grow for as long as the disk hangs. Raft repeats what is lost.
	}
	r.inbox.addFrame(frame)
}
