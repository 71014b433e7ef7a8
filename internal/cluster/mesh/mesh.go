// Package mesh connects the nodes of a cluster by TCP, with TLS and certificates on both sides.
// It knows nothing of what it carries.
//
// A node has an ID, which stays, and a run number, which is new at each start. Frames of the
// routing go to a run, and all else to an ID.
//
// Each pair of nodes has three lasting connections, called links: for the frames of the routing,
// for those of the logs, and for Raft's heartbeats and votes, which must not wait behind large
// messages. More are made for what has an end: a shard that is copied, and a client that another
// node serves. Those end when the lasting ones stay away (tied.go). A third node relays all of them
// if two cannot reach each other (relay.go).
//
// Each connection begins with a greeting from both sides, the hello. That of the caller names the
// kind of link, or has a request, or asks for a relay. Each has the address of its sender. So any
// connection between two nodes, in either direction, tells both where the other one is now
// (address.go).
package mesh

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/network"
)

// Peer is another node.
type Peer struct {
	ID      uint64
	Address string
}

// Handler gets what comes from other nodes. The Mesh calls Up, then Receive for the frames in
// their order, then Down.
type Handler interface {
	Up(run uint64)
	Down(run uint64)
	Receive(run uint64, frames ...[]byte) error
	// ReceiveLog gets a frame of the logs, and Unreachable is called when the connection for them
	// has ended.
	ReceiveLog(id uint64, frame []byte)
	Unreachable(id uint64)
	// Serve answers a connection that Open has made. conn is closed when it returns.
	Serve(request json.RawMessage, conn net.Conn)
}

// Options of a Mesh.
type Options struct {
	Cluster  string // its name; nodes of other clusters are refused
	Number   string // of the cluster; empty: the node is in none yet
	ID       uint64 // of this node; it stays the same across restarts
	Run      uint64 // identifies this process: a node gets a new run number at each start
	Address  string // where the others reach this node; empty: greetings do not have it
	Listener net.Listener
	Network  network.Network    // It opens the connections to other nodes.
	TLS      func() *tls.Config // for a new connection, in both directions; nil: none
	Handler  Handler
	Log      *slog.Logger
	Silence  time.Duration // after which a link without any frame ends; 0: defaultSilence
	// While ShunsEarlier reports true, no connection is made with releases up to 0.6.0, in either
	// direction. It must not wait, and it may be nil.
	ShunsEarlier func() bool
}

// The times of a connection. A node that is silent for longer than Options.Silence counts as gone.
const (
	heartbeatInterval = 200 * time.Millisecond
	defaultSilence    = 5 * heartbeatInterval
	dialTimeout       = 3 * time.Second
	firstRetry        = 50 * time.Millisecond
	lastRetry         = time.Second
)

// maxFrame is the largest frame, in bytes.
const maxFrame = 512 << 20

// maxQueued is how many bytes may wait for a node. The next frame ends the connection, because
// the other side does not keep up.
const maxQueued = 256 << 20

// Mesh is this node's part of the network.
type Mesh struct {
	opts       Options
	stop       context.Context
	cancel     context.CancelFunc
	tasks      sync.WaitGroup
	handshakes *handshakeLimiter
	// started is closed by Start. No link is made before that.
	started chan struct{}

	mu            sync.Mutex // guards the rest
	peers         map[uint64]*peer
	upLocks       map[uint64]*sync.Mutex // by ID; they outlive the peers
	conns         map[net.Conn]struct{}
	refusalLogged map[string]time.Time // by host, when its last refusal was logged

	isUnlinked bool // No link is made any more.
}

// peer is what the Mesh knows about another node. Mesh.mu guards it.
type peer struct {
	Peer
	// listedAddress is the address that SetPeers has got last. Address differs from it if the node
	// has greeted with another one since then.
	listedAddress string
	// dialled is set if Open has tried the node's address since its link began, and unreachable if
	// the last try has not found it there.
	dialled, unreachable bool
	avoided              bool      // Direct links are refused, because they were too slow.
	dialling             sync.Once // It starts the goroutines that dial, or knock.

	links  [len(kinds)]*link // by kind; nil: there is none
	ctx    context.Context
	cancel context.CancelFunc
	upLock *sync.Mutex // held from Up to Down, so that they alternate
	run    uint64      // the run number at the other end of the link; 0: there is no link

	tied   sync.Map // its keys are of the type *tied
	breaks int      // how often the direct link has ended
}

// The kinds of lasting connections.
const (
	forRouting = iota
	forLogs
	forBeats
)

var kinds = [...]string{"nodes", "logs", "beats"}

// New returns a Mesh. Close ends it.
func New(o Options) *Mesh {
	o.Silence = cmp.Or(o.Silence, defaultSilence)
	m := &Mesh{
		opts: o, peers: make(map[uint64]*peer), upLocks: make(map[uint64]*sync.Mutex),
		conns: make(map[net.Conn]struct{}), refusalLogged: make(map[string]time.Time),
		handshakes: newHandshakeLimiter(), started: make(chan struct{}),
	}
	m.stop, m.cancel = context.WithCancel(context.Background())
	return m
}

// Start begins to accept connections, and to make links.
func (m *Mesh) Start() {
	close(m.started)
	m.tasks.Go(m.accept)
}

// Close ends all connections, and waits for the Handler.
func (m *Mesh) Close() {
	m.cancel()
	_ = m.opts.Listener.Close()
	m.mu.Lock()
	conns := maps.Clone(m.conns)
	m.mu.Unlock()
	for c := range conns {
		_ = c.Close()
	}
	m.tasks.Wait()
}

// SetPeers sets the other nodes. The Mesh keeps links to all of them, and ends those to any other.
// An address that a node has announced itself stays in use until the one in the list changes.
func (m *Mesh) SetPeers(all []Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	listed := make(map[uint64]bool)
	for _, to := range all {
		listed[to.ID] = true
		if to.ID == m.opts.ID {
			continue
		}
		p := m.peers[to.ID]
		if p == nil {
			p = m.addPeer(to.ID)
		}
		if to.Address != p.listedAddress {
			p.Address, p.listedAddress = to.Address, to.Address
		}
		m.startDialling(p)
	}
	for id, p := range m.peers {
		if !listed[id] {
			p.disconnect()
			delete(m.peers, id)
		}
	}
}

// Unlink ends the links to all nodes, and dials none again. Open still works.
func (m *Mesh) Unlink() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isUnlinked = true
	for _, p := range m.peers {
		p.disconnect()
	}
}

// disconnect ends the links to a node, and the attempts to make them. Mesh.mu is held.
func (p *peer) disconnect() {
	p.cancel()
	for _, l := range p.links {
		if l != nil {
			go l.close() // Closing TLS writes, and so may wait.
		}
	}
}

// addPeer creates the entry of a node. The lock is held. A node that was removed and added again
// gets its former upLock, so that Up cannot overtake the Down of its old link.
func (m *Mesh) addPeer(id uint64) *peer {
	p := &peer{Peer: Peer{ID: id}, upLock: m.upLocks[id]}
	if p.upLock == nil {
		p.upLock = new(sync.Mutex)
		m.upLocks[id] = p.upLock
	}
	p.ctx, p.cancel = context.WithCancel(m.stop)
	m.peers[id] = p
	return p
}

// startDialling starts the goroutines that keep the links to a node, unless they run already. Of
// two nodes, the one with the lower ID dials. The other one only knocks: it greets while there is
// no link, in case the first does not know it yet. The lock is held.
func (m *Mesh) startDialling(p *peer) {
	if p.Address == "" { // SetPeers calls this again when it has the address.
		return
	}
	p.dialling.Do(func() {
		if m.opts.ID > p.ID {
			m.tasks.Go(func() { m.keepKnocking(p) })
			return
		}
		for kind := range kinds {
			m.tasks.Go(func() { m.keepLink(p, kind) })
		}
	})
}

// addressOf returns the address of a node, which may change.
func (m *Mesh) addressOf(p *peer) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return p.Address
}

// keepLink dials one kind of link to a node, and again whenever it ends, with growing pauses. If
// the direct link fails, it makes a relayed one, and goes on trying the direct one. It returns when
// the node is removed, or the Mesh closes.
func (m *Mesh) keepLink(p *peer, kind int) {
	select {
	case <-m.started:
	case <-p.ctx.Done():
	}
	failures := 0
	for p.ctx.Err() == nil {
		address, timeout := m.addressOf(p), dialTimeout
		// relayFor finds any third node to which this one has a direct link.
		if m.relayFor(p) != nil {
			timeout = defaultSilence // A relay could help, so do not wait long.
		}
		c, err := m.dialLink(p, address, kind, timeout)
		if err == nil {
			failures = 0
			// runLink returns when the link has ended, which is then dialled again at once. It
			// returns false if the connection was not wanted any more.
			if m.runLink(p, kind, c, 0) {
				continue
			}
		}
		if via := m.relayFor(p); via != nil {
			// It does nothing if there is a link, and does not wait for its end.
			m.keepRelayed(p, via, kind)
		}
		pause := backoff.Delay(firstRetry, lastRetry, failures)
		switch {
		case errors.Is(err, ErrOther), errors.Is(err, errWrongNode): // An operator must act.
			m.logRefusal(address, err)
		case pause == lastRetry: // The first few failures are not logged.
			m.opts.Log.Debug(fmt.Sprintf("cluster: %s: %v", address, err))
		}
		clock.Sleep(p.ctx, pause)
		failures++
	}
}

// dialLink makes the connection for a direct link.
func (m *Mesh) dialLink(
	p *peer, address string, kind int, timeout time.Duration,
) (*greetedConn, error) {
	if m.Avoids(p.ID) {
		return nil, errAvoided
	}
	return m.dial(p.ctx, address, hello{Kind: kinds[kind], For: p.ID}, timeout)
}

// OpenAt opens a connection for a request to whichever node is at an address, without a running
// Mesh. id is the ID under which the caller greets. The options need no Listener and no Handler.
func OpenAt(
	ctx context.Context, o Options, id uint64, address string, request any,
) (net.Conn, error) {
	data, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	o.ID = id
	// dial needs only the options of a Mesh.
	c, err := (&Mesh{opts: o}).dial(ctx, address, hello{Request: data}, dialTimeout)
	if err != nil {
		return nil, err
	}
	return unbuffered(c.conn, c.r), nil // Its reads begin with what came after the hello.
}

// dial connects to an address, and exchanges hellos, of which h is ours. TCP must connect within
// the timeout.
func (m *Mesh) dial(
	ctx context.Context, address string, h hello, timeout time.Duration,
) (*greetedConn, error) {
	conn, err := m.opts.Network.Dial(ctx, &net.Dialer{Timeout: timeout}, "tcp", address)
	if err != nil {
		return nil, err
	}
	return m.exchangeHellos(conn, h)
}

// errStillJoining is the error for a link to a node that is admitted, but has no node number
// yet. The Handler must never get the number 0, which stands for no node.
var errStillJoining = errors.New("it has not finished joining")

// ErrOther is the error if two nodes are in clusters that only have the same name.
var ErrOther = errors.New("it is in another cluster with the same name. If the cluster was " +
	"recovered or restored in the meantime, stop the node that missed this, and rejoin it as a " +
	"new one with 'unio cluster join --force'")

// The log says once in refusalLogInterval why a node is refused, and speaks of no more than
// maxLoggedRefusals nodes in this time.
const (
	refusalLogInterval = time.Minute
	maxLoggedRefusals  = 100
)

// logRefusal logs why a node is refused, or refuses this one. It does so once a minute for each
// host, and for a limited number of hosts.
func (m *Mesh) logRefusal(host string, err error) {
	now := time.Now()
	m.mu.Lock()
	maps.DeleteFunc(m.refusalLogged, func(_ string, at time.Time) bool {
		return now.Sub(at) > refusalLogInterval
	})
	_, quiet := m.refusalLogged[host]
	quiet = quiet || len(m.refusalLogged) == maxLoggedRefusals
	if !quiet {
		m.refusalLogged[host] = now
	}
	m.mu.Unlock()
	switch {
	case quiet:
	case errors.Is(err, ErrOther):
		m.opts.Log.Error(fmt.Sprintf("cluster: %s: %v", host, err))
	default:
		m.opts.Log.Warn(fmt.Sprintf("cluster: %s: %v", host, err))
	}
}

// accept accepts connections from other nodes until the Mesh closes. It waits while too many are in
// their handshake.
func (m *Mesh) accept() {
	for {
		conn, err := m.opts.Listener.Accept()
		if err != nil {
			if m.stop.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			select { // The process may have too many open files.
			case <-time.After(firstRetry):
			case <-m.stop.Done():
			}
			continue
		}
		// At the limit, this closes an older connection that has not finished its hello.
		m.handshakes.admit(m.stop, conn)
		m.tasks.Go(func() { m.serveIncoming(conn) })
	}
}

// serveIncoming reads the hello of an accepted connection, and serves it until it ends: as a relay
// to a third node, as a link, or as a request for the Handler. It refuses, with the reason, a
// caller from another cluster, a copy of a running node, a caller that wants another node, and a
// direct link that is avoided.
func (m *Mesh) serveIncoming(plain net.Conn) {
	defer m.track(plain)()
	conn := plain
	if m.opts.TLS != nil {
		conn = tls.Server(conn, m.opts.TLS())
	}
	// The deadline bounds TLS and both hellos. If it cannot be set, the read fails too.
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	r := pooledReader(conn)
	h, err := m.readHello(r)
	if err == nil {
		// A copy is a second process with a node's ID, such as one on a clone of its disk.
		err = cmp.Or(m.checkCopy(&h), m.checkRecipient(&h), m.checkAvoided(&h))
	}
	if err != nil {
		// The connection counts for the limit of handshakes until the refusal is written.
		defer m.handshakes.finish(plain)
		// This node has chosen to avoid the caller, which is no fault.
		if !errors.Is(err, errAvoided) {
			m.logRefusal(hostOf(conn), fmt.Errorf("refused: %w", err))
		}
		_ = m.writeHello(conn, hello{Error: err.Error()})
		return
	}
	m.handshakes.finish(plain)
	// While this connection lasts, other handshakes from its host are the last to be evicted.
	defer m.handshakes.trust(plain)()
	m.learnAddress(&h) // A known node is dialled at the address in its hello from now on.
	if h.Knock {
		// If the caller is a new node of this cluster, this one begins to dial it.
		m.answerKnock(&h)
	}
	// Anything but a direct link is closed if the direct link to the relay, or else to the caller,
	// stays away. track undoes the tie on return.
	if h.Kind == "" || h.Via != 0 { // Only a link has a Kind, and Via is the node that relays.
		defer m.track(m.tie(cmp.Or(h.Via, h.ID), plain))()
	}
	if h.To != 0 { // The caller wants to be relayed to that node.
		m.relay(conn, r, h.To)
		return
	}
	if m.acceptHello(conn) != nil { // The answer cannot be sent, so the caller has gone.
		return
	}
	for kind, name := range kinds {
		if h.Kind != name {
			continue
		}
		m.mu.Lock()
		p := m.peers[h.ID]
		if p == nil { // The other node has got the new list of members first.
			p = m.addPeer(h.ID)
		}
		m.mu.Unlock()
		m.runLink(p, kind, &greetedConn{conn, r, h}, h.Via)
		return
	}
	m.opts.Handler.Serve(h.Request, unbuffered(conn, r))
}

// track registers a connection, so that Close closes it. The caller must call the result when it is
// done, which closes the connection too.
func (m *Mesh) track(conn net.Conn) func() {
	m.mu.Lock()
	m.conns[conn] = struct{}{}
	m.mu.Unlock()
	if m.stop.Err() != nil { // Close may have missed the connection.
		_ = conn.Close()
	}
	return func() {
		_ = conn.Close()
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.conns, conn)
	}
}

// Open opens a connection to a node for one request, which that node's Handler gets. It takes the
// same route as the link to the node, direct or relayed, and is closed if that link stays away.
func (m *Mesh) Open(ctx context.Context, id uint64, request any) (net.Conn, error) {
	data, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	relay := m.Via(id) // It is 0 unless the link is relayed, and via is then nil.
	m.mu.Lock()
	p, via := m.peers[id], m.peers[relay]
	m.mu.Unlock()
	if p == nil || m.addressOf(p) == "" {
		return nil, fmt.Errorf("node %d is unknown", id)
	}
	if via != nil {
		c, err := m.dialVia(ctx, via, id, hello{Request: data}) // This ties it to the relay's link.
		if err != nil {
			return nil, err
		}
		return unbuffered(c.conn, c.r), nil // Its reads begin with what came after the hello.
	}
	c, err := m.dial(ctx, m.addressOf(p), hello{Request: data, For: id}, dialTimeout)
	// Unproven and Unreachable report whether this dial has found the node at its address. A dial
	// that the caller has cancelled says nothing about that.
	if ctx.Err() == nil {
		m.noteReachability(p, err)
	}
	if err != nil {
		return nil, err
	}
	// Only links have heartbeats, so tie closes the connection if the direct link stays away.
	return m.tie(id, unbuffered(c.conn, c.r)), nil
}
