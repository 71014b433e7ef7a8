package broker

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/store"
)

// sweep knows when sweepRetained may find something.
type sweep struct {
	// No retained message expires before this date, in milliseconds since 1970. math.MaxInt64:
	// none expires.
	soonest atomic.Int64
	kick    chan struct{} // wakes sweepRetained when soonest or the options have changed
}

func (s *sweep) init() {
	s.soonest.Store(math.MaxInt64)
	s.kick = make(chan struct{}, 1)
}

func (s *sweep) wake() { kick(s.kick) }

// note is called after m has become a retained message.
func (s *sweep) note(m *store.Message) {
	if m.Expires != 0 {
		s.expect(m.Expires)
	}
}

// expect says that a retained message may expire at a date.
func (s *sweep) expect(date int64) {
	for was := s.soonest.Load(); date < was; was = s.soonest.Load() {
		if s.soonest.CompareAndSwap(was, date) {
			s.wake()
		}
	}
}

// sweepRetained removes expired retained messages, to save memory, at most once in RetainedSweep.
// Clients do not get expired messages, even before they are removed. While accounts count
// messages, it runs as often as a twentieth of a processor allows, up to once a second.
func (b *Broker) sweepRetained() {
	defer b.wg.Done()
	t := time.NewTimer(never)
	defer t.Stop()
	var took time.Duration
	for last := time.Now(); ; {
		t.Stop()
		every, soonest := b.options.Load().RetainedSweep, b.sweep.soonest.Load()
		often := max(time.Second, 20*took)
		if b.ledger.used.Load() && (every <= 0 || often < every) {
			every = often
		}
		if every > 0 && soonest != math.MaxInt64 {
			now, date := b.calendar.Now()
			t.Reset(max(every-now.Sub(last), time.UnixMilli(soonest).Sub(time.UnixMilli(date))))
		}
		select {
		case last = <-t.C:
			b.removeExpired()
			took = time.Since(last)
		case <-b.sweep.kick:
		case <-b.ctx.Done():
			return
		}
	}
}

func (b *Broker) removeExpired() {
	bt := b.newBatch()
	defer bt.finish(nil)
	b.sweep.soonest.Store(math.MaxInt64)
	owned, version := b.Shards()
	b.eachRetained(func(r *retainedMessage) {
		switch m := r.message; {
		case m.Expires == 0:
		case !b.calendar.HasExpired(m, bt.date):
			b.sweep.expect(b.calendar.Expires(m, bt.date))
		case version == 0 || owned.Has(store.ShardOf(m.Topic)):
			b.dropRetained(bt, m)
		default:
			b.forgetRetained(m)
		}
	})
}
