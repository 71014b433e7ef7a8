package broker

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// A connection follows its stored session to the next owner of the shard: see ADR 97. The old owner
// stops reading it, and writes a ticket. The broker with the client's socket is a proxy, or becomes
// one, and shows the ticket to the new owner (resume.go).

const (
	// quiesceTime is how long a move waits for connections to have nothing pending.
	quiesceTime = time.Second
	quiescePoll = 2 * time.Millisecond
	// handOverTime is how long after the last step of HandOver a shard is expected to leave. It is
	// below transferTime, so that a new connection comes before a ticket that returns.
	handOverTime = 2 * time.Second
	// moveGrace is how many seconds a moving session and its will wait for the connection.
	moveGrace = 10
)

// moveMarker is a byte with which no packet begins. Between packets, an owner sends it to make the
// proxy pause, the proxy sends it after its last packet, and the owner sends it before the ticket.
const moveMarker = 0

// ErrHandedOver is the cause in Events.Disconnected if the client stays connected: the next owner
// of its session reports it again.
var ErrHandedOver = fmt.Errorf("the session moves to another node, and the connection follows: %w",
	mqtt.UseAnotherServer)

// movable is what a connection needs to move.
type movable struct {
	connect   []byte // the CONNECT that resumes the session
	forwarded bool
	foreign   bool // another broker has the socket; a broker may also be its own proxy

	asked   atomic.Bool // HandOver has begun
	frozen  atomic.Bool // no more packets are handled here
	reading atomic.Bool // some are being handled
	moved   atomic.Bool // the ticket is issued
}

// keepConnect makes an accepted connection movable, unless its login cannot be repeated, or the
// client should be redirected.
func (c *conn) keepConnect(p mqtt.Connect) {
	f, forwarded := c.Net().(*forwardedConn)
	redirects := c.version == mqtt.V5 && c.ns.Reference != "" && !forwarded
	if c.expiry == 0 || c.extra.authMethod != "" || redirects {
		return
	}
	p.ClientID, p.CleanStart = c.client.ID, false
	c.extra.move = &movable{
		connect: p.Append(nil, c.version), forwarded: forwarded,
		foreign: forwarded && f.node != c.b.cluster.Node(),
	}
	c.marks.Or(markMovable)
}

// movable may return nil.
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

// received is conn.Received.
func (m *movable) received(c *conn, p []byte, r netio.Round) (func() error, error) {
	if m.reading.Store(true); m.frozen.Load() {
		m.reading.Store(false)
		later := bytes.Clone(p)
		return outsideLoop(r, func() error {
			if c.pause(func() bool { return c.proxy() == nil }); c.proxy() == nil {
				return net.ErrClosed
			}
			_, err := c.proxy().toOwner(later, nil)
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

// proxyPaused reports whether a moveMarker is expected, and notes it.
func (c *conn) proxyPaused() bool {
	m := c.movable()
	return m != nil && m.forwarded && m.asked.Load() && !m.frozen.Swap(true)
}

// HandOver prepares the clients of shards that are about to get another owner, so that they stay
// connected. Those that cannot follow are disconnected when the shard is lost, at the latest. If
// the broker is stopping, only the clients of other brokers follow, and clean sessions with a will
// are refused from then on. HandOver waits for up to three seconds. It is for a Cluster.
func (b *Broker) HandOver(shards []byte, stopping bool) {
	if stopping {
		b.cluster.stopping.Store(true)
	}
	if !b.cluster.calls() {
		return
	}
	awaitLogins(b.ctx, b.cluster.shards.expectLoss(shards))
	b.cluster.shards.expectLoss(shards)
	defer b.cluster.shards.expectLoss(shards)
	var moving []*conn
	for _, shard := range shards {
		for _, sub := range b.registry.part(nil, int(shard), registryShards) {
			if c := sub.conn.Load(); c != nil && c.beginMove(stopping) {
				moving = append(moving, c)
			}
		}
	}
	ctx, cancel := context.WithTimeout(b.ctx, quiesceTime)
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
		c.Close(errMoved)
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

// expectLoss makes new clients of some shards wait for handOverTime. It returns their terms.
func (h *shardsHere) expectLoss(shards []byte) []*term {
	terms := make([]*term, len(shards))
	for i, shard := range shards {
		terms[i] = h.term(shard)
		terms[i].leavesBy.Store(new(time.Now().Add(handOverTime)))
	}
	return terms
}

// awaitLogins gives the clients that are getting their sessions the time to finish.
func awaitLogins(ctx context.Context, terms []*term) {
	ctx, cancel := context.WithTimeout(ctx, quiesceTime)
	defer cancel()
	hasLogins := func(t *term) bool { return t.logins.Load() > 0 }
	for slices.ContainsFunc(terms, hasLogins) {
		if !clock.Sleep(ctx, quiescePoll) {
			return
		}
	}
}

// beginLogin makes a move wait for a client, unless the move has begun. Then the client waits.
func (t *term) beginLogin(ctx context.Context, in *handshakeReader) error {
	t.awaitMove(ctx)
	if t.ctx == nil || t.ctx.Err() != nil {
		return errMoved
	}
	t.logins.Add(1)
	in.term = t
	return nil
}

// endLogin undoes term.beginLogin, if that was called.
func (r *handshakeReader) endLogin() {
	if r.term != nil {
		r.term.logins.Add(-1)
	}
}

// awaitMove waits while the shard is being handed over. A client that was accepted now would be too
// late to follow its session, and so be disconnected with its will.
func (t *term) awaitMove(ctx context.Context) {
	for t.ctx != nil {
		deadline := t.leavesBy.Load()
		if deadline == nil || !time.Now().Before(*deadline) {
			return
		}
		select {
		case <-time.After(time.Until(*deadline)): // HandOver may have extended it.
		case <-t.ctx.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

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
		m.asked.Swap(true) {
		return false
	}
	if m.forwarded {
		c.Output().Add([]byte{moveMarker})
	} else {
		m.frozen.Store(true)
	}
	return true
}

// tryMove ends the use of the session if nothing is pending. The channel gets a value when the
// store knows that. It is nil if the connection is not ready.
func (c *conn) tryMove() <-chan error {
	m, b := c.extra.move, c.b
	if !m.frozen.Load() || m.reading.Load() || !b.registry.hold(c.sub) {
		return nil
	}
	defer b.registry.release(c.sub)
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
	b.leave(c.sub, c)
	if m.forwarded {
		c.Close(ErrHandedOver)
	} else {
		c.reportEnd()
		b.wg.Go(func() { c.proxy().resume(t) })
	}
	return b.saveDeadlines(c.sub, c.sub.away.Load().clone())
}

// issueTicket returns nil if the connection is not ready.
func (c *conn) issueTicket() []byte {
	c.Lock()
	defer c.Unlock()
	if c.phase != session.Live || c.pending() > 0 || c.unanswered {
		return nil
	}
	bl := c.backlog()
	if bl != nil && bl.staged || feedsOf(c).hasUnsent() {
		return nil
	}
	m := c.extra.move
	c.phase.Enter(session.Moved)
	m.moved.Store(true)
	c.b.counters.count(inFlight, -int64(c.sess.InFlight()))
	t := ticket{ref: c.sub.ref(), cursor: c.cursor, connect: m.connect, state: c.sess.Export(nil)}
	if proof := c.extra.proof.Load(); proof != nil {
		t.proof = *proof
	}
	if m.connect = nil; bl != nil {
		t.searches, t.newer, t.begun = bl.positions(), bl.newer, bl.begun
	}
	data := t.encode()
	if m.forwarded {
		c.Output().Add(append([]byte{moveMarker}, data...))
		return data
	}
	p := &proxy{c: c, node: c.b.cluster.Node(), state: paused, answered: true}
	p.sent.connack, p.number = true, c.b.relayed.number()
	c.b.relayed.add(p.number)
	c.extra.proxy = p
	c.marks.Or(markProxy)
	c.marks.And(markProxy | markMovable) // it is no client of this broker any more
	c.unpause()
	return data
}
