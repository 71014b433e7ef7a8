package broker

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// calendar notices when the clock of the machine is set. In memory the deadlines of sessions are
// instants, which that does not affect (see package clock). The store has dates: after a jump those
// of sessions are written again (deadlines.go). Messages never change, so their dates are corrected
// when they are used, by a history of jumps that is in the store, too. ADR 70 tells why.
type calendar struct {
	skew    atomic.Int64 // clock.Skew after the last jump
	history atomic.Pointer[clock.History]
	jumped  atomic.Int64 // the sum of the jumps that runTimers has not handled yet

	mu    sync.Mutex  // held while history is replaced
	store store.Store // nil: the history is not stored, or was not read yet
}

// The place of the history in the store.
const clockTable, clockKey = clock.Table, "jumps"

func (c *calendar) init() {
	now := time.Now()
	c.skew.Store(int64(clock.Skew(now)))
	c.history.Store(clock.Begin(nil, clock.Shown(now).UnixMilli()))
}

// jump returns how far the clock was set since the last jump that is known, or 0.
func (c *calendar) jump(now time.Time) time.Duration {
	if by := clock.Skew(now) - time.Duration(c.skew.Load()); by.Abs() >= clock.Tolerance {
		return by
	}
	return 0
}

// now returns the present instant, and its date in milliseconds since 1970. If the clock was set,
// the store gets the jump before anything that has a later date.
func (b *Broker) now() (instant time.Time, date int64) {
	for now := time.Now(); ; now = b.noteJump() {
		if date = clock.Shown(now).UnixMilli(); b.calendar.jump(now) == 0 {
			return now, date
		}
	}
}

// noteJump reads the clock again, and records a jump if there still is one.
func (b *Broker) noteJump() time.Time {
	c := &b.calendar
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	by := c.jump(now)
	if by == 0 {
		return now
	}
	// Most dates in a cluster are from other clocks, and all are until the broker gains a shard.
	if by > 0 && b.cluster.shards.hasEverGained() || !b.mode.sharesStore() {
		c.replace(c.history.Load().With(by.Milliseconds(), clock.Shown(now).UnixMilli()))
	}
	c.skew.Add(int64(by))
	c.jumped.Add(int64(by))
	b.timers.wake()
	b.sweep.expect(0)
	return now
}

// replace sets the history, and gives it to the store. The caller holds mu.
func (c *calendar) replace(h *clock.History) {
	c.history.Store(h)
	if c.store == nil {
		return
	}
	tx := &store.Tx{Wait: true, Done: func(error) {}} // a store that fails says so itself
	data, err := clock.Version.Marshal(h)
	if err == nil && tx.Put(clockTable, clockKey, data) == nil {
		c.store.Commit(tx)
	}
}

// load reads the jumps of earlier runs. It returns those that are pending, also of this run.
func (c *calendar) load(s store.Store) (pending []clock.Jump, err error) {
	var stored clock.History
	data, found, err := s.Get(clockTable, clockKey)
	if err == nil && found {
		err = clock.Version.Unmarshal(data, &stored)
	}
	if err != nil {
		return nil, fmt.Errorf("read the jumps of the clock: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	own := c.history.Load().Jumps
	h := clock.Begin(stored.Jumps, clock.Now().UnixMilli())
	if len(own) > 0 {
		h = clock.Begin(stored.Jumps, own[0].Start)
	}
	for _, j := range own {
		h = h.With(j.By, j.From+j.By)
	}
	c.history.Store(h)
	if c.store = s; !slices.Equal(h.Jumps, stored.Jumps) {
		c.replace(h)
	}
	settled := func(j clock.Jump) bool { return !j.Pending }
	return slices.DeleteFunc(slices.Clone(h.Jumps), settled), nil
}

// settle records that the stored sessions have dates by the clock of h, unless it has jumped again.
func (c *calendar) settle(h *clock.History) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.history.Load() == h {
		c.replace(h.Settled())
	}
}

// expires returns Expires of a message by the present clock, whose date is now.
func (b *Broker) expires(m *store.Message, now int64) int64 {
	if m.Expires == 0 || m.Accepted == 0 {
		return m.Expires
	}
	return m.Expires + b.calendar.history.Load().Correct(m.Accepted, now) - m.Accepted
}

// expired is store.Message.Expired by the present clock, whose date is now.
func (b *Broker) expired(m *store.Message, now int64) bool {
	if m.Expires == 0 || now < b.expires(m, now) {
		return false
	}
	_, now = b.now() // the clock may have been set back since the caller has read it
	return now >= b.expires(m, now)
}

// AcceptedAt returns when the broker has accepted a message, or zero if that is not known. Unlike
// the method of the message, it gives time.Since the right age even if the clock was set meanwhile.
func (b *Broker) AcceptedAt(m *store.Message) time.Time {
	if m.Accepted == 0 {
		return time.Time{}
	}
	_, now := b.now()
	return clock.Instant(time.UnixMilli(b.calendar.history.Load().Correct(m.Accepted, now)))
}
