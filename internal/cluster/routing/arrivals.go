package routing

import (
	"context"
	"slices"
	"time"
)

// AwaitArrivals waits until the owner of a shard has all messages that this node has had for it so
// far, also those in outboxes. It fails only if ctx ends.
func (n *Node) AwaitArrivals(ctx context.Context, shard byte) error {
	o := n.outbound
	var last uint64
	// A transfer is a message on its way. Transfers are numbered in order, so those that begin
	// later are not waited for.
	o.locked(func() { last = o.lastSequence })
	for o.hasTransfersUpTo(shard, last) {
		select {
		case <-time.After(flushPoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// hasTransfersUpTo reports whether a shard lacks a transfer up to a sequence number. The caller
// holds no lock.
func (o *outbound) hasTransfersUpTo(shard byte, sequence uint64) (owes bool) {
	isEarlier := func(t *transfer) bool { return t.sequence <= sequence }
	// The stream of a shard keeps each transfer until the owner has accepted it.
	o.locked(func() { owes = slices.ContainsFunc(o.shardStreams[shard].transfers, isEarlier) })
	return owes
}
