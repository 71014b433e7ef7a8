// Package calendar notices when the clock of the machine is set.
//
// In memory the deadlines of sessions are instants, which that does not affect (see package clock).
// The store has dates, so after a jump the broker writes those of sessions again. Messages never
// change, so their dates are corrected when they are used, by a history of jumps that is in the
// store, too. ADR 70 has the reasons.
package calendar

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// A Calendar may be used by any goroutine.
type Calendar struct {
	// AffectsMessages reports whether stored dates need a correction for a jump, and Jumped is
	// called after each jump. Both are called under the lock, so they must not wait.
	AffectsMessages func(by time.Duration) bool
	Jumped          func()

	skew      atomic.Int64 // This is clock.Skew after the last jump.
	history   atomic.Pointer[clock.History]
	unhandled atomic.Int64 // This is the sum of the jumps since TakeJump.

	mu    sync.Mutex  // It is held while history is replaced.
	store store.Store // It is nil until Load, and in a cluster.

	lastRun int64 // This is the argument of Reset.
}

// The place of the history in the store.
const clockTable, clockKey = clock.Table, "jumps"

// Reset begins a history without jumps, with the clock as it is now. lastRun may be zero. It counts
// unless Load finds a date.
func (c *Calendar) Reset(lastRun time.Time) {
	now := time.Now()
	c.lastRun = max(lastRun.UnixMilli(), 0)
	c.skew.Store(int64(clock.Skew(now)))
	c.history.Store(clock.Begin(clock.History{Seen: c.lastRun}, clock.Shown(now).UnixMilli()))
}

// History returns the jumps that are known.
func (c *Calendar) History() *clock.History { return c.history.Load() }

// TakeJump returns how far the clock was set since the last call. It calls Now first, which records
// a jump that nobody has noticed yet.
func (c *Calendar) TakeJump() time.Duration {
	c.Now()
	return time.Duration(c.unhandled.Swap(0))
}

// jump returns how far the clock was set since the last jump that is known, or 0.
func (c *Calendar) jump(now time.Time) time.Duration {
	if by := clock.Skew(now) - time.Duration(c.skew.Load()); by.Abs() >= clock.Tolerance {
		return by
	}
	return 0
}

// Now returns the present instant, and its date in milliseconds since 1970. If the clock was set,
// the store gets the jump before anything that has a later date.
func (c *Calendar) Now() (instant time.Time, date int64) {
	for now := time.Now(); ; now = c.noteJump() {
		date = clock.Shown(now).UnixMilli()
		if c.jump(now) == 0 {
			return now, date
		}
	}
}

// noteJump reads the clock again, and records a jump if there still is one.
func (c *Calendar) noteJump() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	by := c.jump(now)
	if by == 0 {
		return now
	}
	if c.AffectsMessages(by) {
		c.replace(c.history.Load().With(by.Milliseconds(), clock.Shown(now).UnixMilli()))
	}
	c.skew.Add(int64(by))
	c.unhandled.Add(int64(by))
	c.Jumped()
	return now
}

// replace sets the history, and gives it to the store. The caller holds mu.
func (c *Calendar) replace(h *clock.History) {
	c.history.Store(h)
	if c.store != nil {
		put(c.store, clockKey, h)
	}
}

func put(s store.Store, key string, h *clock.History) {
	tx := &store.Tx{Wait: true, Done: func(error) {}} // A store reports its own failure.
	data, err := clock.Version.Marshal(h)
	if err == nil && tx.Put(clockTable, key, data) == nil {
		s.Commit(tx)
	}
}

// Load joins the stored jumps of earlier runs with those of this run, and keeps the history in s
// from now on. It returns the pending jumps: the stored sessions may still have dates from before
// them.
func (c *Calendar) Load(s store.Store) (pending []clock.Jump, err error) {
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
	stored.Seen = cmp.Or(stored.Seen, c.lastRun)
	own := c.history.Load().Jumps
	h := clock.Begin(stored, c.history.Load().Began())
	for _, j := range own {
		h = h.With(j.By, j.From+j.By)
	}
	c.store = s
	c.replace(h)
	settled := func(j clock.Jump) bool { return !j.Pending || j.Repeated }
	return slices.DeleteFunc(slices.Clone(h.Jumps), settled), nil
}

// NoteDate stores the present date, unless the last one is younger than an age. The next run tells
// by it whether its own clock can be believed.
func (c *Calendar) NoteDate(age time.Duration) {
	_, now := c.Now()
	if now-c.history.Load().Seen < age.Milliseconds() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.history.Load()
	if h := old.Seeing(now); h.Seen != old.Seen {
		c.replace(h)
	}
}

// Settle records that the stored sessions have dates by the clock of h, unless it has jumped again.
func (c *Calendar) Settle(h *clock.History) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.history.Load() == h {
		c.replace(h.Settled())
	}
}

// Expires returns the date at which a message expires by the present clock, whose date is now.
func (c *Calendar) Expires(m *store.Message, now int64) int64 {
	// The message never expires, or it is not known when it was accepted, and so which jumps apply.
	if m.Expires == 0 || m.Accepted == 0 {
		return m.Expires
	}
	return now - c.history.Load().Age(m.Accepted, now) + m.Expires - m.Accepted
}

// HasExpired reports whether the Message Expiry Interval of m has ended by the present clock, whose
// date is now.
func (c *Calendar) HasExpired(m *store.Message, now int64) bool {
	if m.Expires == 0 || now < c.Expires(m, now) {
		return false
	}
	_, now = c.Now() // the clock may have been set back since the caller has read it
	return now >= c.Expires(m, now)
}
