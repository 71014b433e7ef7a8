package cluster

import (
	"context"
	"net"
	"time"

	"github.com/uniomq/unio/broker"
)

// Send implements routing.Mesh.
func (p *Part) Send(run uint64, frame []byte) {
	if run != p.router.Node() {
		p.mesh.Send(run, frame)
		return
	}
	p.loopback.Put(frame)
}

// Forward implements routing.Mesh. It connects a client with the owner of its session.
func (p *Part) Forward(ctx context.Context, run uint64, f *broker.Forwarded) (net.Conn, error) {
	return p.trunks.forward(ctx, run, f)
}

// isReplaced is routing.Options.IsReplaced.
func (p *Part) isReplaced(run uint64) bool {
	return run != p.router.Node() && p.mesh.NodeOf(run) == 0
}

// deliverLoopback gives the router the frames that it has sent to this node, until Close.
func (p *Part) deliverLoopback() {
	for frames := p.loopback.Take(nil); len(frames) > 0; frames = p.loopback.Take(frames) {
		if err := p.router.Receive(p.router.Node(), frames...); err != nil {
			p.failed(err)
		}
	}
}

// Up implements mesh.Handler.
func (p *Part) Up(run uint64) {
	p.linksChanged.Store(new(time.Now()))
	p.router.Up(run)
}

// Down implements mesh.Handler.
func (p *Part) Down(run uint64) {
	p.linksChanged.Store(new(time.Now()))
	p.router.Down(run)
}

// LastOutOfReach returns when this node has last lacked a link to a member. That is now while it
// lacks one, and the zero time if it never has.
func (p *Part) LastOutOfReach() time.Time {
	if nodes, linked, _ := p.Counts(); linked < nodes {
		return time.Now()
	}
	if changed := p.linksChanged.Load(); changed != nil {
		return *changed
	}
	return time.Time{}
}

// Grace returns Timeouts.Grace.
func (p *Part) Grace() time.Duration { return p.Timeouts.Grace }

// Receive implements mesh.Handler.
func (p *Part) Receive(run uint64, frames ...[]byte) error {
	return p.router.Receive(run, frames...)
}

// ReceiveLog implements mesh.Handler.
func (p *Part) ReceiveLog(_ uint64, frame []byte) { p.replica.Receive(frame) }

// Unreachable implements mesh.Handler.
func (p *Part) Unreachable(id uint64) { p.replica.Unreachable(id) }
