package routing_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

var (
	seeds = flag.Uint64("seeds", 0, "number of simulations, each with another seed; 0: a few")
	first = flag.Uint64("first", 0, "the first seed")

	defaultSeeds = testenv.Sample[uint64](1, 6)
	stride       = testenv.Sample(19, 1) // of the steps at which a test kills a broker
)

// pause lets virtual time pass.
func pause(d time.Duration) { time.Sleep(d) }

// world is a cluster of bare brokers in virtual time, whose shards and links a test controls.
// Package simulator plays random faults on whole servers.
type world struct {
	t *testing.T
	*chance
	orders *orders // nil: Raft has the logs, and chooses the owners
	net    *net
	nodes  []*machine
	ended  chan struct{} // closed when the writers of documents must come to an end

	grace      time.Duration // of the nodes that boot; 0: the constant
	partitions bool          // its retained messages
	// rotation chooses the replicas for the wills of a shard: see machine.replicas.
	rotation atomic.Int64
}

// machine is one node with its disk.
type machine struct {
	kept   atomic.Pointer[routing.Records]
	w      *world
	number uint64
	fs     *vfs.MemFS

	mu        sync.Mutex
	p         *process // nil: it is down
	documents map[string]replica.Document
}

type process struct {
	b       *broker.Broker
	s       *disk.Store
	node    *routing.Node
	port    *port
	member  *member // or else replica
	replica *replica.Replica
	l       *memnet.Listener
	served  chan error

	// lossDelay is how long the node takes to learn that its store has lost a shard.
	lossDelay atomic.Int64
}

// routingNode lets a struct embed a Node without hiding the method of that name.
type routingNode = routing.Node

// lateNode is a node that learns late of the loss of a shard.
type lateNode struct {
	*routingNode
	delay *atomic.Int64
}

func (n lateNode) Lost(shard byte) {
	pause(time.Duration(n.delay.Load()))
	n.routingNode.Lost(shard)
}

// boot starts a process.
func (m *machine) boot() {
	w := m.w
	p := &process{l: memnet.Listen(), served: make(chan error, 1)}
	p.port = &port{net: w.net, out: make(map[uint64]*wire), machine: m.number}
	o := disk.Options{FS: m.fs, Failed: func(err error) { w.t.Error(err) }}
	var err error
	if w.orders != nil {
		p.member = &member{all: w.orders}
		o.Replicator = p.member
	} else {
		p.replica = m.openReplica(p.port)
		p.port.replica, o.Replicator = p.replica, p.replica
	}
	p.s, err = disk.Open("store", o)
	if err != nil {
		w.t.Fatal(err)
	}
	p.b = broker.Make()
	m.kept.CompareAndSwap(nil, new(routing.Records))
	p.node = routing.New(p.b, routing.Options{
		Mesh: p.port, Grace: cmp.Or(w.grace, grace), Timeout: 5 * time.Second,
		Kept: *m.kept.Load(), Replicas: m.replicas,
		Keep: func(all routing.Records) error {
			m.kept.Store(&all)
			return nil
		},
	})
	if w.partitions {
		p.node.SetRetainedCache(0)
	}
	p.node.SetMembers(len(w.nodes))
	p.port.b, p.port.node, p.port.id = p.b, p.node, p.node.Node()
	options := broker.Options{Limits: broker.Limits{MaxQueuedMessages: broker.None}}
	options.Store, options.Cluster = p.s, lateNode{p.node, &p.lossDelay}
	if err := p.b.Start(options); err != nil {
		w.t.Fatal(err)
	}
	go func() { p.served <- p.b.Serve(p.l) }()
	if w.orders != nil {
		p.member.s = p.s
		w.net.join(p.port)
		w.orders.join(p.member)
	} else {
		if err := p.replica.Start(p.s); err != nil {
			w.t.Fatal(err)
		}
		w.net.join(p.port)
	}
	m.mu.Lock()
	m.p = p
	m.mu.Unlock()
}

// replicas is Options.Replicas. Each shard has three neighbours, wherever its data really is.
func (m *machine) replicas() (here store.ShardSet, count int) {
	size := len(m.w.nodes)
	count = min(3, size)
	for shard := range store.Shards {
		if (shard+int(m.number)+int(m.w.rotation.Load()))%size < count {
			here.Add(byte(shard))
		}
	}
	return here, count
}

// openReplica opens the logs of a machine.
func (m *machine) openReplica(at *port) *replica.Replica {
	var founders []replica.Member
	if m.number == 1 { // the others join
		founders = []replica.Member{{ID: 1, Level: clusterlevel.Oldest}}
	}
	m.mu.Lock()
	m.documents = make(map[string]replica.Document)
	m.mu.Unlock()
	r, err := replica.Open(replica.Options{
		ID: m.number, Founders: founders, Dir: "logs", FS: m.fs, Document: m.keep,
		Send: at.sendReplica, Fetch: m.w.fetch, Changed: func([]replica.Member) {},
		Failed: func(err error) { m.w.t.Error(err) }, MaxLog: 1 << 10, CheckEvery: 10,
		Leaving: func(shards []byte) { at.b.HandOver(shards, false) },
	})
	if err != nil {
		m.w.t.Fatal(err)
	}
	return r
}

// fetch asks a machine for a shard.
func (w *world) fetch(
	_ context.Context, from uint64, shard byte, latest bool,
) (io.ReadCloser, error) {
	p := w.nodes[from-1].process()
	if p == nil {
		return nil, errors.New("it is down")
	}
	r, to := io.Pipe()
	go func() { to.CloseWithError(p.replica.Export(to, shard, latest)) }()
	return r, nil
}

// kill ends a process. If power is set, its machine loses a part of what was not synced.
func (m *machine) kill(power bool) {
	m.mu.Lock()
	p := m.p
	m.p = nil
	m.mu.Unlock()
	fs := m.fs
	if m.w.orders != nil {
		m.w.orders.leave(p.member)
	}
	left := make(chan struct{})
	go func() {
		m.w.net.leave(p.port)
		close(left)
	}()
	if power {
		m.fs = fs.CrashClone(vfs.CrashCloneCfg{
			UnsyncedDataPercent: m.w.intN(101),
			RNG:                 rand.New(rand.NewPCG(uint64(m.w.intN(1<<30)), 2)),
		})
	}
	// what the process still does reaches nobody
	m.w.shut(p)
	<-left
	p.port.end()
}

// shut ends a process that others hear no more from. So it has lost its shards.
func (w *world) shut(p *process) {
	if p.replica != nil {
		if err := p.replica.Close(); err != nil {
			w.t.Errorf("close: %v", err)
		}
		if n := p.replica.Differences(); n > 0 {
			w.t.Errorf("the copies of a shard have differed %d times", n)
		}
	}
	for shard := range store.Shards {
		p.s.Lose(byte(shard))
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := p.b.Shutdown(ctx); err != nil {
		w.t.Errorf("shutdown: %v", err)
	}
	p.node.Close()
	if err := <-p.served; !errors.Is(err, broker.ErrClosed) {
		w.t.Errorf("serve: %v", err)
	}
}

// listener returns the listener of the process that owns a client's session, or of another one.
func (w *world) listener(id string, stored bool) *memnet.Listener {
	p := w.nodes[w.intN(len(w.nodes))].process()
	if stored && w.intN(2) == 0 {
		p = w.ownerOf(store.ShardOf(id))
	}
	if p == nil {
		return nil
	}
	select {
	case <-p.node.Ready():
		return p.l
	default:
		return nil
	}
}

// ownerOf returns the process that owns a shard, or nil.
func (w *world) ownerOf(shard byte) *process {
	for _, m := range w.nodes {
		if p := m.process(); p != nil && p.node.Owner(shard) == p.node.Node() {
			return p
		}
	}
	return nil
}

func (m *machine) process() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.p
}

// newWorld starts a cluster of three nodes.
func newWorld(t *testing.T, seed uint64, byRaft bool) *world {
	return newWorldOf(t, 3, seed, byRaft)
}

func newWorldOf(t *testing.T, size int, seed uint64, byRaft bool) *world {
	c := newChance(seed)
	w := &world{
		t:      t,
		chance: c,
		nodes:  make([]*machine, size),
		net:    &net{chance: c, t: t, ports: make(map[uint64]*port)},
		ended:  make(chan struct{}),

		partitions: seed%2 == 0,
	}
	if !byRaft {
		w.orders = &orders{chance: c, members: make(map[*member]bool)}
	}
	for i := range w.nodes {
		w.nodes[i] = &machine{w: w, number: uint64(i + 1), fs: vfs.NewCrashableMem()}
		w.nodes[i].boot()
	}
	w.elect()
	if byRaft {
		w.letIn()
	}
	for _, m := range w.nodes {
		<-m.p.node.Ready()
	}
	return w
}

// letIn makes all machines members of the cluster, and waits until they are.
func (w *world) letIn() {
	first := w.nodes[0].p.replica
	for len(first.Members()) < len(w.nodes) {
		for _, m := range w.nodes {
			member := replica.Member{ID: m.number, Level: clusterlevel.Oldest}
			if err := first.Set(member); err != nil {
				w.t.Fatal(err)
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(w.within(10 * time.Second)) // until they have the shards, or not yet
}

// end ends the cluster.
func (w *world) end() {
	for _, m := range w.nodes {
		p := m.process()
		if w.orders != nil {
			w.orders.leave(p.member)
		}
		w.net.leave(p.port)
		w.shut(p)
		p.port.end()
	}
}

// elect gives shards without an owner to one of the processes. Raft does that itself.
func (w *world) elect() {
	if w.orders != nil {
		w.orders.elect()
	}
}

// disturb lets something happen to the cluster.
func (w *world) disturb() {
	if w.intN(24) == 0 {
		w.blackout()
		return
	}
	m := w.nodes[w.intN(len(w.nodes))]
	switch w.intN(4) {
	case 0:
		if m.process() == nil {
			break
		}
		m.kill(w.intN(2) == 0)
		time.Sleep(grace + w.within(time.Second))
		w.elect()
		time.Sleep(w.within(2 * time.Second))
		m.boot()
	case 1:
		other := w.nodes[w.intN(len(w.nodes))]
		a, b := m.process(), other.process()
		if a == nil || b == nil || a == b {
			break
		}
		w.net.cut(a.port, b.port)
		time.Sleep(w.within(2 * time.Second))
		w.net.link(a.port, b.port)
	default:
		n := 1 + w.intN(100)
		if p := m.process(); w.orders == nil && p != nil {
			p.replica.HandOver(func(byte) bool { return w.intN(100) < n })
			return
		}
		if w.orders != nil {
			w.move(n)
		}
	}
}

// move gives n shards to any process. Some owners hand over their clients first.
func (w *world) move(n int) {
	shards := make([]byte, n)
	for i := range shards {
		shards[i] = byte(w.intN(store.Shards))
	}
	for _, m := range w.nodes {
		if w.intN(2) == 0 {
			m.process().b.HandOver(shards, false)
		}
	}
	for _, shard := range shards {
		w.orders.move(shard)
	}
}

// blackout cuts the power of all machines at once.
func (w *world) blackout() {
	var all sync.WaitGroup
	for _, m := range w.nodes {
		all.Go(func() { m.kill(true) })
	}
	all.Wait()
	time.Sleep(grace)
	for _, m := range w.nodes {
		m.boot()
	}
	w.elect()
}
