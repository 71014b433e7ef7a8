package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/mux"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// stopTimeout is how long a node that stops waits until the owners know that.
const stopTimeout = time.Second

// trunkKey is one run of another node, and the node that relays to it, if any.
type trunkKey struct{ run, via uint64 }

// trunk is the connection for all clients that go one way.
type trunk struct {
	dialled chan struct{} // closed when the rest is set
	session *mux.Session
	err     error
}

// Forward implements routing.Mesh.
func (p *Part) Forward(ctx context.Context, run uint64, f *broker.Forwarded) (net.Conn, error) {
	id := p.mesh.NodeOf(run)
	if !p.members.supports(clusterlevel.Multiplexing) {
		if err := resources.Spare(); err != nil {
			return nil, err
		}
		return p.mesh.Open(ctx, id, request{Client: f})
	}
	w := trunkKey{run, p.mesh.Via(id)}
	found, known := p.trunks.LoadOrStore(w, &trunk{dialled: make(chan struct{})})
	t := found.(*trunk)
	if !known {
		go p.runTrunk(t, w, id)
	}
	select {
	case <-t.dialled:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	data, err := json.Marshal(f)
	if err := cmp.Or(t.err, err); err != nil {
		return nil, err
	}
	st, err := t.session.Open(data)
	if err != nil {
		p.trunks.CompareAndDelete(w, t)
		return nil, err
	}
	return &proxiedStream{st, p}, nil
}

// proxiedStream leads from the node that has a client's socket to the owner of its session.
type proxiedStream struct {
	*mux.Stream
	part *Part
}

// SendAway does nothing while the owner may be too old for it.
func (s *proxiedStream) SendAway() {
	if s.part.Level() >= clusterlevel.OrderlyEnds {
		s.Stream.SendAway()
	}
}

// stopTrunks ends the proxied connections, and tells the owners of their sessions why.
func (p *Part) stopTrunks(ctx context.Context) {
	if !p.members.supports(clusterlevel.OrderlyEnds) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	var stopping sync.WaitGroup
	for _, found := range p.trunks.Range {
		t := found.(*trunk)
		select {
		case <-t.dialled:
			if t.err == nil {
				stopping.Go(func() { t.session.Stop(ctx) })
			}
		default: // It has no clients yet.
		}
	}
	stopping.Wait()
}

func (p *Part) runTrunk(t *trunk, w trunkKey, id uint64) {
	defer p.trunks.CompareAndDelete(w, t)
	conn, err := p.dialTrunk(w.run, id)
	if t.err = err; err == nil {
		t.session = mux.New(conn)
	}
	if close(t.dialled); err == nil {
		defer context.AfterFunc(p.stop, func() { _ = conn.Close() })()
		p.trunkEnded(conn, t.session.Run(nil))
	}
}

func (p *Part) dialTrunk(node, id uint64) (net.Conn, error) {
	if node != p.router.Node() {
		return p.mesh.Open(p.stop, id, request{Clients: true})
	}
	here, there := net.Pipe() // a session has moved to the node that proxies its client
	go p.serveClients(there)
	return here, nil
}

// serveClients serves the other end of a trunk.
func (p *Part) serveClients(conn net.Conn) {
	var entry atomic.Uint64 // This node has the sockets of the clients. It is 0 until one comes.
	session := mux.New(conn)
	session.Explain = func(err error) error { return p.explainEnd(entry.Load(), err) }
	p.trunkEnded(conn, session.Run(func(request []byte, st *mux.Stream) {
		go func() { // hooks may wait
			var f broker.Forwarded
			if json.Unmarshal(request, &f) != nil {
				_ = st.Close()
				return
			}
			if entry.Load() == 0 {
				entry.CompareAndSwap(0, p.mesh.NodeOf(f.Node))
			}
			p.broker.AcceptForwarded(&f, st)
		}()
	}))
}

// explainEnd returns why a connection has ended that the node entry has proxied, given the error
// of its stream.
func (p *Part) explainEnd(entry uint64, err error) error {
	members, name := p.Members(), ""
	for i := range members {
		if members[i].ID == entry {
			name = displayName(&members[i], members)
		}
	}
	switch {
	case errors.Is(err, mux.ErrSentAway):
		return fmt.Errorf("%s is drained, or cannot serve it: %w", reason.Proxy(name),
			mqtt.UseAnotherServer)
	case errors.Is(err, mux.ErrStopped):
		return fmt.Errorf("%s was shut down: %w", reason.Proxy(name), mqtt.ServerShuttingDown)
	case p.members.supports(clusterlevel.OrderlyEnds):
		return reason.ProxyLostError{Node: name}
	}
	return err
}

func (p *Part) trunkEnded(conn net.Conn, err error) {
	if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) &&
		!errors.Is(err, io.ErrClosedPipe) && !errors.Is(err, mux.ErrStopped) {
		p.log.Info(fmt.Sprintf("cluster: the connection for proxied clients with %s has ended: %v",
			conn.RemoteAddr(), err))
	}
}
