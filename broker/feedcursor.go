package broker

import (
	"context"
	"fmt"

	"github.com/uniomq/unio/broker/internal/cursors"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// stageCursors stages the current cursors of all feeds. The caller has the turn.
func (s *feedSet) stageCursors(bt *batch) {
	sub := s.c.sub
	data, count := cursors.Begin(sub.Ref()), 0
	s.c.Lock()
	for _, f := range s.running {
		if f.cursor != nil {
			data = cursors.Append(data, f.subscription.Filter, f.cursor)
			count++
		}
	}
	s.unsaved = false
	s.c.Unlock()
	if count == 0 {
		stageNoCursors(bt, sub)
		return
	}
	_ = bt.stage().Put(cursors.Table, sub.key, data) // The key of each session is short enough.
}

func stageNoCursors(bt *batch, sub *subscriber) { bt.stage().Delete(cursors.Table, sub.key) }

// saveCursors stores the cursors if they have changed. The caller has the turn.
func (s *feedSet) saveCursors() {
	s.c.Lock()
	unsaved := s.unsaved
	s.c.Unlock()
	if unsaved && !s.failed && s.c.sub.Ref() != 0 {
		_, _ = s.commit(s.stageCursors) // It handles a failure.
	}
}

// deleteCursors deletes the cursors of a session that is about to end. The caller holds sub.
func (st *sessionTable) deleteCursors(sub *subscriber) {
	if sub.Ref() != 0 && st.router.hasAnyFeed(sub) {
		bt := st.newBatch()
		defer bt.finish(nil)
		stageNoCursors(bt, sub)
	}
}

// restoreFeeds gives c the feeds of the session that it resumes. They run after startFeeds. The
// caller holds sub.
func restoreFeeds(ctx context.Context, c *conn, sub *subscriber, at store.Attached) error {
	if !c.b.router.hasAnyFeed(sub) {
		return nil
	}
	var stored cursors.Set
	data, found, err := c.b.store.Get(cursors.Table, sub.key)
	if found {
		stored, err = cursors.Decode(data, sub.Ref())
	}
	if err != nil {
		return fmt.Errorf("the positions of its streams: %w: %w", err, mqtt.ServerUnavailable)
	}
	s := withFeeds(c)
	var restored []*runningFeed
	for _, filter := range sub.filters.All() {
		has, ok := c.b.router.Find(sub, filter)
		if !ok || !isFeedSubscription(has.Options) {
			continue
		}
		subscription := store.Subscription{Filter: filter, Options: has.Options, ID: has.ID}
		// After an error, the goroutine of the feed tries again, or ends the subscription.
		feed, _ := findResumed(c, subscription)
		if feed != nil {
			if err := consultFeed(ctx, c, feed, has.Options); err != nil {
				return err
			}
		}
		restored = append(restored, s.newFeed(subscription, feed, stored.Of(filter)))
	}
	c.Lock()
	defer c.Unlock()
	s.running = restored
	// The unsent messages in the queue may be a large page, so the feeds wait until they are sent.
	if at.Newest > at.Sent {
		s.queuedUntil, s.queuedLarge = at.Newest, true
	}
	return nil
}
