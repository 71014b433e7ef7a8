package broker

import (
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// runTimers publishes delayed wills and ends expired sessions when they are due, until the broker
// stops. It also follows jumps of the clock, and sets the timers of shards that were gained.
func (st *sessionTable) runTimers() {
	t := time.NewTimer(time.Hour)
	defer t.Stop()
	for {
		st.watchClock()
		st.calendar.NoteDate(clock.SeenEvery)
		for _, shard := range st.timers.TakeGained() {
			st.mode.storeSkips(shard)
			st.setTimers(shard)
		}
		sub, wait := st.timers.Next(time.Now())
		if sub != nil {
			st.expire(sub.(*subscriber))
			continue
		}
		t.Reset(min(wait, clock.SeenEvery/2))
		select {
		case <-t.C:
		case <-st.timers.Changed():
		case <-st.ctx.Done():
			return
		}
	}
}

// watchClock follows the clock if it was set. Only one goroutine at a time calls it.
func (st *sessionTable) watchClock() {
	if by := st.calendar.TakeJump(); by != 0 {
		st.followClock(by)
	}
}

// setTimers sets the times of the sessions of a shard that this broker has gained.
func (st *sessionTable) setTimers(shard byte) {
	for _, sub := range st.Part(nil, int(shard), store.Shards) {
		if sub.Ref() == 0 || !st.Hold(sub) {
			continue
		}
		// if it has lost the shard, and gains it again, this function is called again
		if away := sub.away.Load(); away != nil && st.mode.owns(sub) {
			st.setTimer(sub, away.next())
		}
		st.Release(sub)
	}
}

// setTimer sets the time at which an offline session needs attention. A zero time removes its
// timer. setTimer does nothing if the client is connected.
func (st *sessionTable) setTimer(sub *subscriber, at time.Time) {
	if away := sub.away.Load(); away != nil {
		st.timers.Set(&away.timer, sub, at)
	}
}

// expire publishes the will of an offline session, or ends the session, if the time for that has
// come. [MQTT-4.1.0-2]
func (st *sessionTable) expire(sub *subscriber) {
	if !st.Hold(sub) {
		return
	}
	defer st.Release(sub)
	away := sub.away.Load()
	if away == nil {
		return
	}
	if sub.expired(time.Now()) {
		st.counters.expired.Add(1)
		st.removeSession(sub, nil)
		return
	}
	if away.unsaved {
		st.saveDeadlines(sub, away)
	}
	st.publishDue(sub)
	st.setTimer(sub, away.next())
}

// publishDue publishes the will of an offline session if its time has come. The caller holds sub.
func (st *sessionTable) publishDue(sub *subscriber) {
	away := sub.away.Load()
	if away != nil && away.will != nil && !time.Now().Before(away.will.At) {
		w := away.will
		away.will = nil
		st.wills.publishWill(w, sub)
	}
}

// next returns the next time at which the offline session needs attention: to save its
// deadlines, to publish its will, or to end. It is zero if there is none.
func (a *away) next() time.Time {
	if a.unsaved {
		return time.Now()
	}
	if a.will != nil && (a.due.IsZero() || a.will.At.Before(a.due)) {
		return a.will.At
	}
	return a.due
}

// expired reports whether the session has reached its expiry time.
func (s *subscriber) expired(now time.Time) bool {
	away := s.away.Load()
	return away != nil && !away.due.IsZero() && !now.Before(away.due)
}
