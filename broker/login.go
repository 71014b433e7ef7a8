package broker

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/mqtt"
)

// login is the state of a handshake. It ends with CONNACK, so a connected client does not pay for
// it.
type login struct {
	handshake.Reader
	deadline time.Time // This is the deadline of the socket, or zero.
	// rechecks is Broker.rechecks from when the rules were last applied to the client.
	rechecks uint64
	ticket   *ticket         // It is nil unless the connection has moved here.
	term     *ownership.Term // It counts this login, or is nil.
	*loginPackets
	connContext

	// mu lets the goroutines of a hook call Gone, which reads ahead. It guards isOver.
	mu     sync.Mutex
	isOver bool
}

type loginKey struct{}

// Value makes a login the context of its connection, in which Gone also finds the login.
func (l *login) Value(key any) any {
	if key == (loginKey{}) {
		return l
	}
	return l.connContext.Value(key)
}

// hasLeftMessage reports whether a client that has hung up has sent a PUBLISH after its CONNECT.
func (l *login) hasLeftMessage() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.isOver && l.FindPublish()
}

// endInput returns the bytes that the client has sent after CONNECT and AUTH. The login reads no
// more after that.
func (l *login) endInput() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isOver = true
	return l.Unread()
}

// loginPackets are the packets of one login. They are large, and of no use after it.
type loginPackets struct {
	connect mqtt.Connect
	connack mqtt.Connack
}

var loginPacketPool = sync.Pool{New: func() any { return new(loginPackets) }}

// release is the last step of a login, whatever its result. A move of the session's shard then no
// longer waits for the login, and its packets must not be used any more.
func (l *login) release() {
	l.endInput()
	l.term.EndLogin()
	*l.loginPackets = loginPackets{}
	loginPacketPool.Put(l.loginPackets)
}

// countPacket counts the result of First or Next of a Reader, or explains its error.
func (e *environment) countPacket(r *handshake.Reader, frame []byte, err error) error {
	if err != nil {
		return explainSize(err, r.Unread(), r.Limit(), e.options.Load().MaxPacketSize)
	}
	e.counters.count(packetsReceived+packetType(frame), 1)
	e.counters.count(bytesReceived, int64(len(frame)))
	return nil
}

// checkPresence returns an error if the client has left during its login, without a message.
func (c *conn) checkPresence(ctx context.Context, in *login) error {
	if err := c.checkCurrent(ctx, in); err != nil {
		return err
	}
	return in.Probe(in.deadline)
}

// holdLogin waits as long as Options.HoldLogin asks for. The client then gets the options that its
// listener has now.
func (c *conn) holdLogin() {
	o := c.b.options.Load()
	if o.HoldLogin == nil {
		return
	}
	if over := o.HoldLogin(); over != nil {
		limit := time.NewTimer(o.ConnectTimeout / 2)
		defer limit.Stop()
		select {
		case <-over:
		case <-limit.C:
		case <-c.b.ctx.Done():
		}
	}
	c.ns = c.ns.current()
}
