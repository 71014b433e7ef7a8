package broker

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
)

// A proxy copies bytes between a client and the broker that has its session. The client is read
// and written like any other, so it stays in its event loop.
type proxy struct {
	c        *conn
	there    net.Conn
	stream   netio.Stream // there, if it is one
	number   uint64       // in Broker.relayed
	answered bool         // the other broker has sent something
	sent     framing      // of the output; the lock of c guards it
}

// framing follows the packets in a stream of bytes.
type framing struct {
	head    [maxHeader]byte
	have    int // bytes of head
	left    int // bytes of the packet after its head
	connack bool
	ended   bool // by DISCONNECT
}

func (f *framing) advance(p []byte) {
	for len(p) > f.left && f.have < maxHeader {
		f.head[f.have], p, f.left = p[f.left], p[f.left+1:], 0
		f.have++
		if size := announcedSize(f.head[:f.have]); size > 0 {
			kind := mqtt.Type(f.head[0] >> 4)
			f.connack, f.ended = f.connack || kind == mqtt.CONNACK, kind == mqtt.DISCONNECT
			f.left, f.have = size-f.have, 0
		}
	}
	f.left -= len(p)
}

// open reports whether a DISCONNECT may follow.
func (f *framing) open() bool { return f.connack && !f.ended && f.have == 0 && f.left == 0 }

func (c *conn) startProxy(there net.Conn, number uint64) {
	p := &proxy{c: c, there: there, number: number}
	p.stream, _ = there.(netio.Stream)
	c.withExtra().proxy = p
	c.Lock()
	c.marks.Or(markProxy)
	c.Unlock()
	if !p.parks() {
		go p.toClient()
	}
}

// proxy returns nil if this broker serves the client.
func (c *conn) proxy() *proxy {
	if c.marks.Load()&markProxy == 0 {
		return nil
	}
	return c.extra.proxy
}

func (p *proxy) parks() bool { return p.stream != nil && p.stream.Park(p.toClient) }

// toOwner is conn.Received.
func (p *proxy) toOwner(data []byte, r netio.Round) (work func() error, err error) {
	if p.stream != nil {
		if data = data[p.stream.Offer(data):]; len(data) == 0 {
			return nil, nil
		}
	}
	rest := bytes.Clone(data)
	work = func() error {
		_, err := p.there.Write(rest)
		return err
	}
	if r == nil {
		return nil, work()
	}
	return work, nil
}

// waitingRelay is the size, in bytes, of the buffer with which toClient waits if it cannot park.
const waitingRelay = 256

// toClient copies until the other broker has ended, or is idle.
func (p *proxy) toClient() {
	for full := false; !p.parks(); {
		var err error
		if full || p.stream != nil {
			buffer := netio.Buffers.Get().(*[]byte)
			full, err = p.pass(*buffer)
			netio.Buffers.Put(buffer)
		} else { // the read may wait for hours
			full, err = p.pass(make([]byte, waitingRelay))
		}
		if err != nil {
			p.ended(err)
			return
		}
		p.c.pause(func() bool { return p.c.Buffered() > 0 })
	}
}

// pass copies what one read brings, and reports whether it has filled the buffer.
func (p *proxy) pass(buffer []byte) (full bool, err error) {
	n, err := p.there.Read(buffer)
	if n > 0 {
		p.answered = true
		p.c.Lock()
		if p.c.phase < session.Closing {
			p.c.Output().Add(buffer[:n])
			p.sent.advance(buffer[:n])
		}
		p.c.Unlock()
		p.c.Flush()
	}
	return n == len(buffer), err
}

// room is conn.Room.
func (p *proxy) room() {
	p.c.Lock()
	defer p.c.Unlock()
	p.c.Roomy()
	p.c.unpause()
}

// ended closes the client, which still gets what was written.
func (p *proxy) ended(err error) {
	if !p.answered && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		p.c.refuse(errOwnerLost)
		p.c.Close(errOwnerLost)
		return
	}
	p.c.Lock()
	if p.c.phase < session.Closing {
		p.c.LetRead() // the last packet may be a DISCONNECT
	}
	p.c.Unlock()
	p.c.Close(errForwarded)
}

var errOwnerLost = fmt.Errorf("the node that owns the session does not respond: %w",
	mqtt.ServerUnavailable)

// closing limits how long the client's last bytes may wait for the other broker.
func (p *proxy) closing() { _ = p.there.SetWriteDeadline(time.Now().Add(time.Second)) }

// gone is conn.Gone.
func (p *proxy) gone() {
	p.c.b.relayed.remove(p.number)
	_ = p.there.Close()
	cause := p.c.closeCause()
	if !errors.Is(cause, errOwnerLost) {
		cause = errForwarded
	}
	p.c.finish(cause, true)
}
