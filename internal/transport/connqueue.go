package transport

import (
	"context"
	"net"
)

// connQueue is a net.Listener whose connections come from other goroutines. It has no buffer.
type connQueue struct {
	// addr is the address of the socket that the connections have come to.
	addr net.Addr
	// conns and errs have the results for Accept.
	conns chan net.Conn
	errs  chan error
	// closed is closed by cancel, or when the context of the queue ends.
	closed <-chan struct{}
	cancel context.CancelFunc
}

// newConnQueue returns a queue that is closed when ctx ends, at the latest.
func newConnQueue(ctx context.Context, addr net.Addr) *connQueue {
	ctx, cancel := context.WithCancel(ctx)
	return &connQueue{
		addr: addr, conns: make(chan net.Conn), errs: make(chan error),
		closed: ctx.Done(), cancel: cancel,
	}
}

// put waits until Accept has returned a connection. If the queue is closed first, put closes the
// connection.
func (q *connQueue) put(nc net.Conn) {
	select {
	case q.conns <- nc:
	case <-q.closed:
		_ = nc.Close()
	}
}

// fail waits until Accept has returned an error, or the queue is closed.
func (q *connQueue) fail(err error) {
	select {
	case q.errs <- err:
	case <-q.closed:
	}
}

// Accept implements net.Listener.
func (q *connQueue) Accept() (net.Conn, error) {
	select {
	case nc := <-q.conns:
		return nc, nil
	case err := <-q.errs:
		return nil, err
	case <-q.closed:
		return nil, &net.OpError{
			Op: "accept", Net: q.addr.Network(), Addr: q.addr, Err: net.ErrClosed,
		}
	}
}

// Close implements net.Listener.
func (q *connQueue) Close() error {
	q.cancel()
	return nil
}

// Addr implements net.Listener.
func (q *connQueue) Addr() net.Addr { return q.addr }
