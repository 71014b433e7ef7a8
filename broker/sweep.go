package broker

import (
	"time"

	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/store"
)

// sweep removes expired retained messages, to save memory, at most once in RetainedSweep.
// Clients do not get expired messages, even before they are removed. While accounts count
// messages, it runs as often as a twentieth of a processor allows, up to once a second.
func (rm *retainedMessages) sweep() {
	t := time.NewTimer(sessiontable.Never)
	defer t.Stop()
	var took time.Duration
	for last := time.Now(); ; {
		t.Stop()
		every := rm.options.Load().RetainedSweep
		soonest, anyExpires := rm.NextExpiry()
		often := max(time.Second, 20*took)
		if rm.ledger.IsUsed() && (every <= 0 || often < every) {
			every = often
		}
		if every > 0 && anyExpires {
			now, date := rm.calendar.Now()
			t.Reset(max(every-now.Sub(last), time.UnixMilli(soonest).Sub(time.UnixMilli(date))))
		}
		select {
		case last = <-t.C:
			rm.removeExpired()
			took = time.Since(last)
		case <-rm.SweeperWakes():
		case <-rm.ctx.Done():
			return
		}
	}
}

// removeExpired removes the expired retained messages, and notes when the next one expires.
func (rm *retainedMessages) removeExpired() {
	bt := rm.newBatch()
	defer bt.finish(nil)
	rm.ForgetExpiry()
	owned, _ := rm.mode.ownedShards()
	rm.Each(func(r *retained.Entry) {
		switch m := r.Message; {
		case m.Expires == 0:
		case !rm.calendar.HasExpired(m, bt.date):
			rm.ExpectExpiry(rm.calendar.Expires(m, bt.date))
		// Only the owner of the shard changes the store. Other brokers remove their copy in memory.
		case owned.Has(store.ShardOf(m.Topic)):
			rm.remove(bt, m)
		default:
			rm.Remove(m)
		}
	})
}
