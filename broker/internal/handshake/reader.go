package handshake

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker/internal/packetsize"
	"github.com/uniomq/unio/mqtt"
)

// ErrNoConnect is the error for a connection that begins with something else.
var ErrNoConnect = errors.New("the first packet is not CONNECT")

// firstRead is the size of the first buffer of a handshake, in bytes.
const firstRead = 512

// A Source has the connection that a Reader reads.
type Source interface{ Net() net.Conn }

// A Reader reads the packets that arrive before CONNACK. Its memory grows with the bytes that
// arrive, up to a limit, and as far as the Budget allows.
type Reader struct {
	source Source
	memory *Share
	limit  uint32 // This many bytes are left for all further packets.
	unread []byte // These bytes have arrived, and Next has not returned them yet.
	// connectSize is the size of the buffer with CONNECT, which stays until the client is accepted.
	connectSize int
	// bufferSize is the size of the buffer of unread, or 0 if that is the one with CONNECT.
	bufferSize int
}

// NewReader returns a Reader for packets of at most limit bytes together.
func NewReader(source Source, memory *Share, limit uint32) Reader {
	return Reader{source: source, memory: memory, limit: limit}
}

// Limit returns how large the next packet may be.
func (r *Reader) Limit() uint32 { return r.limit }

// Unread returns the bytes that have arrived after the last packet.
func (r *Reader) Unread() []byte { return r.unread }

// Inject makes p the first bytes of the input. Nothing may have been read yet.
func (r *Reader) Inject(p []byte) { r.unread = slices.Clip(p) }

// Probe returns an error if the client has closed the connection, and has left no message. It then
// sets the deadline of the socket again.
func (r *Reader) Probe(deadline time.Time) error {
	if err := r.source.Net().SetDeadline(time.Now().Add(time.Millisecond)); err != nil {
		return err
	}
	err := r.read()
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && !r.FindPublish() {
		return err
	}
	return r.source.Net().SetDeadline(deadline)
}

// FindPublish reports whether a PUBLISH is among the packets that Next has not returned yet. It
// reads as far as it must, within the limit, and Unread keeps those bytes. Unless the client has
// closed the connection, it may wait until the deadline of the socket.
func (r *Reader) FindPublish() bool {
	for next := 0; ; {
		rest := r.unread[next:]
		if len(rest) > 0 && mqtt.Type(rest[0]>>4) == mqtt.PUBLISH {
			return true
		}
		frame, _, err := mqtt.Split(rest, r.limit)
		switch {
		case err != nil:
			return false
		case frame != nil:
			next += len(frame)
		case int64(len(r.unread)) >= int64(r.limit) || r.read() != nil:
			return false
		}
	}
}

// First returns CONNECT. If the client speaks another protocol, First recognizes that by the first
// bytes, and does not wait for a complete packet. [MQTT-3.1.0-1]
func (r *Reader) First() ([]byte, error) {
	for len(r.unread) == 0 {
		if err := r.read(); err != nil {
			return nil, err
		}
	}
	if r.unread[0] != byte(mqtt.CONNECT)<<4 {
		if what := foreignProtocol(r.unread); what != "" {
			return nil, fmt.Errorf("%w but %s: %w", ErrNoConnect, what, mqtt.ProtocolError)
		}
		// A CONNECT with wrong flags in its first byte passes here, and is refused as malformed
		// later.
		if mqtt.Type(r.unread[0]>>4) != mqtt.CONNECT {
			return nil, fmt.Errorf("%w: %w", ErrNoConnect, mqtt.ProtocolError)
		}
	}
	frame, err := r.Next()
	r.connectSize, r.bufferSize = r.bufferSize, 0
	return frame, err
}

// ReserveToDecode reserves memory for the user properties of a CONNECT. They need much more memory
// than in the packet, and stay while the login waits.
func (r *Reader) ReserveToDecode(frame []byte) error {
	n := bytes.Count(frame, []byte{byte(mqtt.PropUser), 0}) // those with short names
	if n == 0 {
		return nil
	}
	r.connectSize += n * packetsize.PartCost
	return r.memory.Hold(r.connectSize)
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

// Next returns the next packet. It waits until the packet is complete.
func (r *Reader) Next() ([]byte, error) {
	for {
		frame, rest, err := mqtt.Split(r.unread, r.limit)
		if err != nil {
			return nil, err
		}
		if frame != nil {
			r.unread = rest
			// 1 allows no packet, but 0 would mean: no limit
			r.limit = max(r.limit-uint32(len(frame)), 1)
			return frame, nil
		}
		if err := r.read(); err != nil {
			return nil, err
		}
	}
}

// read waits for more bytes, and appends them to r.unread.
func (r *Reader) read() error {
	if len(r.unread) < cap(r.unread) {
		return r.fill()
	}
	// The buffer doubles, up to the limit. It always grows by the size of a fixed header, so that
	// Next can learn the size of a packet that exceeds the limit.
	limit := int(min(r.limit, mqtt.MaxPacketSize))
	size := max(min(max(firstRead, 2*len(r.unread)), limit), len(r.unread)+packetsize.MaxHeader)
	if err := r.memory.Hold(r.connectSize + size); err != nil {
		return err
	}
	r.bufferSize = size
	if len(r.unread) > 0 {
		r.unread = append(make([]byte, 0, size), r.unread...)
		return r.fill()
	}
	// Most CONNECTs are far smaller than the first buffer, so only a copy is kept.
	buffer := firstReads.Get().(*[firstRead]byte)
	defer firstReads.Put(buffer)
	defer clear(buffer[:]) // it may contain a password
	r.unread = buffer[:0:size]
	err := r.fill()
	r.unread = append([]byte(nil), r.unread...)
	return err
}

var firstReads = sync.Pool{New: func() any { return new([firstRead]byte) }}

// fill waits for more bytes, and reads them into the free capacity of r.unread.
func (r *Reader) fill() error {
	if err := r.memory.SetReceiving(true); err != nil {
		return err
	}
	n, err := r.source.Net().Read(r.unread[len(r.unread):cap(r.unread)])
	if err := r.memory.SetReceiving(false); err != nil {
		return err
	}
	r.unread = r.unread[:len(r.unread)+n]
	if n > 0 {
		return nil
	}
	return err
}
