// Package mesh connects the machines of a cluster by TCP, with TLS and certificates on both sides.
// It knows nothing of what it carries.
//
// Each pair of machines has three lasting connections: for the frames of the nodes, for those of
// the logs, and for Raft's heartbeats and votes, which must not wait behind large messages. More
// are made for what has an end: a shard that is copied, and a client that another machine serves.
// Those end when the lasting ones stay away (tied.go). A third machine relays all of them if two
// cannot reach each other (relay.go).
//
// Each greeting has the address of its sender. So any connection between two machines, in either
// direction, tells both where the other one is now (address.go).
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
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/network"
)

// Peer is another machine.
type Peer struct {
	ID      uint64
	Address string
}

// Handler gets what comes from other machines. The Mesh calls Up, then Receive for the frames in
// their order, then Down.
type Handler interface {
	Up(node uint64)
	Down(node uint64)
	Receive(node uint64, frames ...[]byte) error
	// ReceiveLog gets a frame of the logs, and Unreachable is called when the connection for them
	// has ended.
	ReceiveLog(machine uint64, frame []byte)
	Unreachable(machine uint64)
	// Serve answers a connection that Open has made. conn is closed when it returns.
	Serve(request json.RawMessage, conn net.Conn)
}

// Options of a Mesh.
type Options struct {
	Cluster  string // its name; machines of other clusters are refused
	Number   string // of the cluster; empty: the machine is in none yet
	ID       uint64 // of this machine
	Node     uint64 // another number after each start
	Address  string // where the others reach this machine; empty: greetings do not have it
	Listener net.Listener
	Network  network.Network    // It opens the connections to other nodes.
	TLS      func() *tls.Config // for a new connection, in both directions; nil: none
	Handler  Handler
	Log      *slog.Logger
	Silence  time.Duration // replaces the constant silence for what is read, unless it is 0
}

// The times of a connection. A machine that is silent for longer than silence counts as gone.
const (
	beat       = 200 * time.Millisecond
	silence    = 5 * beat
	dialTime   = 3 * time.Second
	firstRetry = 50 * time.Millisecond
	lastRetry  = time.Second
)

// maxFrame is the largest frame, in bytes.
const maxFrame = 512 << 20

// maxQueued is how many bytes may wait for a machine. The next frame ends the connection, because
// the other side does not keep up.
const maxQueued = 256 << 20

// Mesh is this machine's part of the network.
type Mesh struct {
	o     Options
	stop  context.Context
	end   context.CancelFunc
	tasks sync.WaitGroup
	door  *door
	// started is closed by Start. No link is made before that.
	started chan struct{}

	mu    sync.Mutex // guards the rest
	level int        // see SetLevel
	peers map[uint64]*peer
	ups   map[uint64]*sync.Mutex // of all machines that there were
	conns map[net.Conn]struct{}
	said  map[string]time.Time // when the log has got a complaint for the last time

	isUnlinked bool // See Unlink.
}

type peer struct {
	Peer
	// listed is the address that SetPeers has got last. Address differs from it if the machine has
	// greeted with another one since then.
	listed string
	// dialled is set if Open has tried the node's address since its link began, and unreachable if
	// the last try has not found it there.
	dialled, unreachable bool
	avoided              bool // See Avoid.
	knocking             sync.Once

	links [len(kinds)]*link // by kind; nil: there is none
	dials int               // how many kinds of connections this machine makes to it
	ctx   context.Context
	quit  context.CancelFunc
	up    *sync.Mutex // held from Up to Down, so that they alternate
	node  uint64      // at the other end of the link; 0: there is none

	tied   sync.Map // its keys are of the type *tied
	breaks int      // how often the direct link has ended
}

// The kinds of lasting connections.
const (
	forNodes = iota
	forLogs
	forBeats
)

var kinds = [...]string{"nodes", "logs", "beats"}

// New returns a Mesh. Close ends it.
func New(o Options) *Mesh {
	o.Silence = cmp.Or(o.Silence, silence)
	m := &Mesh{
		o: o, peers: make(map[uint64]*peer), ups: make(map[uint64]*sync.Mutex),
		conns: make(map[net.Conn]struct{}), said: make(map[string]time.Time), door: newDoor(),
		started: make(chan struct{}),
	}
	m.stop, m.end = context.WithCancel(context.Background())
	return m
}

// Start begins to accept connections, and to make links.
func (m *Mesh) Start() {
	close(m.started)
	m.tasks.Go(m.accept)
}

// Close ends all connections, and waits for the Handler.
func (m *Mesh) Close() {
	m.end()
	_ = m.o.Listener.Close()
	m.mu.Lock()
	for c := range m.conns {
		_ = c.Close()
	}
	m.mu.Unlock()
	m.tasks.Wait()
}

// SetPeers says which other machines there are. The Mesh keeps connections to all of them.
func (m *Mesh) SetPeers(all []Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	there := make(map[uint64]bool)
	for _, to := range all {
		if there[to.ID] = true; to.ID == m.o.ID {
			continue
		}
		p := m.peers[to.ID]
		if p == nil {
			p = m.addPeer(to.ID)
		}
		if to.Address != p.listed {
			p.Address, p.listed = to.Address, to.Address
		}
		m.connect(p)
	}
	for id, p := range m.peers {
		if !there[id] {
			p.leave()
			delete(m.peers, id)
		}
	}
}

// Unlink ends the links to all machines, and dials none again. Open still works.
func (m *Mesh) Unlink() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isUnlinked = true
	for _, p := range m.peers {
		p.leave()
	}
}

// leave ends the connections to a machine.
func (p *peer) leave() {
	p.quit()
	for _, l := range p.links {
		if l != nil {
			l.close()
		}
	}
}

// addPeer returns a new machine.
func (m *Mesh) addPeer(id uint64) *peer {
	p := &peer{Peer: Peer{ID: id}, up: m.ups[id]}
	if p.up == nil {
		p.up = new(sync.Mutex)
		m.ups[id] = p.up
	}
	p.ctx, p.quit = context.WithCancel(m.stop)
	m.peers[id] = p
	return p
}

// connect begins to connect to a machine. Of two machines, the one with the lower number does so.
func (m *Mesh) connect(p *peer) {
	if p.Address == "" {
		return
	}
	if m.o.ID > p.ID {
		p.knocking.Do(func() { m.tasks.Go(func() { m.keepKnocking(p) }) })
		return
	}
	for ; p.dials < forBeats || p.dials == forBeats && m.level >= clusterlevel.Beats; p.dials++ {
		kind := p.dials
		m.tasks.Go(func() { m.keep(p, kind) })
	}
}

// addressOf returns the address of a machine, which may change.
func (m *Mesh) addressOf(p *peer) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return p.Address
}

// keep keeps a connection to a machine. It tries a direct one even while a relayed one works.
func (m *Mesh) keep(p *peer, kind int) {
	select {
	case <-m.started:
	case <-p.ctx.Done():
	}
	failures := 0
	for p.ctx.Err() == nil {
		address, patience := m.addressOf(p), dialTime
		if m.relayFor(p) != nil {
			patience = silence
		}
		c, err := m.dialLink(p, address, kind, patience)
		if err == nil {
			failures = 0
			if m.run(p, kind, c, 0) {
				continue
			}
		}
		if via := m.relayFor(p); via != nil {
			m.keepRelayed(p, via, kind)
		}
		pause := backoff.Delay(firstRetry, lastRetry, failures)
		switch {
		case errors.Is(err, ErrOther), errors.Is(err, errWrongNode):
			m.complain(address, err)
		case pause == lastRetry:
			m.o.Log.Debug(fmt.Sprintf("cluster: %s: %v", address, err))
		}
		clock.Sleep(p.ctx, pause)
		failures++
	}
}

// dialLink makes the connection for a direct link.
func (m *Mesh) dialLink(p *peer, address string, kind int, patience time.Duration) (*call, error) {
	if m.Avoids(p.ID) {
		return nil, errAvoided
	}
	return m.dial(p.ctx, address, hello{Kind: kinds[kind], For: p.ID}, patience)
}

// Ask is Open for a machine that is not in the cluster yet. The options need no Listener and no
// Handler.
func Ask(ctx context.Context, o Options, id uint64, address string, request any) (net.Conn, error) {
	data, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	o.ID = id
	c, err := (&Mesh{o: o}).dial(ctx, address, hello{Request: data}, dialTime)
	if err != nil {
		return nil, err
	}
	return unbuffered(c.conn, c.r), nil
}

// dial connects to a machine, and says what for. TCP must connect within patience.
func (m *Mesh) dial(
	ctx context.Context, address string, h hello, patience time.Duration,
) (*call, error) {
	conn, err := m.o.Network.Dial(ctx, &net.Dialer{Timeout: patience}, "tcp", address)
	if err != nil {
		return nil, err
	}
	return m.introduce(conn, h)
}

// errStillJoining is the error for a link to a machine that is admitted, but has no node number
// yet. The Handler must never get the number 0, which stands for no node.
var errStillJoining = errors.New("it has not finished joining")

// ErrOther is the error if two machines are in clusters that only have the same name.
var ErrOther = errors.New("it is in another cluster with the same name. If the cluster was " +
	"recovered or restored in the meantime, stop the node that missed this, and rejoin it as a " +
	"new one with 'unio cluster join --force'")

// The log says once in complainEvery why a machine is refused, and speaks of no more than
// maxComplaints machines in this time.
const (
	complainEvery = time.Minute
	maxComplaints = 100
)

// complain writes to the log why a machine is refused, or refuses this one.
func (m *Mesh) complain(host string, err error) {
	now := time.Now()
	m.mu.Lock()
	maps.DeleteFunc(m.said, func(_ string, at time.Time) bool {
		return now.Sub(at) > complainEvery
	})
	_, quiet := m.said[host]
	if quiet = quiet || len(m.said) == maxComplaints; !quiet {
		m.said[host] = now
	}
	m.mu.Unlock()
	switch {
	case quiet:
	case errors.Is(err, ErrOther):
		m.o.Log.Error(fmt.Sprintf("cluster: %s: %v", host, err))
	default:
		m.o.Log.Warn(fmt.Sprintf("cluster: %s: %v", host, err))
	}
}

// accept takes connections from other machines.
func (m *Mesh) accept() {
	for {
		conn, err := m.o.Listener.Accept()
		if err != nil {
			if m.stop.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			select { // too many open files, perhaps
			case <-time.After(firstRetry):
			case <-m.stop.Done():
			}
			continue
		}
		m.door.enter(m.stop, conn)
		m.tasks.Go(func() { m.greet(conn) })
	}
}

// greet finds out what a connection from another machine is for.
func (m *Mesh) greet(plain net.Conn) {
	defer m.hold(plain)()
	conn := plain
	if m.o.TLS != nil {
		conn = tls.Server(conn, m.o.TLS())
	}
	_ = conn.SetDeadline(time.Now().Add(dialTime))
	r := reader(conn)
	h, err := m.hear(r)
	if err == nil {
		err = cmp.Or(m.checkCopy(&h), m.checkRecipient(&h), m.checkAvoided(&h))
	}
	if err != nil {
		defer m.door.leave(plain)
		if !errors.Is(err, errAvoided) {
			m.complain(hostOf(conn), fmt.Errorf("refused: %w", err))
		}
		_ = m.say(conn, hello{Error: err.Error()})
		return
	}
	m.door.leave(plain)
	defer m.door.pass(plain)()
	m.learnAddress(&h)
	if h.Knock {
		m.answerKnock(&h)
	}
	if h.Kind == "" || h.Via != 0 {
		defer m.hold(m.tie(cmp.Or(h.Via, h.Machine), plain))()
	}
	if h.To != 0 {
		m.relay(conn, r, h.To)
		return
	}
	if m.welcome(conn) != nil {
		return
	}
	for kind, name := range kinds {
		if h.Kind != name {
			continue
		}
		m.mu.Lock()
		p := m.peers[h.Machine]
		if p == nil { // it knows of us earlier than we of it
			p = m.addPeer(h.Machine)
		}
		m.mu.Unlock()
		m.run(p, kind, &call{conn, r, h}, h.Via)
		return
	}
	m.o.Handler.Serve(h.Request, unbuffered(conn, r))
}

// hold makes Close close a connection. The caller must call the result when it does not use the
// connection any more.
func (m *Mesh) hold(conn net.Conn) func() {
	m.mu.Lock()
	m.conns[conn] = struct{}{}
	m.mu.Unlock()
	if m.stop.Err() != nil {
		_ = conn.Close()
	}
	return func() {
		_ = conn.Close()
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.conns, conn)
	}
}

// Open makes a connection to a machine for something that ends. The machine's Handler gets the
// request.
func (m *Mesh) Open(ctx context.Context, machine uint64, request any) (net.Conn, error) {
	data, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	relay := m.Via(machine)
	m.mu.Lock()
	p, via := m.peers[machine], m.peers[relay]
	m.mu.Unlock()
	if p == nil || m.addressOf(p) == "" {
		return nil, fmt.Errorf("node %d is unknown", machine)
	}
	if via != nil {
		c, err := m.dialVia(ctx, via, machine, hello{Request: data})
		if err != nil {
			return nil, err
		}
		return unbuffered(c.conn, c.r), nil
	}
	c, err := m.dial(ctx, m.addressOf(p), hello{Request: data, For: machine}, dialTime)
	if ctx.Err() == nil {
		m.noteReachability(p, err)
	}
	if err != nil {
		return nil, err
	}
	return m.tie(machine, unbuffered(c.conn, c.r)), nil
}
