package clustering

import (
	"net"

	"github.com/uniomq/unio/internal/cluster/mesh"
)

// startMesh makes the mesh. It accepts nobody before p.mesh is set, because its handler uses that.
func (p *Part) startMesh() {
	o, set := p.meshOptions, make(chan struct{})
	o.Listener = held{o.Listener, set}
	p.mesh = mesh.New(o)
	close(set)
}

// held is a listener that waits until a channel is closed.
type held struct {
	net.Listener
	until <-chan struct{}
}

func (l held) Accept() (net.Conn, error) {
	<-l.until
	return l.Listener.Accept()
}
