package broker

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A connection follows its stored session to the next owner of the shard: see ADR 97. The old owner
// stops reading it, and writes a ticket. The broker with the client's socket is a proxy, or becomes
// one, and shows the ticket to the new owner (ticket.go).

const (
	// quiesceTime is how long a move waits for connections to have nothing pending.
	quiesceTime = time.Second
	quiescePoll = 2 * time.Millisecond
)

// ErrHandedOver is the cause in Events.Disconnected if the client stays connected: the next owner
// of its session reports it again.
var ErrHandedOver = relay.ErrHandedOver

// movable is what a connection needs to move.
type movable struct {
	connect   []byte // the CONNECT that resumes the session
	forwarded bool
	foreign   bool // another broker has the socket; a broker may also be its own proxy

	isRequested atomic.Bool // HandOver has begun
	frozen      atomic.Bool // no more packets are handled here
	reading     atomic.Bool // some are being handled
	moved       atomic.Bool // the ticket is issued
}

// keepConnect makes an accepted connection movable, unless its login cannot be repeated, or the
// client should be redirected.
func (c *conn) keepConnect(p mqtt.Connect) {
	f, forwarded := c.Net().(*forwardedConn)
	redirects := c.version == mqtt.V5 && c.ns.Reference != "" && !forwarded
	// A session that ends with its connection does not move, and an enhanced authentication cannot
	// be repeated without the client.
	if c.expiry == 0 || c.authMethod() != "" || redirects {
		return
	}
	p.ClientID, p.CleanStart = c.client.ID, false
	c.extra.move = &movable{
		connect: p.Append(nil, c.version), forwarded: forwarded,
		foreign: forwarded && f.node != c.b.cluster.Node(),
	}
	c.marks.Or(markMovable)
}

// movable returns what c needs to move, or nil if it cannot follow its session.
func (c *conn) movable() *movable {
	if c.marks.Load()&markMovable == 0 {
		return nil
	}
	return c.extra.move
}

// handedOver reports whether the connection has left this broker with a ticket.
func (c *conn) handedOver() bool {
	m := c.movable()
	return m != nil && m.moved.Load()
}

// received handles the input of a movable connection, and keeps m.reading set meanwhile, so that no
// ticket is issued in the middle of it. Once the connection is frozen, the input waits until this
// broker is its proxy, and goes to the next owner.
func (m *movable) received(c *conn, p []byte, r netio.Round) (func() error, error) {
	m.reading.Store(true)
	if m.frozen.Load() {
		m.reading.Store(false)
		later := bytes.Clone(p)
		return outsideLoop(r, func() error {
			c.pause(func() bool { return c.proxy() == nil })
			if c.proxy() == nil {
				return net.ErrClosed
			}
			_, err := relayInput(c.proxy(), later, nil)
			return err
		})
	}
	work, err := c.handleInput(p, r)
	if work == nil {
		m.reading.Store(err != nil)
		return nil, err
	}
	return m.afterwards(work), nil
}

// afterwards returns work that also clears m.reading at its end. After an error the flag stays set,
// so that the connection does not move.
func (m *movable) afterwards(work func() error) func() error {
	return func() error {
		err := work()
		m.reading.Store(err != nil)
		return err
	}
}

// outsideLoop returns what conn.Received returns for work that may wait.
func outsideLoop(r netio.Round, work func() error) (func() error, error) {
	if r == nil {
		return nil, work()
	}
	return work, nil
}

// proxyPaused reports whether a relay.Marker is expected: the byte that a proxy sends after its
// last packet when it was asked to pause. If so, it freezes the connection.
func (c *conn) proxyPaused() bool {
	m := c.movable()
	return m != nil && m.forwarded && m.isRequested.Load() && !m.frozen.Swap(true)
}

// HandOver prepares the clients of shards that are about to get another owner, so that they stay
// connected. Those that cannot follow are disconnected when the shard is lost, at the latest. If
// the broker is stopping, only the clients of other brokers follow, and clean sessions with a will
// are refused from then on. HandOver waits for up to three seconds. It is for a Cluster.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) HandOver(shards []byte, stopping bool) {
	b.cluster.handOver(shards, stopping)
}

// handOver is Broker.HandOver.
func (m *member) handOver(shards []byte, stopping bool) {
	if stopping {
		m.proxies.SetStopping()
	}
	if !m.mode.inCluster() {
		return
	}
	logins, cancel := context.WithTimeout(m.ctx, quiesceTime)
	defer cancel()
	// Logins in progress finish first, and new ones wait. ExpectLoss lasts only two seconds, so it
	// is renewed after each wait.
	ownership.AwaitLogins(logins, m.shards.ExpectLoss(shards))
	m.shards.ExpectLoss(shards)
	defer m.shards.ExpectLoss(shards)
	var moving []*conn
	for _, shard := range shards {
		for _, sub := range m.sessions.Part(nil, int(shard), store.Shards) {
			if c := sub.conn.Load(); c != nil && c.beginMove(stopping) {
				moving = append(moving, c)
			}
		}
	}
	ctx, cancel := context.WithTimeout(m.ctx, quiesceTime)
	defer cancel()
	var stored []<-chan error
	for len(moving) > 0 && clock.Sleep(ctx, quiescePoll) {
		moving = slices.DeleteFunc(moving, func(c *conn) bool {
			done := c.tryMove()
			if done != nil {
				stored = append(stored, done)
			}
			return done != nil || c.closeCause() != nil
		})
	}
	for _, c := range moving {
		c.Close(ownership.ErrMoved)
	}
	late := time.After(quiesceTime)
	for _, done := range stored { // or the next owner would publish the wills
		select {
		case <-done: //nolint:errcheck // the next owner refuses a ticket whose will was published
		case <-late:
			return
		}
	}
}

// beginMove stops the input of c, and reports whether c is going to move. If a proxy has the
// socket, the marker byte asks it to pause. A broker that is stopping cannot stay a proxy, so only
// clients with their socket at another broker move then.
func (c *conn) beginMove(stopping bool) bool {
	m := c.movable()
	if m == nil || stopping && !m.foreign {
		return false
	}
	defer c.Flush()
	c.Lock()
	defer c.Unlock()
	// The others do not wait for a client that does not read.
	if c.phase != session.Live || c.Load() >= c.b.options.Load().MaxBufferedBytes ||
		m.isRequested.Swap(true) {
		return false
	}
	if m.forwarded {
		c.Output().Add([]byte{relay.Marker})
	} else {
		m.frozen.Store(true)
	}
	return true
}

// tryMove ends the use of the session if nothing is pending. The channel gets a value when the
// store knows that. It is nil if the connection is not ready.
func (c *conn) tryMove() <-chan error {
	m, b := c.extra.move, c.b
	if !m.frozen.Load() || m.reading.Load() || !b.sessions.Hold(c.sub) {
		return nil
	}
	defer b.sessions.Release(c.sub)
	t := c.issueTicket()
	if t == nil {
		return nil
	}
	b.wheel.Remove(&c.timeout)
	if c.extra.lease != nil {
		c.extra.lease.Stop()
	}
	c.takeBacklog() // the ticket has it
	b.cluster.moves.write(c)
	b.sessions.leave(c.sub, c)
	// The proxy takes the ticket to the next owner. If the socket is here, this broker does.
	if m.forwarded {
		c.Close(ErrHandedOver)
	} else {
		c.reportEnd()
		b.wg.Go(func() { c.proxy().Resume(t) })
	}
	return b.sessions.saveDeadlines(c.sub, c.sub.away.Load().clone())
}

// issueTicket ends the service of c at this broker, and returns its ticket. It sends the ticket to
// the connection's proxy or, if the socket is here, makes c a paused proxy. It returns nil while
// the client is still owed something that no ticket carries: an acknowledgement, the result of a
// commit of retained messages, or messages of a feed.
func (c *conn) issueTicket() []byte {
	c.Lock()
	defer c.Unlock()
	if c.phase != session.Live || c.pending() > 0 || c.hasUnacknowledged {
		return nil
	}
	if c.backlog().IsStaged() || feedsOf(c).hasUnsent() {
		return nil
	}
	m := c.extra.move
	c.phase.Enter(session.Moved)
	m.moved.Store(true)
	c.b.counters.count(inFlight, -int64(c.sess.InFlight()))
	t := ticket{ref: c.sub.Ref(), cursor: c.cursor, connect: m.connect, state: c.sess.Export(nil)}
	if proof := c.extra.proof.Load(); proof != nil {
		t.proof = *proof
	}
	t.backlog = c.backlog().Export()
	m.connect = nil
	data := t.encode()
	if m.forwarded {
		c.Output().Add(append([]byte{relay.Marker}, data...))
		return data
	}
	proxies := &c.b.cluster.proxies
	p := proxies.New(c, c.version)
	proxies.Add(p)
	p.PauseAt(c.b.cluster.Node())
	c.extra.proxy = p
	c.marks.Or(markProxy)
	c.marks.And(markProxy | markMovable) // it is no client of this broker any more
	c.Unpause()
	return data
}
