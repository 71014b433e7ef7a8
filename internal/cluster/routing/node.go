package routing

import (
	"context"
	"math/rand/v2"
	"net"
	"time"

	"github.com/uniomq/unio/broker"
	wall "github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// A Mesh carries frames between nodes. A node has another number after each start.
//
// When two nodes are linked, the Mesh calls Node.Up in both of them, and then Node.Receive for each
// frame, one after the other. When the link ends, it calls Node.Down, and frames may be lost. A
// node is also linked with itself, from the start on.
type Mesh interface {
	// Send sends a frame to a node. It does not wait. The Mesh may keep the frame.
	Send(to uint64, frame []byte)
	// Forward connects to another node for a client, as broker.Cluster has it.
	Forward(ctx context.Context, node uint64, f *broker.Forwarded) (net.Conn, error)
}

// Options of a Node.
type Options struct {
	Mesh Mesh
	// SendSoon is Mesh.Send to another node, for a frame that may wait some milliseconds for the
	// next one. If it is nil, Mesh.Send gets these too.
	SendSoon func(to uint64, frame []byte)
	// Grace is the time after which a node knows that a link of it has ended, or that another node
	// owns a shard of it. The times for pauses and failed nodes follow from it: see timeouts.
	Grace time.Duration
	// Timeout is how long a publisher waits for its acknowledgement until the broker gives up.
	Timeout time.Duration
	// Keep stores the records of ownerless shards, or removes all of them. It may wait, and it may
	// be nil. Kept is what an earlier run has stored.
	Keep func(Records) error
	Kept Records
	// Held is what Node.Held has returned in the last run. HeldWillsSettled is called when all its
	// wills are published or discarded. It must not wait, and it may be nil.
	Held             Held
	HeldWillsSettled func()
	// Superseded is called when another node has a higher epoch for a shard that this node still
	// owns. It should make the store lose the shard. It must not wait, and it may be nil.
	Superseded func(shard byte, epoch uint64)
	// Serves reports false while the node is without quorum, stalled or removed. Each tick calls
	// it without a lock, once the node has linked with itself. It must not wait, and it may be nil.
	Serves func() bool
	// IsReplaced reports whether the link to a node has a successor, which waits until Receive has
	// returned. It is called without a lock, and it may be nil.
	IsReplaced func(node uint64) bool
	// Replicas returns the shards of which this node is or should be a replica, and how many
	// replicas a shard should have. It must not wait. If it is nil, all nodes have all shards.
	Replicas func() (here store.ShardSet, count int)
}

// Node is one broker of a cluster.
type Node struct {
	parts
	numbering
	coordinator *coordinator
	suspend     func(cause error, stalled bool)
}

var _ broker.Cluster = (*Node)(nil)

// parts has the state of a Node. The package doc says what each part does.
type parts struct {
	view          *view
	routes        *routes
	feeds         *feeds
	records       *ownerlessRecords
	announcements *announcements
	gaps          *gaps
	outbound      *outbound
	inbound       *inbound
	claims        *claims
	wills         *wills
	takeover      *takeover
	calls         *calls
	pulse         *Pulse
}

// New returns a Node for a broker that Make has returned, and that is not started. Broker.Start
// must get the Node in its options. Close ends the Node; call it after the broker's Shutdown.
func New(b *broker.Broker, o Options) *Node {
	n := newNode(rand.Uint64()|1<<63, b, o) // The numbers of shards are lower.
	// Until the first feed of a shard, a search for its retained messages is pending.
	for shard := range store.AllShards.All {
		b.PartitionRetained(shard, broker.RetainedSize{})
	}
	n.view.workers.Go(n.coordinator.run)
	return n
}

// newNode returns a Node whose periodic work has not begun: New starts that, and tests do without.
// It builds each part after those that it uses.
func newNode(id uint64, b *broker.Broker, o Options) *Node {
	// The view has the links, the members and the owners of shards. All parts read it.
	v := newView(id, b, o)
	// routes has the filters of other nodes. gaps notes which nodes may have missed messages, and
	// pulse measures round trips and clocks.
	p := parts{view: v, routes: newRoutes(v), gaps: newGaps(v), pulse: newPulse(v)}
	// claims keeps a client id to one connection, and calls has requests to other nodes.
	p.claims, p.calls = newClaims(v), newCalls(v)
	// feeds sends the others the filters and retained messages of this node.
	p.feeds = newFeeds(v, p.routes)
	// records has the last filters of shards without an owner, so that other messages need not wait
	// for these.
	p.records = newRecords(v, p.routes, o)
	// announcements finds out when the others have handled what this node has sent.
	p.announcements = newAnnouncements(v, p.feeds)
	// outbound retries messages until their destinations have them.
	p.outbound = newOutbound(v, p.routes, p.records, p.gaps)
	// wills copies the wills of clean sessions to other nodes, and publishes each once.
	p.wills = newWills(v, p.claims, p.outbound, p.announcements, o)
	// inbound gives the messages that arrive to the broker, and replies.
	p.inbound = newInbound(v, p.feeds, p.announcements, p.wills)
	// takeover has the steps that change claims and wills together.
	p.takeover = &takeover{view: v, claims: p.claims, wills: p.wills}
	// The coordinator applies changes of links and owners to all parts, and does the periodic work.
	n := &Node{parts: p, coordinator: newCoordinator(p, o)}
	// This gives the Node the methods by which the broker gets the numbers of connections.
	n.numbering = numbering{n}
	return n
}

// Node returns the number of this node, which is another one after each start.
func (n *Node) Node() uint64 { return n.view.id }

// Forward connects to another node for a client whose session is there.
func (n *Node) Forward(
	ctx context.Context, node uint64, f *broker.Forwarded,
) (net.Conn, error) {
	return n.view.mesh.Forward(ctx, node, f)
}

// OnSuspend sets the function of the broker that Suspend calls.
func (n *Node) OnSuspend(suspend func(cause error, stalled bool)) { n.suspend = suspend }

// Suspend makes the broker close and refuse persistent sessions, until it is called with a nil
// cause. The broker must have started.
func (n *Node) Suspend(cause error, stalled bool) { n.suspend(cause, stalled) }

// Ready returns a channel that is closed when the node knows the subscriptions of all shards.
// Clients should not connect earlier.
func (n *Node) Ready() <-chan struct{} { return n.coordinator.ready }

// Close ends the Node. Messages that have not arrived fail: see Flush.
func (n *Node) Close() {
	close(n.view.stop)
	n.view.workers.Wait()
	n.outbound.locked(n.outbound.close)
	wall.Leave()
}

// SetMembers sets how many nodes the cluster has, including those that are down.
func (n *Node) SetMembers(count int) {
	n.coordinator.locked(func() {
		n.view.members = count
		n.coordinator.checkReady()
		n.announcements.complete(time.Now())
	})
}

// SetVoters sets how many members have data, and how to tell whether a linked node is one of them.
func (n *Node) SetVoters(count int, has func(node uint64) bool) {
	n.coordinator.locked(func() {
		n.view.voters = voters{count, has}
		n.coordinator.updateRecords()
	})
}

// Up is called when a link to another node, or to this one, has begun.
func (n *Node) Up(to uint64) { n.coordinator.locked(func() { n.coordinator.linkUp(to) }) }

// Down is called when a link has ended.
func (n *Node) Down(to uint64) { n.coordinator.locked(func() { n.coordinator.linkDown(to) }) }

// Gained says that this node owns a shard from now on, in an epoch that is higher for each owner.
func (n *Node) Gained(shard byte, epoch uint64) {
	n.coordinator.locked(func() { n.coordinator.gainShard(shard, epoch) })
}

// Lost says that this node no longer owns a shard.
func (n *Node) Lost(shard byte) { n.coordinator.locked(func() { n.coordinator.loseShard(shard) }) }
