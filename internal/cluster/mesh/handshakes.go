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

// A handshakeLimiter bounds the connections that have not proved yet that they are of the cluster.
// At the limit, a new one replaces the oldest one from an unknown host. Nodes open many connections
// at once, so a new one waits for those from their hosts.
type handshakeLimiter struct {
	finished chan struct{} // has a value after a handshake has ended

	mu      sync.Mutex
	pending []handshake    // oldest first
	trusted map[string]int // by host, its open connections that are of the cluster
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

// admit waits until a connection may begin its handshake, or ctx ends. It closes the connection
// that has to make way. One goroutine calls it.
func (l *handshakeLimiter) admit(ctx context.Context, conn net.Conn) {
	for {
		evicted, wait := l.tryAdmit(conn)
		if evicted != nil {
			_ = evicted.Close() // Its handshake fails, which ends its goroutine.
		}
		if wait <= 0 {
			return
		}
		select {
		case <-l.finished:
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// tryAdmit adds a connection to the pending ones. At the limit it evicts the oldest from a host
// without a proved connection, or else the oldest of all, and returns it. If that one is younger
// than handshakeGrace, it adds nothing, and returns how long to wait.
func (l *handshakeLimiter) tryAdmit(conn net.Conn) (evicted net.Conn, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pending) == maxHandshakes {
		i := slices.IndexFunc(l.pending, func(v handshake) bool { return l.trusted[v.host] == 0 })
		if i < 0 {
			i, wait = 0, handshakeGrace-time.Since(l.pending[0].since)
			if wait > 0 {
				return nil, wait
			}
		}
		evicted = l.pending[i].conn
		l.pending = slices.Delete(l.pending, i, i+1)
	}
	l.pending = append(l.pending, handshake{conn, hostOf(conn), time.Now()})
	return evicted, 0
}

// finish records that the handshake of a connection is over, and wakes admit.
func (l *handshakeLimiter) finish(conn net.Conn) {
	l.mu.Lock()
	l.pending = slices.DeleteFunc(l.pending, func(v handshake) bool { return v.conn == conn })
	l.mu.Unlock()
	select {
	case l.finished <- struct{}{}:
	default:
	}
}

// trust counts the host of a connection as that of a node, until the caller calls the result.
func (l *handshakeLimiter) trust(conn net.Conn) (end func()) {
	host := hostOf(conn)
	add := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.trusted[host] += n
		if l.trusted[host] == 0 {
			delete(l.trusted, host)
		}
	}
	add(1)
	return func() { add(-1) }
}
