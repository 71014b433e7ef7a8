package cluster

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clock"
)

// drainer drains the broker while the list of members marks this node as leaving, or lacks it.
type drainer struct {
	log     *slog.Logger
	stop    context.Context
	spawn   func(func()) // It starts a goroutine for which Part.Close waits.
	members *memberList
	broker  interface {
		Drain(ctx context.Context, over time.Duration)
		Resume()
	}
	// isEmpty reports whether the last client and the last replica have left this node.
	isEmpty func() bool
	// handOver gives the other nodes the list of offline clients, which only this one has. It may
	// be nil.
	handOver func(context.Context) error

	// hasHandedOver is set when handOver has returned in the current drain. Until then the node
	// reports About.HandsOver, which keeps the others from removing it.
	hasHandedOver atomic.Bool

	mu     sync.Mutex         // guards cancel
	cancel context.CancelFunc // ends the current drain; nil: there is none
}

// follow begins or ends the drain, according to this node's entry in a new list of the members. A
// node that is removed stays drained.
func (d *drainer) follow(all []replica.Member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// A removed node counts as leaving, with no time over which to spread the disconnects.
	me := replica.Member{Leaving: d.members.isRemoved(all)}
	i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == d.members.self })
	if i >= 0 && !me.Leaving {
		me = all[i]
	}
	switch {
	case me.Leaving && d.cancel == nil:
		ctx, cancel := context.WithCancel(d.stop)
		d.cancel = cancel
		d.log.Info("cluster: this node is draining, and refuses new clients")
		d.hasHandedOver.Store(false)
		d.spawn(func() { d.drain(ctx, me.Over) })
		d.spawn(func() { d.finish(ctx) })
	case !me.Leaving && d.cancel != nil:
		d.cancel()
		d.cancel = nil
		d.broker.Resume()
		d.log.Info("cluster: this node accepts clients again")
	}
}

// drain has the broker disconnect and refuse clients until ctx ends. If the drain was taken back
// before this goroutine began, that has resumed the broker too early, so drain does it again.
func (d *drainer) drain(ctx context.Context, over time.Duration) {
	d.broker.Drain(ctx, over)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cancel == nil {
		d.broker.Resume()
	}
}

// finish polls until this node is empty, so that no client can still go offline here. It then hands
// over the list of its offline clients, unless it is removed already. It gives up if the drain is
// cancelled.
func (d *drainer) finish(ctx context.Context) {
	clock.Poll(ctx, stateInterval, d.isEmpty)
	if ctx.Err() != nil {
		return
	}
	if d.handOver != nil && !d.members.isRemoved(d.members.all()) {
		if err := d.handOver(ctx); err != nil && ctx.Err() == nil {
			d.log.Error("cluster: other nodes do not list the offline clients of this one: " +
				err.Error())
		}
	}
	// This allows the removal of the node, also if the handover has failed.
	d.hasHandedOver.Store(ctx.Err() == nil)
}
