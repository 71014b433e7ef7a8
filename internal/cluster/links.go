package cluster

// Send implements cluster.Mesh.
func (p *Part) Send(to uint64, frame []byte) {
	if to != p.node.Node() {
		p.mesh.Send(to, frame)
		return
	}
	p.self.Put(frame)
}

// loop gives the node what it has sent to itself.
func (p *Part) loop() {
	for frames := p.self.Take(nil); len(frames) > 0; frames = p.self.Take(frames) {
		if err := p.node.Receive(p.node.Node(), frames...); err != nil {
			p.failed(err)
		}
	}
}

// Up implements mesh.Handler.
func (p *Part) Up(node uint64) { p.node.Up(node) }

// Down implements mesh.Handler.
func (p *Part) Down(node uint64) { p.node.Down(node) }

// Receive implements mesh.Handler.
func (p *Part) Receive(node uint64, frames ...[]byte) error {
	return p.node.Receive(node, frames...)
}

// ReceiveLog implements mesh.Handler.
func (p *Part) ReceiveLog(_ uint64, frame []byte) { p.replica.Receive(frame) }

// Unreachable implements mesh.Handler.
func (p *Part) Unreachable(machine uint64) { p.replica.Unreachable(machine) }
