package cluster

import (
	"context"
	"net"

	"github.com/uniomq/unio/broker"
)

// Send implements cluster.Mesh.
func (p *Part) Send(run uint64, frame []byte) {
	if run != p.router.Node() {
		p.mesh.Send(run, frame)
		return
	}
	p.self.Put(frame)
}

// Forward implements routing.Mesh. It connects a client with the owner of its session.
func (p *Part) Forward(ctx context.Context, run uint64, f *broker.Forwarded) (net.Conn, error) {
	return p.trunks.forward(ctx, run, f)
}

// loop gives the node what it has sent to itself.
func (p *Part) loop() {
	for frames := p.self.Take(nil); len(frames) > 0; frames = p.self.Take(frames) {
		if err := p.router.Receive(p.router.Node(), frames...); err != nil {
			p.failed(err)
		}
	}
}

// Up implements mesh.Handler.
func (p *Part) Up(node uint64) { p.router.Up(node) }

// Down implements mesh.Handler.
func (p *Part) Down(node uint64) { p.router.Down(node) }

// Receive implements mesh.Handler.
func (p *Part) Receive(node uint64, frames ...[]byte) error {
	return p.router.Receive(node, frames...)
}

// ReceiveLog implements mesh.Handler.
func (p *Part) ReceiveLog(_ uint64, frame []byte) { p.replica.Receive(frame) }

// Unreachable implements mesh.Handler.
func (p *Part) Unreachable(id uint64) { p.replica.Unreachable(id) }
