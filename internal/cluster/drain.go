package cluster

import (
	"context"
	"slices"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clock"
)

// follow does what the members say about this node. One that is removed stays drained.
func (p *Part) follow(all []replica.Member) {
	p.drainMu.Lock()
	defer p.drainMu.Unlock()
	me := replica.Member{Leaving: p.members.isRemoved(all)}
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == p.identity.NodeID })
	if i >= 0 && !me.Leaving {
		me = all[i]
	}
	switch {
	case me.Leaving && p.undrain == nil:
		ctx, cancel := context.WithCancel(p.stop)
		p.undrain = cancel
		p.log.Info("cluster: this node is draining, and refuses new clients")
		p.hasHandedOver.Store(false)
		p.wg.Go(func() { p.broker.Drain(ctx, me.Over) })
		p.wg.Go(func() { p.finishDrain(ctx) })
	case !me.Leaving && p.undrain != nil:
		p.undrain()
		p.undrain = nil
		p.broker.Resume()
		p.log.Info("cluster: this node accepts clients again")
	}
}

// finishDrain calls Handlers.Drained when the last client and the last replica have left.
func (p *Part) finishDrain(ctx context.Context) {
	isEmpty := func() bool {
		return p.started.Load() && p.replica.Copies() == 0 && p.broker.Stats().Connections == 0
	}
	clock.Poll(ctx, stateInterval, isEmpty)
	if ctx.Err() != nil {
		return
	}
	if p.handlers.Drained != nil && !p.members.isRemoved(p.Members()) {
		if err := p.handlers.Drained(ctx); err != nil && ctx.Err() == nil {
			p.log.Error("cluster: other nodes do not list the offline clients of this one: " + err.Error())
		}
	}
	p.hasHandedOver.Store(ctx.Err() == nil)
}
