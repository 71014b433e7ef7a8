package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/mux"
	"github.com/uniomq/unio/internal/lib/quota"
)

// muxLevel is the level from which on proxied clients share connections.
const muxLevel = 3

// way is one run of another node, and the node that relays to it, if any.
type way struct{ node, via uint64 }

// trunk is the connection for all clients that go one way.
type trunk struct {
	dialled chan struct{} // closed when the rest is set
	session *mux.Session
	err     error
}

// Forward implements routing.Mesh.
func (p *Part) Forward(ctx context.Context, node uint64, f *broker.Forwarded) (net.Conn, error) {
	machine := p.mesh.Machine(node)
	if p.Level() < muxLevel {
		if err := quota.Spare(); err != nil {
			return nil, err
		}
		return p.mesh.Open(ctx, machine, request{Client: f})
	}
	w := way{node, p.mesh.Via(machine)}
	found, known := p.trunks.LoadOrStore(w, &trunk{dialled: make(chan struct{})})
	t := found.(*trunk)
	if !known {
		go p.runTrunk(t, w, machine)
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
	return st, nil
}

func (p *Part) runTrunk(t *trunk, w way, machine uint64) {
	defer p.trunks.CompareAndDelete(w, t)
	conn, err := p.dialTrunk(w.node, machine)
	if t.err = err; err == nil {
		t.session = mux.New(conn)
	}
	if close(t.dialled); err == nil {
		defer context.AfterFunc(p.stop, func() { _ = conn.Close() })()
		p.trunkEnded(conn, t.session.Run(nil))
	}
}

func (p *Part) dialTrunk(node, machine uint64) (net.Conn, error) {
	if node != p.node.Node() {
		return p.mesh.Open(p.stop, machine, request{Clients: true})
	}
	here, there := net.Pipe() // a session has moved to the node that proxies its client
	go p.serveClients(there)
	return here, nil
}

// serveClients serves the other end of a trunk.
func (p *Part) serveClients(conn net.Conn) {
	p.trunkEnded(conn, mux.New(conn).Run(func(request []byte, st *mux.Stream) {
		go func() { // hooks may wait
			var f broker.Forwarded
			if json.Unmarshal(request, &f) != nil {
				_ = st.Close()
				return
			}
			p.b.AcceptForwarded(&f, st)
		}()
	}))
}

func (p *Part) trunkEnded(conn net.Conn, err error) {
	if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) &&
		!errors.Is(err, io.ErrClosedPipe) {
		p.log.Info(fmt.Sprintf("cluster: the connection for proxied clients with %s has ended: %v",
			conn.RemoteAddr(), err))
	}
}
