// Package routing makes several brokers one. Each stored session belongs to a shard, and each shard
// has one owner among the nodes. A Node is the broker.Cluster of one of them: it knows who owns
// which shard and who has which subscriptions, and it carries messages to the owners.
//
// A Node needs two things that know nothing of MQTT. A Mesh carries frames between the nodes. A
// disk.Replicator decides who owns a shard, and gives the commands of the owner to the stores of
// others. See ARCHITECTURE.md for the way of a message.
package routing

import (
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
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
	// Grace is the time after which a node knows that a link of it has ended, or that another node
	// owns a shard of it.
	Grace time.Duration
	// Timeout is how long a publisher waits for its acknowledgement until the broker gives up.
	Timeout time.Duration
	// Keep stores the records of ownerless shards, or removes all of them. It may wait, and it may
	// be nil. Kept is what an earlier run has stored.
	Keep func(Records) error
	Kept Records
}

// Node is one broker of a cluster.
type Node struct {
	o  Options
	id uint64
	b  *broker.Broker

	began time.Time

	ready     chan struct{} // closed when every shard has had an owner
	stop      chan struct{}
	stopped   sync.WaitGroup
	readyOnce sync.Once

	mu      sync.RWMutex // guards the rest
	after   []func()     // what do calls without the lock
	shards  [store.Shards]shardView
	fed     store.ShardSet        // of whose sessions the node knows all subscriptions
	mine    [store.Shards]filters // of the stored sessions here, by shard
	live    filters               // of the other sessions here
	stirred map[string]struct{}   // shared subscriptions whose members have come or gone
	doors   []byte                // the last frame with the listeners of this node
	looked  time.Time             // at the listeners
	links   map[uint64]*link      // to other nodes, and to this one
	members int                   // see SetMembers
	level   int                   // see SetLevel
	voters  voters
	gaps    gaps
	nodes   map[uint64]*nodeView // with links, or that had one until lately
	routes  *topic.Index[*place]
	exact   exactRoutes
	calls   calls
	cache   int64 // see SetRetainedCache

	claims  map[string]*claimed // of the clients that are connected here, by store.Key
	clock   clock
	holders map[string]holder // of all clients in the shards of this node
	wills   wills
	// inquiries are questions of Waits.
	inquiries map[uint64]chan bool
	numbers   uint64 // of the last inquiry
	pause     pause
	ticked    time.Time // when the node has run last
	trusts    time.Time // before that, the node may have lost its shards without knowing it

	launches  uint64               // number of the last flight of any source
	retaining map[*flight]struct{} // whose messages are not retained everywhere yet
	asked     []question           // that wait for some of retaining
	stamps    stamps
	outdated  store.ShardSet // whose retained messages this node has changed as a former owner
	unacked   unacked

	flights uint64 // number of the last flight
	frames  uint64 // number of the last frame with a message
	sent    map[uint64]*sentFrame
	waiting map[*flight]struct{} // publishers wait for them
	outbox  map[parcelID]*flight // of the outboxes here; a publisher may wait before Relay
	drained time.Time            // when a backlog has become shorter
	held    []*arrival           // whose reply waits until queues have room
	arrived map[uint64]uint64    // the last message of each source for the sessions in live

	quiet         time.Time // before that, a node without a link may still know too little
	announcements []*announcement
	polls         []poll         // that too few voters have answered
	ownerless     store.ShardSet // that most voters have recorded as ownerless
	lifted        time.Time      // before that, others may rely on a record that is lifted
	announced     uint64         // number of the last announcement
	keeping       keeping
}

var _ broker.Cluster = (*Node)(nil)

// link is a link to another node.
type link struct {
	to     uint64
	broken store.ShardSet // whose messages from there are refused until they come in order again

	unfed    store.ShardSet // of this node, whose feed is not sent yet
	fedBytes int            // of feeds, since the last answer
	awaited  uint64         // the next feed follows the answer with this number; 0: none
	// the last known filters of the shards that the other node has recorded as ownerless
	records map[byte][]string
}

// place is where messages go: to a shard, or to the sessions of a node that are not stored.
type place struct {
	shard  byte
	node   uint64 // 0: a shard
	stream stream

	named  filters // its routes in Node.routes
	hashed int     // how many it has in Node.exact
	slot   uint64  // there, while it has any
}

// shardView is what a node knows of a shard.
type shardView struct {
	place place
	owner uint64 // 0: none
	epoch uint64
	// what the owner has told last of its retained messages; zero: all nodes have them
	partitioned broker.RetainedSize

	relayed uint64    // the last number that Relay has got
	unowned time.Time // since when it is not fed; zero: it is, or it never was
}

// nodeView is what a node knows of the sessions of another one that are not stored.
type nodeView struct {
	place place
	fed   bool
	doors []broker.Door
	// by shared subscription: the shards of the node in which all members are away
	absent map[string]store.ShardSet
	gone   time.Time // when the link ended; zero: there is one
}

// filters counts the subscriptions to each filter.
type filters map[string]int

func (f filters) list() []string { return slices.Collect(maps.Keys(f)) }

// New returns a Node for a broker that Make has returned, and that is not started. Broker.Start
// must get the Node in its options. Close ends the Node; call it after the broker's Shutdown.
func New(b *broker.Broker, o Options) *Node {
	n := &Node{
		o:         o,
		b:         b,
		began:     time.Now(),
		clock:     newClock(),
		id:        rand.Uint64() | 1<<63, // numbers of shards are lower
		ready:     make(chan struct{}),
		stop:      make(chan struct{}),
		links:     make(map[uint64]*link),
		nodes:     make(map[uint64]*nodeView),
		routes:    topic.NewIndex[*place](),
		sent:      make(map[uint64]*sentFrame),
		waiting:   make(map[*flight]struct{}),
		outbox:    make(map[parcelID]*flight),
		retaining: make(map[*flight]struct{}),
		arrived:   make(map[uint64]uint64),
		claims:    make(map[string]*claimed), holders: make(map[string]holder),
		inquiries: make(map[uint64]chan bool), ticked: time.Now(),
		live: make(filters), doors: doorsFrame(nil), stirred: make(map[string]struct{}),
		cache: math.MaxInt64, quiet: time.Now().Add(o.Grace),
	}
	for i := range n.shards {
		n.shards[i].place.shard = byte(i)
	}
	n.wills.init(n.id)
	n.unacked.next = make(map[string]*flight)
	n.stopped.Go(n.tick)
	return n
}

// Node implements broker.Cluster.
func (n *Node) Node() uint64 { return n.id }

// Forward implements broker.Cluster.
func (n *Node) Forward(
	ctx context.Context, node uint64, f *broker.Forwarded,
) (net.Conn, error) {
	return n.o.Mesh.Forward(ctx, node, f)
}

// Ready returns a channel that is closed when the node knows the subscriptions of all shards.
// Clients should not connect earlier.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Close ends the Node.
func (n *Node) Close() {
	close(n.stop)
	n.stopped.Wait()
}

// SetMembers tells how many nodes the cluster has, those included that are not there.
func (n *Node) SetMembers(count int) {
	n.do(func() {
		n.members = count
		n.checkReady()
		n.settle(time.Now())
	})
}

// SetLevel tells the level of the format that all nodes know: see wire.Newest.
func (n *Node) SetLevel(level int) {
	n.do(func() {
		was := n.level
		if n.level = level; was < partitionLevel && level >= partitionLevel {
			n.eachPlace(func(to *place) { n.setRoutes(to, n.routesTo(to)) })
		}
	})
}

// Counts returns how many machines the cluster has, how many of them are linked with this one,
// itself included, and how many shards this one owns.
func (n *Node) Counts() (machines, linked, shards int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range n.shards {
		if n.shards[i].owner == n.id {
			shards++
		}
	}
	return n.members, len(n.links), shards
}

// do calls fn with the lock, and then what fn has added to n.after without it.
func (n *Node) do(fn func()) {
	n.mu.Lock()
	fn()
	after := n.after
	n.after = nil
	n.mu.Unlock()
	for _, f := range after {
		f()
	}
}

// tickEvery is how often a node looks for what is late.
const tickEvery = 50 * time.Millisecond

func (n *Node) tick() {
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		select {
		case now := <-t.C:
			n.do(func() {
				n.ticks(now)
				n.catchUp(now)
				n.tellDoors(now)
				n.retry()
				n.forget(now)
				n.noteIsolation(now)
				n.record(now)
				n.keep()
				n.giveUp(now)
				n.expireStamps(now)
				n.askForFeeds()
				n.repartition()
				n.tickWills(now)
				n.answer()
				n.repeatPolls(now)
				n.settle(now)
				n.checkReady()
			})
			n.releaseHeld()
			n.tellAbsent()
		case <-n.stop:
			return
		}
	}
}

// Up says that there is a link to another node, or to this one.
func (n *Node) Up(to uint64) {
	n.do(func() {
		if n.gaps.cleared && n.cutOff() {
			n.giveUpRetained()
		}
		l := &link{to: to, broken: store.AllShards, records: make(map[byte][]string)}
		n.links[to], n.pause.rounds = l, -1
		if n.nodes[to] == nil {
			n.nodes[to] = &nodeView{place: place{node: to}}
			n.tellGap(to)
		}
		n.nodes[to].gone = time.Time{}
		if to == n.id {
			n.resumeRecords(l)
		} else {
			n.o.Mesh.Send(to, n.liveFrame())
			n.willsUp(to)
			for i := range n.shards {
				if n.shards[i].owner == n.id {
					l.unfed.Add(byte(i))
				}
			}
			n.feed(l)
			n.repeatRecords(to)
			n.o.Mesh.Send(to, n.doors)
			clear(n.nodes[to].absent)
			for group, absent := range n.self().absent {
				n.o.Mesh.Send(to, absentFrame(group, absent))
			}
		}
		n.restart(&n.nodes[to].place)
	})
}

// Down says that a link has ended.
func (n *Node) Down(to uint64) {
	n.do(func() {
		now := time.Now()
		delete(n.links, to)
		n.pause.rounds = -1
		n.willsDown(to, now)
		n.calls.fail(to)
		n.nodes[to].gone, n.nodes[to].fed = now, false
		maps.DeleteFunc(n.holders, func(_ string, h holder) bool { return h.node == to })
		n.asked = slices.DeleteFunc(n.asked, func(q question) bool { return q.from == to })
		n.quiet = now.Add(n.o.Grace)
		n.count()
		for id, f := range n.sent {
			if f.to == to {
				delete(n.sent, id)
			}
		}
		for i := range n.shards {
			if v := &n.shards[i]; v.owner == to {
				n.fed.Remove(byte(i))
				v.unowned = now
				n.restart(&v.place)
			}
		}
		n.restart(&n.nodes[to].place)
		for _, a := range n.announcements {
			delete(a.missing, to)
		}
		n.settle(now)
	})
}

// forget removes nodes whose link has ended some time ago. Their sessions that were not stored get
// no more messages. If it is this node that is cut off, it keeps all others.
func (n *Node) forget(now time.Time) {
	if !n.belongs(now) {
		return
	}
	for id, v := range n.nodes {
		if v.gone.IsZero() || now.Sub(v.gone) < n.o.Grace {
			continue
		}
		n.setRoutes(&v.place, nil)
		n.noteGap(id, v, now)
		for _, f := range slices.Clone(v.place.stream.flights) {
			if f.parcel.Group != "" && f.parcel.Message.QoS == 1 {
				n.passOn(f, &v.place)
				continue
			}
			if f.parcel.Group != "" { // the member may have it [MQTT-4.8.2-5]
				n.gaps.shared++
			}
			n.landed(f, &v.place)
		}
		delete(n.nodes, id)
	}
}
