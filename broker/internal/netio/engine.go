package netio

import (
	"cmp"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Engine is shared by all connections of a broker. It has the event loops, on systems that support
// them, and counts the connections that have not ended. The zero value can be used, but on Linux
// NewRound must be set.
type Engine struct {
	// NewRound makes the Round of an event loop, which the loop passes to Owner.Received.
	NewRound func() Round
	// Loops is the number of event loops. 0: one for each processor; negative: none.
	Loops int
	// MaxLingering is how many connections may linger at once. 0: 1,000.
	MaxLingering int
	// LingerTime is how long a connection lingers at most. 0: a second.
	LingerTime time.Duration

	loops        loops
	running      sync.WaitGroup // connections, and goroutines that write
	writeTimeout atomic.Int64   // nanoseconds

	// mu is held briefly, and no other lock is taken while it is held.
	mu sync.Mutex
	// draining holds the connections for which drain runs, because their sockets were full. Waiting
	// adds up their outputs. Any other output will be written at once, so it does not count. This
	// way sending a message needs no counter.
	draining  map[*Conn]struct{}
	lingering map[*Conn]*time.Timer // the timer ends lingering
	closed    bool                  // no other connection may linger, see EndLingering
}

// pollable is a socket that an event loop can watch.
type pollable interface {
	net.Conn
	raw() syscall.RawConn
	// tryRead makes one attempt to read, without waiting. Only the goroutine that reads the
	// connection may call it.
	tryRead(p []byte) (int, error)
	// writer returns a writer that does not wait, but returns syscall.EAGAIN.
	writer() io.Writer
	// await makes the loop report the first event, and no later one.
	await() error
	// watch makes the loop report each event. From then on the loop's goroutine reads the
	// connection.
	watch() error
	// unwatch ends watch or await. The goroutine that reads the connection calls it. It does
	// nothing if the loop does not know the socket.
	unwatch()
	// notify makes the loop call Conn.ready. If the loop does not watch the socket yet, it does so
	// when watch is called.
	notify()
	// start runs a job in one of the loop's workers.
	start(j job)
}

// SetWriteTimeout sets how long a client may take to accept one piece of the output, which is 64
// KiB at most. After that the connection ends with ErrWriteTimeout.
func (e *Engine) SetWriteTimeout(d time.Duration) { e.writeTimeout.Store(int64(d)) }

// Waiting returns the number of packets and bytes that wait for sockets that are full.
func (e *Engine) Waiting() (packets, bytes int64) {
	e.mu.Lock()
	conns := slices.Collect(maps.Keys(e.draining))
	e.mu.Unlock()
	for _, c := range conns {
		c.Lock()
		if c.out != nil {
			packets += int64(c.out.Packets())
			bytes += int64(c.out.Size())
		}
		c.Unlock()
	}
	return packets, bytes
}

// Lingering returns the number of connections that linger: they have ended, and their sockets stay
// open for a while so that the clients can read the last packet.
func (e *Engine) Lingering() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.lingering)
}

// EndLingering ends all lingering. Connections that end later do not linger.
func (e *Engine) EndLingering() {
	e.mu.Lock()
	e.closed = true
	conns := slices.Collect(maps.Keys(e.lingering))
	e.mu.Unlock()
	for _, c := range conns {
		c.cutOff()
	}
}

// Wait waits until all connections have ended and no goroutine writes any more. It does not close
// them: the caller does that before.
func (e *Engine) Wait() { e.running.Wait() }

// enter makes Waiting count the output of c, whose socket is full, until exit.
func (e *Engine) enter(c *Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.draining == nil {
		e.draining = make(map[*Conn]struct{})
	}
	e.draining[c] = struct{}{}
}

func (e *Engine) exit(c *Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.draining, c)
}

// addLingering adds a connection that lingers, and starts the timer that ends this. It reports
// false if too many connections linger already, or after EndLingering.
func (e *Engine) addLingering(c *Conn) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || len(e.lingering) >= cmp.Or(e.MaxLingering, maxLingering) {
		return false
	}
	if e.lingering == nil {
		e.lingering = make(map[*Conn]*time.Timer)
	}
	e.lingering[c] = time.AfterFunc(cmp.Or(e.LingerTime, lingerTime), c.cutOff)
	return true
}

func (e *Engine) removeLingering(c *Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lingering[c].Stop()
	delete(e.lingering, c)
}
