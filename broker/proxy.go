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
	number   uint64 // in Broker.relayed
	answered bool   // the other broker has sent something

	// The lock of c guards the rest. toClient reads the first three without it.
	node     uint64
	there    net.Conn     // nil until a client of this broker has moved
	stream   netio.Stream // there, if it is one
	sent     framing      // of the output
	received framing      // of what there has got
	state    proxyState
	writing  bool // to there
}

// startProxy makes c a proxy. early is what there has got after CONNECT.
func (c *conn) startProxy(there net.Conn, node, number uint64, early []byte) {
	p := &proxy{c: c, number: number}
	p.use(there, node)
	p.received.advance(early)
	c.withExtra().proxy = p
	c.Lock()
	c.marks.Or(markProxy)
	c.Unlock()
	if !p.parks() {
		go p.toClient()
	}
}

func (p *proxy) use(there net.Conn, node uint64) {
	p.there, p.node, p.state = there, node, passing
	p.stream, _ = there.(netio.Stream)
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
	data = p.c.Join(data) // a client that has moved may have left a part of a packet
	defer p.c.Keep(nil, 0)
	p.c.Lock()
	if p.stream != nil && p.state == passing {
		n := p.stream.Offer(data)
		p.received.advance(data[:n])
		data = data[n:]
	}
	p.c.Unlock()
	if len(data) == 0 {
		return nil, nil
	}
	rest := bytes.Clone(data)
	return outsideLoop(r, func() error { return p.write(rest) })
}

// write waits until the owner has data, which may be the next owner.
func (p *proxy) write(data []byte) (err error) {
	c := p.c
	c.Lock()
	defer c.Unlock()
	for len(data) > 0 && err == nil {
		if c.pauseLocked(func() bool { return p.state == paused }); p.state == paused {
			return net.ErrClosed
		}
		n, there := len(data), p.there
		if p.state == pausing {
			n = min(n, max(p.received.left, 1))
		}
		p.received.advance(data[:n])
		p.writing = true
		c.Unlock()
		_, err = there.Write(data[:n])
		c.Lock()
		p.writing, data = false, data[n:]
		p.pauseIfAble()
	}
	return err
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
	if n == 0 {
		return false, err
	}
	p.answered = true
	defer p.c.Flush()
	p.c.Lock()
	defer p.c.Unlock()
	for data := buffer[:n]; len(data) > 0 && p.c.phase < session.Closing; data = data[1:] {
		packets := p.sent.advance(data)
		p.c.Output().Add(data[:packets])
		if data = data[packets:]; len(data) == 0 {
			break
		}
		if p.state == paused {
			go p.follow(bytes.Clone(data[1:]))
			return false, ErrHandedOver
		}
		if p.state == pausing { // the client has sent a marker itself
			return false, mqtt.MalformedPacket
		}
		p.state = pausing
		p.pauseIfAble()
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
	if errors.Is(err, ErrHandedOver) {
		return
	}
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
	if p.c.b.cluster.stopping.Load() { // the links close before the broker does
		p.c.Close(mqtt.ServerShuttingDown)
		return
	}
	p.c.Close(errForwarded)
}

var errOwnerLost = fmt.Errorf("the node that owns the session does not respond: %w",
	mqtt.ServerUnavailable)

// closing limits how long the client's last bytes may wait for the other broker.
func (p *proxy) closing() {
	if p.there != nil {
		_ = p.there.SetWriteDeadline(time.Now().Add(time.Second))
	}
}

// gone is conn.Gone.
func (p *proxy) gone() {
	p.c.b.relayed.remove(p.number)
	if p.there != nil {
		_ = p.there.Close()
	}
	cause := p.c.closeCause()
	if !errors.Is(cause, errOwnerLost) {
		cause = errForwarded
	}
	p.c.finish(cause, !p.c.handedOver())
}
