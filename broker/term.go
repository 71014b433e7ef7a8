package broker

import (
	"context"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/store"
)

func (m *member) termOf(sub *subscriber) *ownership.Term {
	if sub.Ref() == 0 {
		return nil
	}
	return m.shards.Term(sub.Ref().Shard())
}

// Shards returns the shards whose stored sessions this broker of a cluster has, and a number that
// grows with each change of them. Without a cluster it is 0.
func (b *Broker) Shards() (owned store.ShardSet, version uint64) { return b.cluster.shards.Get() }

// RunOnOne calls run on one broker of a cluster at a time: on the one that has the stored session
// of a client id. There, and only there, run can open the stored mailbox with this ID. If another
// broker gets the session, the context of run ends, and RunOnOne there calls run. So each broker of
// the cluster must call RunOnOne.
//
//	b.RunOnOne(ctx, "$flow/totals", func(ctx context.Context) {
//		c, err := b.Consume(ctx, broker.MailboxOptions{ID: "$flow/totals", Stored: true, ...})
//		...
//	})
//
// A broker may notice late that another one has the session. What a [Consumer] commits then has no
// effect.
//
// RunOnOne returns when ctx ends and run has returned. If run returns earlier, it is called again
// only after another broker had the session. A broker without a cluster calls run once, with ctx.
func (b *Broker) RunOnOne(ctx context.Context, id string, run func(ctx context.Context)) {
	b.mode.runOnOne(ctx, id, run)
}

func (m *member) runOnOne(ctx context.Context, id string, run func(context.Context)) {
	m.shards.RunWhileOwned(ctx, store.ShardOf(id), run)
}
