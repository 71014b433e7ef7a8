package broker

import (
	"context"
	"slices"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Each feed of a connection has a goroutine, which pulls a page whenever little waits for the
// client (feedrun.go). A page takes one of two ways:
//   - At QoS 1 and 2, a stored session gets it through its queue in the store. The same transaction
//     stores the cursor (feedcursor.go), so no message is missed or repeated after any failure.
//   - All other pages wait in memory, and conn.pump sends them as far as there is room.

// feedSet has the feeds of one connection.
type feedSet struct {
	c      *conn
	ctx    context.Context // It ends when the connection begins to close.
	cancel context.CancelFunc
	// attached ends when the connection is gone or gives up its session. No outcome comes later.
	attached context.Context
	detach   context.CancelFunc
	// turn has an element while a goroutine commits for the feeds. One value has the cursors of all
	// of them, so each transaction must know the outcome of the one before.
	turn chan struct{}
	// failed is true after a transaction has failed. Its outcome is unknown, so no cursor may be
	// stored any more. The turn guards it.
	failed bool

	// The lock of the connection guards the fields below.
	running []*runningFeed
	// unsaved is true if the store does not have the current cursors.
	unsaved bool
	// queuedUntil is the ordinal of the newest delivery that a feed may have put into the store's
	// queue, and queuedLarge is true if its page was large.
	queuedUntil uint64
	queuedLarge bool
	// awaited has the messages of acknowledged feeds that have no outcome yet, by ordinal. A
	// session that is not stored has no ordinals, so its deliveries are numbered with lastNumber.
	awaited    map[uint64]awaitedOutcome
	lastNumber uint64
	// early has the outcomes that arrive before a transaction has reported its ordinals. It is nil
	// while no such transaction is in progress.
	early map[uint64]error
}

// awaitedOutcome says who gets the outcome of a delivery.
type awaitedOutcome struct {
	feed  *runningFeed
	done  func(index int, outcome error)
	index int
}

// feedsOf returns the feeds of c, or nil if it never had one. The caller holds the lock of c.
func feedsOf(c *conn) *feedSet {
	if c.waits == nil {
		return nil
	}
	return c.waits.feeds
}

// withFeeds returns the feeds of c, and makes the set first if necessary.
func withFeeds(c *conn) *feedSet {
	c.Lock()
	defer c.Unlock()
	w := c.withWaits()
	if w.feeds == nil {
		s := &feedSet{c: c, turn: make(chan struct{}, 1), awaited: make(map[uint64]awaitedOutcome)}
		s.attached, s.detach = context.WithCancel(c.b.ctx)
		s.ctx, s.cancel = context.WithCancel(s.attached)
		if c.phase > session.Live {
			s.detach()
		}
		w.feeds = s
	}
	return w.feeds
}

// find returns the feed with this filter, or nil. s may be nil. The caller holds the lock.
func (s *feedSet) find(filter string) *runningFeed {
	if s != nil {
		for _, f := range s.running {
			if f.subscription.Filter == filter {
				return f
			}
		}
	}
	return nil
}

// remove stops the feed with this filter, and returns its description, or nil. s may be nil. The
// caller holds the lock.
func (s *feedSet) remove(filter string) *Feed {
	f := s.find(filter)
	if f == nil {
		return nil
	}
	s.running = slices.DeleteFunc(s.running, func(other *runningFeed) bool { return other == f })
	s.unsaved = true
	f.cancel()
	f.dropPage()
	// Once the goroutine of the feed has started, that closes the reader.
	if !f.started && f.reader != nil {
		f.reader.Close()
	}
	return f.feed
}

// startFeeds starts the goroutines of the feeds that have none yet.
func startFeeds(c *conn) {
	c.Lock()
	defer c.Unlock()
	s := feedsOf(c)
	if s == nil {
		return
	}
	for _, f := range s.running {
		if !f.started {
			f.started = true
			c.b.wg.Go(f.run)
		}
	}
}

// stop makes the goroutines of the feeds end. s may be nil.
func (s *feedSet) stop() {
	if s != nil {
		s.cancel()
	}
}

// leaveFeeds ends the feeds of a connection that gives up its session. When it returns, the store
// has their last cursors, and gets no later ones. The caller holds the session.
func leaveFeeds(c *conn) {
	c.Lock()
	s := feedsOf(c)
	c.Unlock()
	if s == nil {
		return
	}
	s.detach()
	s.turn <- struct{}{} // The turn never ends.
	s.saveCursors()
}

// takeTurn waits until the caller may commit. It returns false if ctx ends first, or if an earlier
// transaction has failed.
func (s *feedSet) takeTurn(ctx context.Context) bool {
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if ctx.Err() != nil || s.failed {
		s.endTurn()
		return false
	}
	return true
}

func (s *feedSet) endTurn() { <-s.turn }

// commit commits what stage adds to a batch, and waits until it is durable. It returns the ordinals
// of the deliveries that it has queued. A failure closes the connection. The caller has the turn.
func (s *feedSet) commit(stage func(*batch)) (ordinals []uint64, err error) {
	c := s.c
	done := make(chan error, 1)
	bt := c.b.newBatch()
	tx := bt.stage()
	stage(bt)
	if c.extra != nil {
		// The transaction must fail if this broker has lost the session's shard since CONNECT.
		bt.commit.term = c.extra.term
	}
	if c.Meter != nil {
		bt.commit.charge(c.Meter, bt.grown+commandCost*int64(len(tx.Commands)))
	}
	bt.commit.then = func(err error) {
		ordinals = make([]uint64, 0, len(tx.Commands))
		for i := range tx.Commands {
			if tx.Commands[i].Op == store.Enqueue {
				ordinals = append(ordinals, tx.Commands[i].Ordinal)
			}
		}
		done <- err
	}
	bt.finish(nil)
	err = <-done
	if err != nil {
		s.failed = true
		s.cancel()
		c.Close(reason(err, mqtt.UnspecifiedError))
	}
	return ordinals, err
}

// pump sends the pages that wait in memory, as far as there is room, and wakes the feeds that can
// pull their next page. s may be nil. The caller holds the lock.
func (s *feedSet) pump(bt *batch) {
	if s == nil {
		return
	}
	if s.c.backlog().AwaitsSuback() {
		return // The messages follow SUBACK.
	}
	for _, f := range s.running {
		f.sendPage(bt)
		if f.awaitsSpace && f.pageLimit(bt) > 0 {
			f.awaitsSpace = false
			f.wake()
		}
	}
	if len(s.running) > 1 { // The next feed comes first next time, so that each gets its share.
		first := s.running[0]
		copy(s.running, s.running[1:])
		s.running[len(s.running)-1] = first
	}
}

// hasUnsent reports whether a page waits in memory. s may be nil. The caller holds the lock.
func (s *feedSet) hasUnsent() bool {
	return s != nil && slices.ContainsFunc(s.running, func(f *runningFeed) bool {
		return f.unsent() > 0
	})
}

// acknowledged passes on the client's answer to a delivery, if that is from an acknowledged feed. s
// may be nil. The caller holds the lock.
func (s *feedSet) acknowledged(ordinal uint64, code mqtt.ReasonCode) {
	switch {
	case s == nil:
	case code.Failed():
		s.finished(ordinal, code)
	default:
		s.finished(ordinal, nil)
	}
}

// finished is acknowledged for any outcome.
func (s *feedSet) finished(ordinal uint64, outcome error) {
	if s == nil {
		return
	}
	a, ok := s.awaited[ordinal]
	if !ok {
		if s.early != nil {
			s.early[ordinal] = outcome
		}
		return
	}
	delete(s.awaited, ordinal)
	a.done(a.index, outcome)
	a.feed.awaited--
	if a.feed.awaited == 0 && a.feed.ctx.Err() != nil {
		// The feed has ended, and its goroutine has waited only for this last outcome.
		a.feed.wake()
	}
}

// await notes who gets the outcome of a delivery. The caller holds the lock.
func (s *feedSet) await(ordinal uint64, a awaitedOutcome) {
	s.awaited[ordinal] = a
	a.feed.awaited++
	if outcome, ok := s.early[ordinal]; ok {
		s.finished(ordinal, outcome)
	}
}
