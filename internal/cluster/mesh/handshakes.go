package mesh

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// maxHandshakes is how many connections may be in their handshake.
	maxHandshakes = 128
	// handshakeGrace is how long a handshake from the host of a node is safe from newer
	// connections.
	handshakeGrace = time.Second
)

// A handshakeLimiter bounds the connections that have not proved that they are of the cluster. If
// it is full, a new one replaces the oldest one of a stranger. Nodes open many connections at once
// for their clients, so a new one waits for theirs.
type handshakeLimiter struct {
	finished chan struct{} // has a value after a visitor has left

	mu      sync.Mutex
	pending []handshake    // oldest first
	trusted map[string]int // how many connections each host has behind the door
}

type handshake struct {
	conn  net.Conn
	host  string
	since time.Time
}

func newHandshakeLimiter() *handshakeLimiter {
	return &handshakeLimiter{finished: make(chan struct{}, 1), trusted: make(map[string]int)}
}

func hostOf(conn net.Conn) string {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	return host
}

// admit waits until there is room for a connection, or ctx ends. One goroutine calls it.
func (d *handshakeLimiter) admit(ctx context.Context, conn net.Conn) {
	for {
		evicted, wait := d.tryAdmit(conn)
		if evicted != nil {
			_ = evicted.Close()
		}
		if wait <= 0 {
			return
		}
		select {
		case <-d.finished:
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// tryAdmit lets a connection in, and returns the one that it replaces. Or it returns how long to
// wait.
func (d *handshakeLimiter) tryAdmit(conn net.Conn) (evicted net.Conn, wait time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.pending) == maxHandshakes {
		i := slices.IndexFunc(d.pending, func(v handshake) bool { return d.trusted[v.host] == 0 })
		if i < 0 {
			if i, wait = 0, handshakeGrace-time.Since(d.pending[0].since); wait > 0 {
				return nil, wait
			}
		}
		evicted = d.pending[i].conn
		d.pending = slices.Delete(d.pending, i, i+1)
	}
	d.pending = append(d.pending, handshake{conn, hostOf(conn), time.Now()})
	return evicted, 0
}

// finish says that the handshake of a connection is over.
func (d *handshakeLimiter) finish(conn net.Conn) {
	d.mu.Lock()
	d.pending = slices.DeleteFunc(d.pending, func(v handshake) bool { return v.conn == conn })
	d.mu.Unlock()
	select {
	case d.finished <- struct{}{}:
	default:
	}
}

// trust says that a connection is one of a node, until the caller calls the result.
func (d *handshakeLimiter) trust(conn net.Conn) (end func()) {
	host := hostOf(conn)
	add := func(n int) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.trusted[host] += n; d.trusted[host] == 0 {
			delete(d.trusted, host)
		}
	}
	add(1)
	return func() { add(-1) }
}
