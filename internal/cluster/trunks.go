package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/mux"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// stopTimeout is how long a node that stops waits until the owners know that.
const stopTimeout = time.Second

// trunks carries the connections of proxied clients. A client is proxied if one node has its
// socket, and another one owns its session. All clients that go to the same owner by the same route
// share one connection, a trunk, on which each has a stream. A run number identifies one process of
// a node: unlike the ID, it is new at each start.
type trunks struct {
	log      *slog.Logger
	stop     context.Context // Its end closes the trunks that this node has dialled.
	members  *memberList
	requests requester
	// ownRun returns the run number of this process, and nodeOf the ID of the node with another
	// one, or 0. relayOf returns the ID of the node that relays the link to a node, or 0.
	ownRun          func() uint64
	nodeOf, relayOf func(uint64) uint64
	// accept gives the broker a client that another node proxies.
	accept func(*broker.Forwarded, *mux.Stream)

	dialled sync.Map // It has a *trunk for each trunkKey.
}

// trunkKey is one run of another node, and the ID of the node that relays to it, or 0.
type trunkKey struct{ run, via uint64 }

// trunk is the connection for all clients with one trunkKey.
type trunk struct {
	ready   chan struct{} // closed when session or err is set
	session *mux.Session
	err     error
}

// forward opens a stream for a client to the owner of its session, which has a run number. The
// first client of a trunk has it dialled, and all wait for that.
func (ts *trunks) forward(ctx context.Context, run uint64, f *broker.Forwarded) (net.Conn, error) {
	id := ts.nodeOf(run)
	key := trunkKey{run, ts.relayOf(id)}
	found, known := ts.dialled.LoadOrStore(key, &trunk{ready: make(chan struct{})})
	t := found.(*trunk)
	if !known {
		go ts.run(t, key, id)
	}
	select {
	case <-t.ready:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	data, err := json.Marshal(f)
	if err := cmp.Or(t.err, err); err != nil {
		return nil, err
	}
	// The stream begins with f, from which the owner learns the client's listener and addresses.
	st, err := t.session.Open(data)
	if err != nil {
		ts.dialled.CompareAndDelete(key, t) // The next client dials a new trunk.
		return nil, err
	}
	return st, nil
}

// stopAll ends the proxied connections because this node stops, and lets the owners of their
// sessions know that.
func (ts *trunks) stopAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	var stopping sync.WaitGroup
	for _, found := range ts.dialled.Range {
		t := found.(*trunk)
		select {
		case <-t.ready:
			if t.err == nil {
				// Stop sends the notice, and waits until the owner has closed the trunk.
				stopping.Go(func() { t.session.Stop(ctx) })
			}
		default: // It has no clients yet.
		}
	}
	stopping.Wait()
}

// run dials a trunk, and serves it until it ends.
func (ts *trunks) run(t *trunk, key trunkKey, id uint64) {
	// Once this trunk has failed or ended, the next client dials a new one.
	defer ts.dialled.CompareAndDelete(key, t)
	conn, err := ts.dial(key.run, id)
	t.err = err
	if err == nil {
		t.session = mux.New(conn)
	}
	close(t.ready)
	if err == nil {
		defer context.AfterFunc(ts.stop, func() { _ = conn.Close() })()
		// Run gets no callback, because only this side opens streams.
		ts.logEnd(conn, t.session.Run(nil))
	}
}

// dial opens the connection of a trunk to the node with a run number and an ID, which may be this
// one.
func (ts *trunks) dial(run, id uint64) (net.Conn, error) {
	if run != ts.ownRun() {
		return ts.requests(ts.stop, id, request{Clients: true})
	}
	here, there := net.Pipe() // A session has moved to the node that proxies its client.
	go ts.serve(there)
	return here, nil
}

// serve serves a trunk on the owner's side until it ends. Each stream becomes a client of the
// broker.
func (ts *trunks) serve(conn net.Conn) {
	var entry atomic.Uint64 // It is the ID of the node with the sockets, or 0 before a client.
	session := mux.New(conn)
	// The session passes the error that ends a stream through Explain, before the broker sees it.
	session.Explain = func(err error) error { return ts.explainEnd(entry.Load(), err) }
	ts.logEnd(conn, session.Run(func(request []byte, st *mux.Stream) {
		go func() { // Hooks may wait, and the reader of the trunk must not.
			var f broker.Forwarded
			if json.Unmarshal(request, &f) != nil {
				_ = st.Close()
				return
			}
			// All clients of a trunk come from one node, whose run number is f.Node.
			if entry.Load() == 0 {
				entry.CompareAndSwap(0, ts.nodeOf(f.Node))
			}
			ts.accept(&f, st)
		}()
	}))
}

// explainEnd turns the error of a stream into the reason that operators see for the end of the
// client's connection. entry is the ID of the node that has proxied it.
func (ts *trunks) explainEnd(entry uint64, err error) error {
	name := ts.members.nameOf(entry)
	switch {
	case errors.Is(err, mux.ErrSentAway):
		return fmt.Errorf("%s is drained, or cannot serve it: %w", reason.Proxy(name),
			mqtt.UseAnotherServer)
	case errors.Is(err, mux.ErrStopped):
		return fmt.Errorf("%s was shut down: %w", reason.Proxy(name), mqtt.ServerShuttingDown)
	}
	// Nodes announce each orderly end by one of these errors, so the node is lost.
	return reason.ProxyLostError{Node: name}
}

// logEnd logs the end of a trunk, unless one of its sides has closed it on purpose.
func (ts *trunks) logEnd(conn net.Conn, err error) {
	if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) &&
		!errors.Is(err, io.ErrClosedPipe) && !errors.Is(err, mux.ErrStopped) {
		ts.log.Info(fmt.Sprintf("cluster: the connection for proxied clients with %s has ended: %v",
			conn.RemoteAddr(), err))
	}
}
