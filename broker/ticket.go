package broker

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/uniomq/unio/broker/internal/backlog"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A ticket has what the next owner of a session needs to continue its connection.
type ticket struct {
	ref     store.Ref
	cursor  uint64 // as in conn
	connect []byte
	proof   [32]byte // see Prove
	backlog backlog.State
	state   []byte // see session.Session.Export
}

// encode returns the ticket after its length.
func (t *ticket) encode() []byte {
	b := binary.AppendUvarint(binary.AppendUvarint(make([]byte, 4), uint64(t.ref)), t.cursor)
	b = append(wire.AppendText(b, t.connect), t.proof[:]...)
	b = binary.AppendUvarint(b, uint64(len(t.backlog.Searches)))
	for _, s := range t.backlog.Searches {
		b = wire.AppendText(wire.AppendText(b, s.Filter), s.From)
		b = binary.AppendUvarint(b, uint64(s.Number))
	}
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(t.backlog.Begun)),
		uint64(len(t.backlog.Newer)))
	for name, begun := range t.backlog.Newer {
		b = binary.AppendUvarint(wire.AppendText(b, name), uint64(begun))
	}
	b = append(b, t.state...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

func decodeTicket(p []byte) (*ticket, error) {
	d := wire.Decoder{P: p[4:]}
	t := &ticket{ref: store.Ref(d.Uint()), cursor: d.Uint(), connect: d.Bytes(d.Uint())}
	copy(t.proof[:], d.Bytes(uint64(len(t.proof))))
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		s := backlog.Search{Filter: d.Text(), From: d.Text(), Number: int(d.Uint())}
		t.backlog.Searches = append(t.backlog.Searches, s)
	}
	t.backlog.Begun, t.backlog.Newer = int(d.Uint()), make(map[string]int)
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		name := d.Text()
		t.backlog.Newer[name] = int(d.Uint())
	}
	t.state = d.P
	return t, d.Err()
}

// takeTicket reads the ticket of a connection that has moved here. Its CONNECT becomes the input.
func (c *conn) takeTicket(in *login) error {
	if c.b.mode.inCluster() {
		c.withExtra() // for Prove
	}
	if f, ok := c.Net().(*forwardedConn); !ok || !f.moved {
		return nil
	}
	data, err := relay.ReadTicket(c.Net())
	if err != nil {
		return err
	}
	in.ticket, err = decodeTicket(data)
	if err != nil {
		return err
	}
	in.Inject(in.ticket.connect)
	c.extra.proof.Store(new(in.ticket.proof))
	return nil
}

// Prove records that an expensive check of a login has succeeded. digest must cover all that the
// result depends on, such as the password and its stored hash. If the connection moves to another
// broker of a cluster, [Proven] there reports the last digest. ctx is as for [Gone].
func Prove(ctx context.Context, digest [32]byte) {
	if c, _ := ctx.Value(connKey{}).(*conn); c != nil && c.b.mode.inCluster() {
		c.extra.proof.Store(new(digest))
	}
}

// Proven reports whether [Prove] was called with this digest for the connection.
func Proven(ctx context.Context, digest [32]byte) bool {
	c, _ := ctx.Value(connKey{}).(*conn)
	if c == nil || !c.b.mode.inCluster() {
		return false
	}
	proof := c.extra.proof.Load()
	return proof != nil && *proof == digest
}

var errStaleTicket = fmt.Errorf(
	"the session has ended, has a newer connection, or its will was published: %w",
	mqtt.ClientIdentifierNotValid)

// check returns an error unless the session waits for the ticket. A connection without a ticket is
// newer than one that is moving, and ends that wait.
func (t *ticket) check(c *conn) error {
	if !c.b.mode.inCluster() {
		return nil
	}
	switch sub := c.b.sessions.Find(c.sessionKey()); {
	case t == nil:
		if away := sub.awaitedMove(); away != nil {
			away.moving.Store(false)
		}
	case !c.b.cluster.shards.Has(t.ref.Shard()):
		return ownership.ErrMoved
	case sub.awaitedMove() == nil || sub.Ref() != t.ref:
		return errStaleTicket
	}
	return nil
}

// awaitedMove returns nil unless the session, which may be nil, accepts a ticket.
func (s *subscriber) awaitedMove() *away {
	if s != nil {
		if away := s.away.Load(); away != nil && away.moving.Load() {
			return away
		}
	}
	return nil
}

// publishHeld publishes a will that only a move has delayed: a new connection must not discard it.
// The caller holds sub.
func (st *sessionTable) publishHeld(sub *subscriber) {
	if away := sub.away.Load(); away != nil && away.will != nil && away.will.Delay == 0 {
		away.will.At = time.Time{}
		st.publishDue(sub)
	}
}

// fits reports whether a session that the caller holds still waits for the ticket, and the store
// names this connection. It does not if the will was published: the client must notice that it has
// been away.
func (t *ticket) fits(c *conn, sub *subscriber) bool {
	away := sub.awaitedMove()
	return away != nil && sub.Ref() == t.ref && (c.will() == nil || away.will != nil) &&
		c.b.cluster.moves.admits(c)
}

// redeem continues where the last owner has stopped. The caller holds the lock of c.
func (t *ticket) redeem(c *conn, bt *batch) error {
	err := c.sess.Import(t.state)
	bt.count(inFlight, int64(c.sess.InFlight()))
	c.cursor = t.cursor
	for _, s := range t.backlog.Searches {
		if has, ok := c.b.router.Find(c.sub, s.Filter); ok {
			c.searchRetained(s.Filter, mqtt.SubscribeOptions(has.Options), has.ID)
		}
	}
	c.backlog().Import(t.backlog)
	return err
}
