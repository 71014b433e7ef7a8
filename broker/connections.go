package broker

import (
	"maps"
	"net"
	"slices"
	"sync"
)

// connections has the listeners of a broker, and each connection from accept until its end.
type connections struct {
	// running counts each connection, and the work that begin has allowed.
	running *sync.WaitGroup

	mu        sync.Mutex // It guards the fields below.
	closed    bool
	listeners map[net.Listener]*listener
	all       map[*conn]struct{}
}

// addListener returns false after close.
func (cs *connections) addListener(l net.Listener, ln *listener) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return false
	}
	if cs.listeners == nil {
		cs.listeners = make(map[net.Listener]*listener)
	}
	cs.listeners[l] = ln
	return true
}

func (cs *connections) removeListener(l net.Listener) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.listeners, l)
}

// listenerOf returns nil if l is not being served.
func (cs *connections) listenerOf(l net.Listener) *listener {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.listeners[l]
}

// allListeners returns the listeners in no order.
func (cs *connections) allListeners() []*listener {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.AppendSeq(make([]*listener, 0, len(cs.listeners)), maps.Values(cs.listeners))
}

// sameListener returns the listener that a client would have come to if it had connected to this
// broker, or nil.
// A listener with the same name comes before one with the same ListenerOptions.Order.
func (cs *connections) sameListener(f *Forwarded) (same *listener) {
	for _, ln := range cs.allListeners() {
		switch o := ln.namespace.Load(); {
		case o.Name == f.Listener:
			return ln
		case o.Order == f.Order && f.Order > 0:
			same = ln
		}
	}
	return same
}

// add calls prepare and adds c, so that close either finds a prepared connection or comes first.
// In that case add does nothing and returns false.
func (cs *connections) add(c *conn, prepare func()) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return false
	}
	prepare()
	if cs.all == nil {
		cs.all = make(map[*conn]struct{})
	}
	cs.all[c] = struct{}{}
	cs.running.Add(1)
	return true
}

// remove is the last step of a connection.
func (cs *connections) remove(c *conn) {
	defer cs.running.Done()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.all, c)
}

// begin adds one to running for other work, unless close has been called.
func (cs *connections) begin() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if !cs.closed {
		cs.running.Add(1)
	}
	return !cs.closed
}

// list returns the connections in no order.
func (cs *connections) list() []*conn {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.AppendSeq(make([]*conn, 0, len(cs.all)), maps.Keys(cs.all))
}

// each calls fn for each connection, with the lock of that connection held.
func (cs *connections) each(fn func(c *conn)) {
	for _, c := range cs.list() {
		c.Lock()
		fn(c)
		c.Unlock()
	}
}

// close closes the listeners, and refuses new connections. It returns false if it has done so
// before.
func (cs *connections) close() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return false
	}
	cs.closed = true
	for l := range cs.listeners {
		_ = l.Close()
	}
	return true
}

func (cs *connections) isClosed() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.closed
}
