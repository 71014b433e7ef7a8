package broker

import (
	"time"

	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }

// resumeExpiry sets when a session ends, from the date that the store has, which may be zero. If
// that is unbelievably long ago, the interval begins again.
func (a *away) resumeExpiry(date time.Time, interval time.Duration) {
	if date.IsZero() {
		return
	}
	a.due, a.recorded = clock.Instant(date), date.UnixNano()
	if now := time.Now(); now.Sub(a.due) > clock.Unbelievable {
		a.due, a.recorded, a.unsaved = now.Add(interval), 0, true
	}
	a.since = a.due.Add(-interval)
}

// resumeWill sets when the will is due, from the date that the store has.
func (a *away) resumeWill(date time.Time) {
	w, now := a.will, time.Now()
	w.At = clock.Instant(date)
	longest := w.Delay
	if a.moving.Load() {
		// The will of a session that has moved here waits this long for its connection to follow.
		longest = max(longest, relay.GraceSeconds)
	}
	if w.Delay > 0 && now.Sub(w.At) > clock.Unbelievable {
		w.At, a.unsaved = now.Add(seconds(w.Delay)), true
	} else if latest := now.Add(seconds(longest)); w.At.After(latest) {
		w.At = latest // the clock is behind
	}
}

// loadJumps reads what the store knows about the jumps of the clock in earlier runs.
func (b *Broker) loadJumps() error {
	if b.mode.inCluster() {
		return b.calendar.LoadSkips(b.store)
	}
	b.calendar.Now()
	pending, err := b.calendar.Load(b.store)
	// These are jumps of the clock that the last process had no time to apply to sessions.
	if len(pending) > 0 {
		b.sessions.catchUp(pending)
	}
	return err
}

// followClock gives the store the deadlines of all sessions again, after the clock was set.
func (st *sessionTable) followClock(by time.Duration) {
	if event := st.options.Load().Events.ClockSet; event != nil {
		event(by)
	}
	for shard := range store.AllShards.All {
		st.mode.storeSkips(shard)
	}
	st.moveDeadlines(func(a *away) {
		interval, date := a.due.Sub(a.since), time.Unix(0, a.recorded)
		// The store's date is from another run, and this clock may be the first that fits it: the
		// one before was behind it, or ahead.
		fits := a.since.After(time.Now()) || by < 0 && !date.Add(-interval).After(clock.Now())
		if a.recorded != 0 && fits {
			a.resumeExpiry(date, interval)
		} else {
			a.unsaved = true
		}
	})
}

// catchUp moves the deadlines for jumps that the last process had no time to follow. A session that
// it has moved already may get more time.
func (st *sessionTable) catchUp(jumps []clock.Jump) {
	st.moveDeadlines(func(a *away) {
		for _, j := range jumps {
			by, from := time.Duration(j.By)*time.Millisecond, clock.Instant(time.UnixMilli(j.From))
			// A deadline moves if its client left before the jump. After a jump back, the date at
			// which it left must also lie in the future.
			moves := func(left time.Time) bool {
				return !left.After(from) && (by > 0 || left.After(time.Now()))
			}
			if a.recorded != 0 && moves(a.since) {
				a.since, a.due, a.unsaved = a.since.Add(by), a.due.Add(by), true
			}
			if w := a.will; w != nil && by > 0 && moves(w.At.Add(-seconds(w.Delay))) {
				a.resumeWill(clock.Date(w.At).Add(by))
				a.unsaved = true
			}
		}
	})
}

// moveDeadlines calls change for each offline session that has a deadline, and stores the result if
// change has set unsaved. It waits for the store.
func (st *sessionTable) moveDeadlines(change func(*away)) {
	h := st.calendar.History()
	var all []*subscriber
	for shard := range store.Shards {
		var last <-chan error
		all = st.Part(all, shard, store.Shards)
		for _, sub := range all {
			if sub.away.Load() == nil || !st.Hold(sub) {
				continue
			}
			if old := sub.away.Load(); old != nil && !old.next().IsZero() && st.mode.owns(sub) {
				a := old.clone() // operators may read the old one
				change(a)
				st.setTimer(sub, time.Time{})
				sub.away.Store(a)
				if a.unsaved {
					last = st.saveDeadlines(sub, a)
				}
				st.setTimer(sub, a.next())
			}
			st.Release(sub)
		}
		if last != nil && st.awaitStore(last) != nil {
			h = nil // the next start tries again
		}
	}
	// The calendar notes that the stored deadlines have followed the jumps in h.
	st.calendar.Settle(h)
}

// clone returns a copy that is not in the timers.
func (a *away) clone() *away {
	c := &away{
		will: a.will, unsaved: a.unsaved, recorded: a.recorded, due: a.due, since: a.since,
		cause: a.cause, username: a.username, counted: a.counted, restored: a.restored,
		knowsUser: a.knowsUser,
	}
	c.moving.Store(a.moving.Load())
	c.tally.Store(a.tally.Load())
	c.leftAt.Store(a.leftAt.Load())
	return c
}

// saveDeadlines gives the store the deadlines of an offline session, as dates by the present clock.
// The channel gets the result. The caller holds sub.
func (st *sessionTable) saveDeadlines(sub *subscriber, a *away) <-chan error {
	a.unsaved, a.recorded = false, 0
	expiry := uint32(store.ExpiryNever)
	if !a.due.IsZero() {
		// The largest value means "never", so a real interval stays below it.
		expiry = min(uint32(a.due.Sub(a.since).Round(time.Second)/time.Second), expiry-1)
	}
	bt := st.newBatch()
	defer bt.finish(nil)
	a.stageDetach(bt, sub, expiry)
	done := make(chan error, 1)
	bt.commit.then = func(err error) { done <- err }
	return done
}

// noteAbsence gives a date to an absence whose beginning the store does not know, as after a crash.
// It counts from now, and outlasts the next restart.
func (st *sessionTable) noteAbsence(sub *subscriber) {
	isUndated := func(a *away) bool { return a != nil && a.since.IsZero() && a.leftAt.Load() == 0 }
	if !isUndated(sub.away.Load()) || !st.Hold(sub) {
		return
	}
	defer st.Release(sub)
	if a := sub.away.Load(); isUndated(a) && st.mode.owns(sub) {
		a.leftAt.Store(st.dates().Now)
		st.saveDeadlines(sub, a)
	}
}

// stageDetach stages that the client has left, with the dates of the deadlines.
func (a *away) stageDetach(bt *batch, sub *subscriber, expiry uint32) {
	since, willAt := a.since, time.Time{}
	if since.IsZero() {
		since = bt.now
	}
	if a.will != nil {
		willAt = a.will.At
	}
	bt.stage().Detach(sub.Ref(), clock.Date(since), expiry, clock.Date(willAt))
}

// isJumpOfOwnDates reports whether stored dates are from the clock that has jumped. Most dates in a
// cluster are from other clocks, and all are until the broker gains a shard.
func (b *Broker) isJumpOfOwnDates(by time.Duration) bool {
	return by > 0 && b.cluster.shards.HasEverGained() || !b.mode.inCluster()
}

// AcceptedAt returns when the broker has accepted a message, or zero if that is not known. Unlike
// the method of the message, it gives time.Since the right age even if the clock was set meanwhile.
func (b *Broker) AcceptedAt(m *store.Message) time.Time {
	if m.Accepted == 0 {
		return time.Time{}
	}
	_, now := b.calendar.Now()
	return clock.Instant(time.UnixMilli(b.calendar.History().Correct(m.Accepted, now)))
}

// AgeOf returns how much time has certainly passed since a date of this broker, in milliseconds
// since 1970, such as store.Message.Accepted. Decide by it what is too old to keep. It leaves out
// each jump of the clock, and a downtime of more than a year, because both may be mistakes. It is 0
// for the date 0.
func (b *Broker) AgeOf(date int64) time.Duration { return b.dates().AgeOf(date) }
