package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// errDrained ends connections of a broker that will leave its cluster.
var errDrained = fmt.Errorf("the broker is drained, so that it can be stopped: %w",
	mqtt.UseAnotherServer)

// errLeaves is errDrained for clients that are told the address of another broker.
var errLeaves = fmt.Errorf("the broker is drained, so that it can be stopped: %w", mqtt.ServerMoved)

// Drain disconnects all clients, evenly spread over a time, and refuses new ones. They connect to
// other brokers of the cluster: see ListenerOptions.Reference. Drain returns when ctx ends.
// Then the broker accepts clients again after Resume.
func (b *Broker) Drain(ctx context.Context, over time.Duration) {
	b.draining.Store(true)
	b.shed(ctx, over, true)
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			// Some clients were just logging in. Stored sessions end here when their shard moves.
			b.shed(ctx, 0, false)
		case <-ctx.Done():
			return
		}
	}
}

// shed disconnects the clients that are there now; those with stored sessions only if stored is
// true.
func (b *Broker) shed(ctx context.Context, over time.Duration, stored bool) {
	var ends []func()
	b.connections.each(func(c *conn) {
		if m := c.movable(); m != nil && m.forwarded {
			return // it follows its session
		}
		if c.proxy() != nil || c.accepted() && c.ns.hasClients() && (stored || c.sub.Ref() == 0) {
			ends = append(ends, func() { c.Close(b.drained(c.ns.door())) })
		}
	})
	began := time.Now()
	for i, end := range ends {
		late := time.NewTimer(
			time.Until(began.Add(over * time.Duration(i) / time.Duration(len(ends)))),
		)
		select {
		case <-late.C:
		case <-ctx.Done():
			late.Stop()
			return
		}
		end()
	}
}

// Resume accepts clients again after Drain.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) Resume() { b.draining.Store(false) }

// Draining reports whether Drain was called last, and not Resume.
func (b *Broker) Draining() bool { return b.draining.Load() }
