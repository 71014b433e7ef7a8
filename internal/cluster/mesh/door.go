package mesh

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// maxUnproved is how many connections may be in their handshake.
	maxUnproved = 128
	// patience is how long a handshake from the host of a node is safe from newer connections.
	patience = time.Second
)

// A door bounds the connections that have not proved that they are of the cluster. If it is full,
// a new one replaces the oldest one of a stranger. Nodes open many connections at once for their
// clients, so a new one waits for theirs.
type door struct {
	left chan struct{} // has a value after a visitor has left

	mu       sync.Mutex
	visitors []visitor      // oldest first
	proved   map[string]int // how many connections each host has behind the door
}

type visitor struct {
	conn  net.Conn
	host  string
	since time.Time
}

func newDoor() *door { return &door{left: make(chan struct{}, 1), proved: make(map[string]int)} }

func hostOf(conn net.Conn) string {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	return host
}

// enter waits until there is room for a connection, or ctx ends. One goroutine calls it.
func (d *door) enter(ctx context.Context, conn net.Conn) {
	for {
		loser, wait := d.try(conn)
		if loser != nil {
			_ = loser.Close()
		}
		if wait <= 0 {
			return
		}
		select {
		case <-d.left:
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// try lets a connection in, and returns the one that it replaces. Or it returns how long to wait.
func (d *door) try(conn net.Conn) (loser net.Conn, wait time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.visitors) == maxUnproved {
		i := slices.IndexFunc(d.visitors, func(v visitor) bool { return d.proved[v.host] == 0 })
		if i < 0 {
			if i, wait = 0, patience-time.Since(d.visitors[0].since); wait > 0 {
				return nil, wait
			}
		}
		loser = d.visitors[i].conn
		d.visitors = slices.Delete(d.visitors, i, i+1)
	}
	d.visitors = append(d.visitors, visitor{conn, hostOf(conn), time.Now()})
	return loser, 0
}

// leave says that the handshake of a connection is over.
func (d *door) leave(conn net.Conn) {
	d.mu.Lock()
	d.visitors = slices.DeleteFunc(d.visitors, func(v visitor) bool { return v.conn == conn })
	d.mu.Unlock()
	select {
	case d.left <- struct{}{}:
	default:
	}
}

// pass says that a connection is one of a node, until the caller calls the result.
func (d *door) pass(conn net.Conn) (end func()) {
	host := hostOf(conn)
	add := func(n int) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.proved[host] += n; d.proved[host] == 0 {
			delete(d.proved, host)
		}
	}
	add(1)
	return func() { add(-1) }
}
