package broker

import (
	"time"

	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/store"
)

// sweepRetained removes expired retained messages, to save memory, at most once in RetainedSweep.
// Clients do not get expired messages, even before they are removed. While accounts count
// messages, it runs as often as a twentieth of a processor allows, up to once a second.
func (b *Broker) sweepRetained() {
	defer b.wg.Done()
	t := time.NewTimer(sessiontable.Never)
	defer t.Stop()
	var took time.Duration
	for last := time.Now(); ; {
		t.Stop()
		every := b.options.Load().RetainedSweep
		soonest, anyExpires := b.retained.NextExpiry()
		often := max(time.Second, 20*took)
		if b.ledger.used.Load() && (every <= 0 || often < every) {
			every = often
		}
		if every > 0 && anyExpires {
			now, date := b.calendar.Now()
			t.Reset(max(every-now.Sub(last), time.UnixMilli(soonest).Sub(time.UnixMilli(date))))
		}
		select {
		case last = <-t.C:
			b.removeExpired()
			took = time.Since(last)
		case <-b.retained.SweeperWakes():
		case <-b.ctx.Done():
			return
		}
	}
}

func (b *Broker) removeExpired() {
	bt := b.newBatch()
	defer bt.finish(nil)
	b.retained.ForgetExpiry()
	owned, version := b.Shards()
	b.retained.Each(func(r *retained.Entry) {
		switch m := r.Message; {
		case m.Expires == 0:
		case !b.calendar.HasExpired(m, bt.date):
			b.retained.ExpectExpiry(b.calendar.Expires(m, bt.date))
		case version == 0 || owned.Has(store.ShardOf(m.Topic)):
			b.dropRetained(bt, m)
		default:
			b.retained.Remove(m)
		}
	})
}
