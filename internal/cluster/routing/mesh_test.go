package routing_test

import (
	"context"
	"errors"
	stdnet "net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/testkit/memnet"
)

// net is the network between the nodes.
type net struct {
	*chance
	t     *testing.T
	mu    sync.Mutex
	ports map[uint64]*port
	sent  int // bytes of the frames of nodes
}

// port is the cluster.Mesh of one node.
type port struct {
	net   *net
	b     *broker.Broker
	node  *routing.Node
	id    uint64
	out   map[uint64]*wire     // to other nodes; net.mu guards it
	delay atomic.Int64         // how long its frames take in addition
	mute  atomic.Pointer[port] // gets none of its frames

	replica *replica.Replica // nil: the shards have no logs of their own
	machine uint64           // of replica
}

// wire carries frames in one direction.
type wire struct {
	from, to *port
	mu       sync.Mutex
	more     sync.Cond
	frames   []frame
	cut      bool
	bytes    int          // of frames
	delay    atomic.Int64 // as in port
	most     int          // that bytes has been
	ended    chan struct{}
	streams  []stdnet.Conn // of proxied clients; net.mu guards it
}

// frame is for a Node, or for a Replica.
type frame struct {
	data       []byte
	forReplica bool
}

// Send implements cluster.Mesh.
func (p *port) Send(to uint64, data []byte) {
	p.net.mu.Lock()
	w := p.out[to]
	p.net.sent += len(data)
	p.net.mu.Unlock()
	if w == nil || w.to != p.mute.Load() {
		w.put(frame{data: data})
	}
}

// Forward implements cluster.Mesh.
func (p *port) Forward(
	_ context.Context, node uint64, f *broker.Forwarded,
) (stdnet.Conn, error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	w := p.out[node]
	if w == nil || p.net.ports[node] == nil {
		return nil, errors.New("it is down")
	}
	here, there := memnet.Pipe()
	w.streams = append(w.streams, here)
	go w.to.b.AcceptForwarded(f, there)
	return here, nil
}

// sendReplica is Send for a frame of a Replica.
func (p *port) sendReplica(machine uint64, data []byte) {
	p.net.mu.Lock()
	var to *wire
	for _, w := range p.out {
		if w.to.machine == machine {
			to = w
		}
	}
	p.net.mu.Unlock()
	to.put(frame{data, true})
}

func (w *wire) put(f frame) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.frames = append(w.frames, f)
	w.bytes += len(f.data)
	w.most = max(w.most, w.bytes)
	w.more.Signal()
}

// carry delivers frames until the link is cut.
func (w *wire) carry() {
	defer close(w.ended)
	n := w.from.net
	for {
		w.mu.Lock()
		for len(w.frames) == 0 && !w.cut {
			w.more.Wait()
		}
		frames, cut := w.frames, w.cut
		w.frames, w.bytes = nil, 0
		w.mu.Unlock()
		if cut {
			return
		}
		if w.from != w.to {
			pause(n.within(2*time.Millisecond) + time.Duration(w.from.delay.Load()+w.delay.Load()))
		}
		for _, f := range frames {
			if f.forReplica {
				w.to.replica.Receive(f.data)
				continue
			}
			if !routing.IsPulse(f.data) { // These are no steps of a message.
				n.step()
			}
			if err := w.to.node.Receive(w.from.id, f.data); err != nil {
				n.t.Errorf("receive: %v", err)
			}
		}
	}
}

// link connects two nodes, or a node with itself.
func (n *net) link(a, b *port) {
	wires := []*wire{{from: a, to: b, ended: make(chan struct{})}}
	if a != b {
		wires = append(wires, &wire{from: b, to: a, ended: make(chan struct{})})
	}
	n.mu.Lock()
	for _, w := range wires {
		w.more.L = &w.mu
		w.from.out[w.to.id] = w
	}
	n.mu.Unlock()
	a.node.Up(b.id)
	if a != b {
		b.node.Up(a.id)
	}
	for _, w := range wires {
		go w.carry()
	}
}

// cut ends a link. Both nodes notice that, each at another time.
func (n *net) cut(a, b *port) {
	n.mu.Lock()
	there, back := a.out[b.id], b.out[a.id]
	n.mu.Unlock()
	if there == nil || back == nil {
		return
	}
	var noticed sync.WaitGroup
	for _, w := range []*wire{there, back} {
		w.mu.Lock()
		w.cut = true
		w.more.Signal()
		w.mu.Unlock()
		noticed.Go(func() {
			pause(n.within(grace / 2))
			<-w.ended
			w.to.node.Down(w.from.id)
			if w.to.replica != nil {
				w.to.replica.Unreachable(w.from.machine)
			}
		})
	}
	noticed.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range slices.Concat(there.streams, back.streams) {
		_ = s.Close()
	}
	delete(a.out, b.id)
	delete(b.out, a.id)
}

// join links a new node with all others and with itself.
func (n *net) join(p *port) {
	n.mu.Lock()
	var others []*port
	for _, o := range n.ports {
		others = append(others, o)
	}
	n.ports[p.id] = p
	n.mu.Unlock()
	n.link(p, p)
	for _, o := range others {
		n.link(p, o)
	}
}

// leave removes a node that has ended. Nobody hears from it any more.
func (n *net) leave(p *port) {
	n.mu.Lock()
	delete(n.ports, p.id)
	var others []*port
	for _, o := range n.ports {
		others = append(others, o)
	}
	n.mu.Unlock()
	var all sync.WaitGroup
	for _, o := range others {
		all.Go(func() { n.cut(p, o) })
	}
	all.Wait()
}

// end ends the link of a node with itself, after leave.
func (p *port) end() {
	p.net.mu.Lock()
	w := p.out[p.id]
	p.net.mu.Unlock()
	w.mu.Lock()
	w.cut = true
	w.more.Signal()
	w.mu.Unlock()
	<-w.ended
}
