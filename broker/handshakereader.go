package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/mqtt"
)

// handshakeReader reads the packets that arrive before CONNACK. Its memory grows with the bytes
// that arrive, up to limit, and as far as the handshake budget allows.
type handshakeReader struct {
	c        *conn
	memory   *handshake.Share
	ticket   *ticket         // of a connection that has moved here, or nil
	term     *ownership.Term // It counts this login, or is nil: see term.beginLogin.
	limit    uint32          // how many bytes of MaxConnectSize are left
	deadline time.Time       // of the socket
	p        []byte          // bytes that have arrived, and that next has not returned yet
	// size of the buffer that contains CONNECT; it is needed until the client is accepted
	kept int
	size int // size of the buffer of p; 0: p is in the buffer that contains CONNECT
}

// first returns CONNECT. If the client speaks another protocol, first recognizes that by the first
// bytes, and does not wait for a complete packet. [MQTT-3.1.0-1]
func (r *handshakeReader) first() ([]byte, error) {
	for len(r.p) == 0 {
		if err := r.read(); err != nil {
			return nil, err
		}
	}
	if r.p[0] != byte(mqtt.CONNECT)<<4 {
		if what := foreignProtocol(r.p); what != "" {
			return nil, fmt.Errorf("%w but %s: %w", errNoConnect, what, mqtt.ProtocolError)
		}
		if mqtt.Type(r.p[0]>>4) != mqtt.CONNECT {
			return nil, fmt.Errorf("%w: %w", errNoConnect, mqtt.ProtocolError)
		}
	}
	frame, err := r.next()
	r.kept, r.size = r.size, 0
	return frame, err
}

// roomToDecode takes room for the user properties of a CONNECT. They need much more memory than in
// the packet, and stay while the login waits.
func (r *handshakeReader) roomToDecode(frame []byte) error {
	n := bytes.Count(frame, []byte{byte(mqtt.PropUser), 0}) // those with short names
	if n == 0 {
		return nil
	}
	r.kept += n * partCost
	return r.memory.Hold(r.kept)
}

// foreignProtocol returns the name of the protocol that data with the first bytes p belongs to,
// with the reason why this listener does not accept it. It knows only protocols that clients often
// use with the wrong port or the wrong configuration. For others it returns "".
func foreignProtocol(p []byte) string {
	for _, f := range foreignProtocols {
		if bytes.HasPrefix(p, []byte(f.prefix)) {
			return f.name
		}
	}
	return ""
}

var foreignProtocols = []struct{ prefix, name string }{
	{"\x16\x03", "TLS, which this listener does not speak"},
	{"GET ", "HTTP, which this listener does not speak"},
	{"POST ", "HTTP, which this listener does not speak"},
	{"HEAD ", "HTTP, which this listener does not speak"},
	{"PROXY ", "a PROXY header, and enable_proxy_protocol is off"},
	{"\r\n\r\n\x00\r\nQUIT\n", "a PROXY header, and enable_proxy_protocol is off"},
}

// next returns the next packet. It waits until the packet is complete.
func (r *handshakeReader) next() ([]byte, error) {
	for {
		frame, rest, err := mqtt.Split(r.p, r.limit)
		if err != nil {
			return nil, explainSize(err, r.p, r.limit, r.c.b.options.Load().MaxPacketSize)
		}
		if frame != nil {
			r.p = rest
			// 1 allows no packet, but 0 would mean: no limit
			r.limit = max(r.limit-uint32(len(frame)), 1)
			r.c.b.counters.count(packetsReceived+packetType(frame), 1)
			r.c.b.counters.count(bytesReceived, int64(len(frame)))
			return frame, nil
		}
		if err := r.read(); err != nil {
			return nil, err
		}
	}
}

// read waits for more bytes, and appends them to r.p.
func (r *handshakeReader) read() error {
	if len(r.p) < cap(r.p) {
		return r.fill()
	}
	size := max(min(max(firstRead, 2*len(r.p)), int(r.limit)), len(r.p)+maxHeader)
	if err := r.memory.Hold(r.kept + size); err != nil {
		return err
	}
	r.size = size
	if len(r.p) > 0 {
		r.p = append(make([]byte, 0, size), r.p...)
		return r.fill()
	}
	// Most CONNECTs are far smaller than the first buffer, so only a copy is kept.
	buffer := firstReads.Get().(*[firstRead]byte)
	defer firstReads.Put(buffer)
	defer clear(buffer[:]) // it may contain a password
	r.p = buffer[:0:size]
	err := r.fill()
	r.p = append([]byte(nil), r.p...)
	return err
}

var firstReads = sync.Pool{New: func() any { return new([firstRead]byte) }}

// fill waits for more bytes, and reads them into the free capacity of r.p.
func (r *handshakeReader) fill() error {
	if err := r.memory.SetReceiving(true); err != nil {
		return err
	}
	n, err := r.c.Net().Read(r.p[len(r.p):cap(r.p)])
	if err := r.memory.SetReceiving(false); err != nil {
		return err
	}
	r.p = r.p[:len(r.p)+n]
	if n > 0 {
		return nil
	}
	return err
}

// stays returns an error if the client has closed the connection.
func (r *handshakeReader) stays(ctx context.Context) error {
	if err := r.c.remains(ctx); err != nil {
		return err
	}
	if err := r.c.Net().SetDeadline(time.Now().Add(time.Millisecond)); err != nil {
		return err
	}
	if err := r.read(); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return r.c.Net().SetDeadline(r.deadline)
}

const (
	firstRead = 512 // size in bytes of the first buffer of a handshake
	maxHeader = 5   // maximum size in bytes of a packet's type and length
)
