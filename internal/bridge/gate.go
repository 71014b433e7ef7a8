package bridge

import (
	"context"
	"sync"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/part"
)

// A Gate keeps new bridges from connecting during a start or a reload. A remote broker sends its
// backlog at once, and the streams, queues and flows of the same configuration must get that. The
// Gate is a part of a server, which comes after all of those.
type Gate struct {
	mu        sync.Mutex
	opened    chan struct{} // It is nil while the Gate is open.
	isStarted bool
}

// shut is called when another configuration comes into force. g may be nil.
func (g *Gate) shut() {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
}

// await waits until the Gate is open, or ctx ends. g may be nil.
func (g *Gate) await(ctx context.Context) {
	if g == nil {
		return
	}
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened != nil {
		select {
		case <-opened:
		case <-ctx.Done():
		}
	}
}

func (g *Gate) open(starts bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isStarted = g.isStarted || starts
	if g.isStarted && g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// Prepare implements part.Part.
func (g *Gate) Prepare(*config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() { g.open(false) }}, nil
}

// Start implements part.Part.
func (g *Gate) Start() error {
	g.open(true)
	return nil
}

// Close implements part.Part.
func (*Gate) Close(context.Context) error { return nil }
