package tlsconn

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/transport/recordsize"
)

// link is the net.Conn that crypto/tls reads from and writes to.
//
// One goroutine at a time reads. During the handshake, writes go directly to the connection,
// because only the handshake's goroutine writes. After the handshake, writes append to pending.
// Bytes go to the socket in the order in which they were encrypted, because a goroutine must hold
// flushing to take them out.
type link struct {
	net.Conn // the underlying connection

	// what TryRead reads from; nil outside of TryRead. Only the reading goroutine uses it.
	source      io.Reader
	established atomic.Bool // the handshake is over
	// sinceData counts the bytes that have arrived since the last plaintext, after the handshake.
	// Only the reading goroutine uses it.
	sinceData int
	// how many bytes of the handshake have arrived; only the handshake's goroutine uses it and
	// meter
	arrived int
	meter   func(held int) error // see Conn.Meter; nil for none
	// the last alert that came without encryption; 0 for none; only the handshake's goroutine uses
	// it
	alert tls.AlertError
	// recordSize is the most plaintext in a record to the client. It is 0 until its ClientHello has
	// arrived, of which hello has the beginning meanwhile.
	recordSize uint16
	hello      []byte

	// held by the goroutine that writes to the socket; locked before mu; guards sending
	flushing sync.Mutex
	sending  *buffer // taken out of pending, but not completely written yet; nil for none

	mu      sync.Mutex // guards the following field; held only for a moment
	pending *buffer    // encrypted, not written yet; nil for none
}

// maxPending limits the bytes that wait for the socket. A normal write needs much less. Only a
// client reaches the limit that never reads, but makes the server answer with many key updates.
const maxPending = 128 << 10

var errTooMuchPending = errors.New("tls: the client makes the server write, but does not read")

// buffer holds encrypted bytes; it is pooled.
type buffer struct {
	p []byte
	n int // how many bytes of p are written
}

// maxPooledBuffer is the size in bytes above which a buffer does not return to the pool.
const maxPooledBuffer = 64 << 10

var buffers = sync.Pool{New: func() any { return &buffer{p: make([]byte, 0, 4<<10)} }}

func (b *buffer) release() {
	if cap(b.p) <= maxPooledBuffer {
		b.p, b.n = b.p[:0], 0
		buffers.Put(b)
	}
}

// maxWithoutData is how many bytes a client may send after the handshake without any plaintext:
// more than two records. crypto/tls would collect a handshake message of 256 KiB at any time.
const maxWithoutData = 40 << 10

var errNoData = fmt.Errorf("tls: the client has sent over %d bytes without data", maxWithoutData)

// Read implements net.Conn. crypto/tls calls it only when it has no whole record left.
func (l *link) Read(p []byte) (int, error) {
	if l.sinceData > maxWithoutData {
		return 0, errNoData
	}
	n, err := l.read(p)
	if l.established.Load() {
		l.sinceData += max(n, 0)
	}
	return n, err
}

// read reads from the source of TryRead if there is one. Otherwise it reads from the connection,
// and waits.
func (l *link) read(p []byte) (int, error) {
	if l.source != nil {
		return l.source.Read(p)
	}
	if l.established.Load() && l.waiting() && l.flushing.TryLock() {
		// if another goroutine holds flushing, it writes these bytes
		err := l.flushTo(l.Conn)
		l.flushing.Unlock()
		if err != nil {
			return 0, err
		}
	}
	n, err := l.Conn.Read(p)
	if !l.established.Load() {
		l.plainAlert(p[:n])
		if tooMuch := l.count(n); tooMuch != nil {
			return 0, tooMuch
		}
		l.readHello(p[:n])
	}
	return n, err
}

// maxHello bounds the bytes in which a request for small records is looked for. No device with a
// small buffer sends more.
const maxHello = 2 << 10

// readHello sets recordSize, once the bytes of the handshake that have arrived tell it.
func (l *link) readHello(p []byte) {
	if l.recordSize != 0 {
		return
	}
	if l.hello != nil {
		p = append(l.hello, p...)
	}
	size, isKnown := recordsize.OfRecords(p)
	if isKnown || len(p) > maxHello {
		l.recordSize, l.hello = uint16(size), nil
	} else {
		l.hello = slices.Clone(p)
	}
}

// maxHandshake is the largest number of bytes of a client's handshake. crypto/tls accepts 64 KiB
// for each message, and 256 KiB for certificates.
const maxHandshake = 100 << 10

var errLongHandshake = fmt.Errorf("the client's handshake is longer than %d bytes", maxHandshake)

// count adds n to the bytes of the handshake that have arrived. It returns an error if there are
// too many.
func (l *link) count(n int) error {
	if l.arrived += n; l.arrived > maxHandshake {
		return errLongHandshake
	}
	if l.meter == nil {
		return nil
	}
	return l.meter(l.arrived)
}

// plainAlert remembers an alert that is not encrypted (RFC 8446, 5.1 and 6). A client that uses
// OpenSSL sends such an alert if it does not accept the server's certificate, although TLS 1.3
// requires encryption at that point. crypto/tls reports it only as a damaged record.
func (l *link) plainAlert(p []byte) {
	const header = "\x15\x03\x03\x00\x02" // alert, version, length
	if at := len(p) - len(header) - 2; at >= 0 && string(p[at:at+len(header)]) == header {
		l.alert = tls.AlertError(p[len(p)-1])
	}
}

// waiting reports whether bytes from crypto/tls wait to be written. crypto/tls may have written
// them while it read, and the client may wait for them.
func (l *link) waiting() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pending != nil
}

// Write takes the bytes that crypto/tls has encrypted.
func (l *link) Write(p []byte) (int, error) {
	if !l.established.Load() {
		return l.Conn.Write(p)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending == nil {
		l.pending = buffers.Get().(*buffer)
	}
	if len(l.pending.p)+len(p) > maxPending {
		return 0, errTooMuchPending
	}
	l.pending.p = append(l.pending.p, p...)
	return len(p), nil
}

// SetWriteDeadline does nothing. crypto/tls calls it before and after an alert, which link takes
// without waiting. Only the callers of Conn set the deadlines of the connection.
func (l *link) SetWriteDeadline(time.Time) error { return nil }

// flush writes everything that waits to the connection. It may have to wait for the socket.
func (l *link) flush() error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	return l.flushTo(l.Conn)
}

// flushTo writes everything that waits to w. After an error the rest stays in memory. The caller
// holds flushing.
func (l *link) flushTo(w io.Writer) error {
	for {
		if l.sending == nil {
			l.mu.Lock()
			l.sending, l.pending = l.pending, nil
			l.mu.Unlock()
		}
		b := l.sending
		if b == nil {
			return nil
		}
		for b.n < len(b.p) {
			n, err := w.Write(b.p[b.n:])
			b.n += n
			if b.n < len(b.p) && err == nil {
				err = io.ErrShortWrite
			}
			if err != nil && b.n < len(b.p) {
				return err
			}
		}
		l.sending = nil
		b.release()
	}
}
