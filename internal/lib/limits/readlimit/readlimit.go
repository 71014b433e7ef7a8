// Package readlimit limits what a client library reads from a server.
//
// Libraries trust the lengths and counts that a server announces, often in goroutines of their own,
// where a panic ends the process. A [Reader] is between the connection and the library, above TLS.
// Its [Framing] checks each frame before the library gets the first byte of it, and charges a
// [Budget] for the memory that the library will need.
package readlimit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
)

// Default is the base of a Budget for a server that the broker's operators have chosen, in bytes.
const Default = 16 << 20

// MaxHeader is the limit for the header of an HTTP response, in bytes.
const MaxHeader = 256 << 10

// ErrMalformed is the error for a frame that breaks its protocol.
var ErrMalformed = errors.New("the response of the server is malformed")

// ErrTooLarge is wrapped by the error for a response that needs too much memory.
var ErrTooLarge = errors.New("the response of the server is too long")

// TooLarge returns the error for a response that needs more than limit bytes.
func TooLarge(limit int64) error {
	return fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limit)
}

// A Budget is the memory that the responses to the open requests of one connection may need. It is
// safe for concurrent use.
type Budget struct {
	base         int64
	limit, spent atomic.Int64
}

// NewBudget returns a Budget that allows base bytes before the first request.
func NewBudget(base int64) *Budget {
	b := &Budget{base: base}
	b.Renew(0)
	return b
}

// Renew starts again for requests of this size. A response may quote its request, so it may need
// the base and twice that size.
func (b *Budget) Renew(requestBytes int64) {
	b.limit.Store(b.base + 2*requestBytes)
	b.spent.Store(0)
}

// Fits returns an error if n bytes alone exceed the limit. It charges nothing.
func (b *Budget) Fits(n int64) error {
	if limit := b.limit.Load(); n < 0 || n > limit {
		return TooLarge(limit)
	}
	return nil
}

// Spend charges n bytes, and returns an error if the limit is exceeded.
func (b *Budget) Spend(n int64) error {
	if err := b.Fits(n); err != nil {
		return err
	}
	return b.Fits(b.spent.Add(n))
}

// A Framing checks the next frame of a protocol with [Reader.Peek] or [Reader.Line], and returns
// its length. After a timeout it is called again for the same frame.
type Framing func(r *Reader) (length int, err error)

// A Reader passes on the frames that its Framing accepts. One goroutine reads at a time.
type Reader struct {
	*Budget
	from    io.Reader
	framing Framing
	buffer  []byte // the storage of unread
	unread  []byte // received, and not passed on yet
	checked int    // the bytes of the current frame that are still to be passed on
	failure atomic.Pointer[error]
}

// bufferSize is the size of a Reader's buffer, unless a Framing looks further ahead.
const bufferSize = 4096

// NewReader returns a Reader.
func NewReader(from io.Reader, b *Budget, f Framing) *Reader {
	return &Reader{Budget: b, from: from, framing: f}
}

// Read implements io.Reader. After a frame was refused, it always fails.
func (r *Reader) Read(p []byte) (n int, err error) {
	if err := r.Err(); err != nil {
		return 0, err
	}
	if r.checked == 0 {
		length, err := r.framing(r)
		if err != nil {
			if timeout, ok := errors.AsType[net.Error](err); !ok || !timeout.Timeout() {
				r.failure.Store(&err)
			}
			return 0, err
		}
		r.checked = length
	}
	p = p[:min(len(p), r.checked)]
	if len(r.unread) > 0 {
		n = copy(p, r.unread)
		r.unread = r.unread[n:]
	} else {
		n, err = r.from.Read(p)
	}
	r.checked -= n
	return n, err
}

// Err returns why the Framing has failed, or nil. Some libraries do not report that error.
func (r *Reader) Err() error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Peek returns the first n bytes of the frame. They are valid until the next call, and a Framing
// may change them.
func (r *Reader) Peek(n int) ([]byte, error) {
	if err := r.Fits(int64(n)); err != nil {
		return nil, err
	}
	for len(r.unread) < n {
		if err := r.fill(); err != nil {
			return nil, err
		}
	}
	return r.unread[:n], nil
}

// Line is like Peek for the bytes up to and including the first line feed.
func (r *Reader) Line() ([]byte, error) {
	for searched := 0; ; {
		if i := bytes.IndexByte(r.unread[searched:], '\n'); i >= 0 {
			return r.unread[:searched+i+1], nil
		}
		searched = len(r.unread)
		if _, err := r.Peek(searched + 1); err != nil {
			return nil, err
		}
	}
}

// fill reads once. The buffer grows only as bytes arrive, and shrinks when it is empty.
func (r *Reader) fill() error {
	kept := len(r.unread)
	switch {
	case kept == 0 && len(r.buffer) != bufferSize:
		r.buffer = make([]byte, bufferSize)
	case kept == len(r.buffer):
		r.buffer = make([]byte, 2*kept)
		copy(r.buffer, r.unread)
	case cap(r.unread) < cap(r.buffer):
		copy(r.buffer, r.unread)
	}
	n, err := r.from.Read(r.buffer[kept:])
	r.unread = r.buffer[:kept+n]
	if n > 0 {
		return nil
	}
	return err
}

// Stream is the Framing for a library that allocates only as bytes arrive.
func Stream(r *Reader) (int, error) {
	if _, err := r.Peek(1); err != nil {
		return 0, err
	}
	return len(r.unread), r.Spend(int64(len(r.unread)))
}

// Conn is a connection that is read through a Reader. Its owner renews the Budget.
type Conn struct {
	net.Conn
	*Reader
}

// NewConn returns a Conn with a Budget of its own.
func NewConn(conn net.Conn, base int64, f Framing) *Conn {
	return &Conn{conn, NewReader(conn, NewBudget(base), f)}
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) { return c.Reader.Read(p) }

// Exchange is a Conn for a library that writes nothing but requests, and reads the responses before
// its next requests. Its writes renew the Budget.
type Exchange struct {
	*Conn
	written  atomic.Int64 // since the last read
	answered atomic.Bool
}

// NewExchange returns an Exchange with a Budget of its own.
func NewExchange(conn net.Conn, base int64, f Framing) *Exchange {
	return &Exchange{Conn: NewConn(conn, base, f)}
}

// Read implements net.Conn.
func (c *Exchange) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.answered.Store(true)
	return n, err
}

// Write implements net.Conn.
func (c *Exchange) Write(p []byte) (int, error) {
	if c.answered.Swap(false) {
		c.written.Store(0)
	}
	c.Renew(c.written.Add(int64(len(p))))
	return c.Conn.Write(p)
}
