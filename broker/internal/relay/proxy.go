// Package relay passes on the clients whose sessions another broker of the cluster has. A Proxy
// copies the bytes in both directions, and takes the connection along when the session moves: see
// ADR 97. The client is read and written like any other, so it stays in its event loop.
package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/mqtt"
)

// ErrForwarded ends a connection that another broker has served.
var ErrForwarded = errors.New("another node has served the client")

// ErrOwnerLost refuses a client whose CONNECT the other broker has not answered.
var ErrOwnerLost = fmt.Errorf("the node that owns the session does not respond: %w",
	mqtt.ServerUnavailable)

// A Client is the connection of a client at the broker that has its socket. Its lock also guards
// its Proxy.
type Client interface {
	sync.Locker

	// These are as in netio.Conn.
	Join(p []byte) []byte
	Keep(p []byte, size int) int
	Flush()
	Close(cause error)

	// SessionKey returns the client id together with the mount point.
	SessionKey() string
	// Refuse answers CONNECT with an error.
	Refuse(error)
	// FindOwner returns the node that has the session now.
	FindOwner(context.Context) (node uint64, err error)
	// DialOwner opens a connection to a node, which begins with a ticket.
	DialOwner(ctx context.Context, node, number uint64) (net.Conn, error)

	// The caller of the others holds the lock.
	Output() *netio.Output
	Buffered() int
	LetRead()
	IsClosing() bool
	// PauseWhile releases the lock and waits while a condition holds and the connection is open. It
	// checks the condition again after each Unpause, and when the output has drained.
	PauseWhile(condition func() bool)
	Unpause()
}

// A Proxy copies bytes between a client and the broker that has its session.
type Proxy struct {
	client     Client
	table      *Table
	number     uint64
	version    mqtt.Version
	isAnswered bool // The owner has sent something.

	// The lock of the client guards the rest. toClient reads the first three without it.
	node      uint64
	owner     net.Conn     // It is nil until a client of this broker has moved.
	stream    netio.Stream // It is the owner, if that is a Stream.
	sent      framing      // It follows the output.
	received  framing      // It follows what the owner has got.
	state     state
	isWriting bool // A goroutine writes to the owner.
}

// Number returns what the Table calls the client.
func (p *Proxy) Number() uint64 { return p.number }

// Connect makes the owner's connection that of the Proxy. early is what the owner has got after
// CONNECT. Start must follow.
func (p *Proxy) Connect(owner net.Conn, node uint64, early []byte) {
	p.use(owner, node)
	p.received.advance(early)
}

// Start begins to copy from the owner to the client.
func (p *Proxy) Start() {
	if !p.parks() {
		go p.toClient()
	}
}

func (p *Proxy) use(owner net.Conn, node uint64) {
	p.owner, p.node, p.state = owner, node, passing
	p.stream, _ = owner.(netio.Stream)
}

// parks reports whether the owner is a Stream that has no data now. If so, it has made the Stream
// call toClient in a new goroutine when that changes, and the caller must not read.
func (p *Proxy) parks() bool { return p.stream != nil && p.stream.Park(p.toClient) }

// Offer passes bytes of the client to the owner, as far as that needs no waiting. It returns a copy
// of the rest, which is for Write.
func (p *Proxy) Offer(data []byte) (rest []byte) {
	data = p.client.Join(data) // A client that has moved may have left a part of a packet.
	defer p.client.Keep(nil, 0)
	p.client.Lock()
	if p.stream != nil && p.state == passing {
		n := p.stream.Offer(data)
		p.received.advance(data[:n])
		data = data[n:]
	}
	p.client.Unlock()
	if len(data) == 0 {
		return nil
	}
	return bytes.Clone(data)
}

// Write passes bytes of the client to the owner, and waits until it has taken them. While the
// session moves, Write waits, and then continues with the next owner.
func (p *Proxy) Write(data []byte) (err error) {
	p.client.Lock()
	defer p.client.Unlock()
	for len(data) > 0 && err == nil {
		p.client.PauseWhile(func() bool { return p.state == paused })
		if p.state == paused {
			// PauseWhile has returned because the connection is closing.
			return net.ErrClosed
		}
		n, owner := len(data), p.owner
		if p.state == pausing {
			// The proxy must pause at the end of the current packet. While its length is not known
			// yet, the bytes go one by one.
			n = min(n, max(p.received.left, 1))
		}
		p.received.advance(data[:n])
		p.isWriting = true
		p.client.Unlock()
		_, err = owner.Write(data[:n])
		p.client.Lock()
		p.isWriting, data = false, data[n:]
		p.pauseIfAble()
	}
	return err
}

// IdleBuffer is the size in bytes of the buffer with which a Proxy waits if it cannot park.
const IdleBuffer = 256

// toClient copies until the owner has ended, or is idle.
func (p *Proxy) toClient() {
	for wasFull := false; !p.parks(); {
		var err error
		if wasFull || p.stream != nil {
			buffer := netio.Buffers.Get().(*[]byte)
			wasFull, err = p.copyOnce(*buffer)
			netio.Buffers.Put(buffer)
		} else { // The read may wait for hours.
			wasFull, err = p.copyOnce(make([]byte, IdleBuffer))
		}
		if err != nil {
			p.ownerEnded(err)
			return
		}
		p.client.Lock()
		p.client.PauseWhile(p.hasUnwritten)
		p.client.Unlock()
	}
}

func (p *Proxy) hasUnwritten() bool { return p.client.Buffered() > 0 }

// copyOnce copies what one read from the owner brings, and reports whether it has filled the
// buffer.
func (p *Proxy) copyOnce(buffer []byte) (isFull bool, err error) {
	n, err := p.owner.Read(buffer)
	if n == 0 {
		return false, err
	}
	p.isAnswered = true
	defer p.client.Flush()
	p.client.Lock()
	defer p.client.Unlock()
	for data := buffer[:n]; len(data) > 0 && !p.client.IsClosing(); data = data[1:] {
		// advance stops at a Marker, a byte between packets by which the owner moves the
		// connection. The client does not get it.
		packets := p.sent.advance(data)
		p.client.Output().Add(data[:packets])
		data = data[packets:]
		if len(data) == 0 {
			break
		}
		if err := p.handleMarker(data[1:]); err != nil {
			return false, err
		}
	}
	return n == len(buffer), err
}

// ownerEnded closes the client, which still gets what was written.
func (p *Proxy) ownerEnded(err error) {
	// The session moves, and the client stays connected for the next owner.
	if errors.Is(err, ErrHandedOver) {
		return
	}
	// The link has failed before the owner answered CONNECT, so the client gets a refusal. If the
	// owner has closed the connection without an answer, the proxy does the same.
	if !p.isAnswered && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		p.client.Refuse(ErrOwnerLost)
		p.client.Close(ErrOwnerLost)
		return
	}
	p.client.Lock()
	if !p.client.IsClosing() {
		p.client.LetRead() // The last packet may be a DISCONNECT.
	}
	p.client.Unlock()
	if p.table.IsStopping() { // The links close before the broker does.
		p.client.Close(mqtt.ServerShuttingDown)
		return
	}
	p.client.Close(ErrForwarded)
}

// Closing limits how long the client's last bytes may wait for the owner. It reports whether the
// client may get a DISCONNECT now. The caller holds the lock.
func (p *Proxy) Closing() (mayDisconnect bool) {
	if p.owner != nil {
		_ = p.owner.SetWriteDeadline(time.Now().Add(time.Second))
	}
	return p.sent.open()
}

// SendAway tells the owner, if it can be told, that this broker and not the client has ended the
// connection. Close must follow.
func (p *Proxy) SendAway() {
	if owner, ok := p.owner.(interface{ SendAway() }); ok {
		owner.SendAway()
	}
}

// Close is the last call, when nothing is read from the client any more.
func (p *Proxy) Close() {
	p.table.remove(p)
	if p.owner != nil {
		_ = p.owner.Close()
	}
}
