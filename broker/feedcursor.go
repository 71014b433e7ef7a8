package broker

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// The cursors of a stored session's feeds are one value under the session's key, so they are in the
// session's shard. The value has the version in one byte, and the session's Ref in eight. For each
// feed follow the digest of its filter, the length of its cursor as a varint, and the cursor. A
// value may outlive its session, and the Ref makes the next session ignore it.
const (
	feedCursorTable   = "feed/cursors"
	feedCursorVersion = 1
)

// filterDigest stands for the filter of a feed, which may be long.
type filterDigest [16]byte

func digestOfFilter(filter string) filterDigest {
	sum := sha256.Sum256([]byte(filter))
	return filterDigest(sum[:len(filterDigest{})])
}

func beginCursors(ref store.Ref) []byte {
	return binary.BigEndian.AppendUint64([]byte{feedCursorVersion}, uint64(ref))
}

func appendCursor(data []byte, filter string, cursor []byte) []byte {
	digest := digestOfFilter(filter)
	data = append(data, digest[:]...)
	data = binary.AppendUvarint(data, uint64(len(cursor)))
	return append(data, cursor...)
}

var (
	errDamagedCursors = errors.New("the value is damaged")
	errNewerCursors   = errors.New("a newer version of Unio has written the value")
)

// decodeCursors returns the cursors in a value. There are none if it is of another session.
func decodeCursors(data []byte, ref store.Ref) (map[filterDigest][]byte, error) {
	const head, digestSize = 1 + 8, len(filterDigest{})
	switch {
	case len(data) > 0 && data[0] > feedCursorVersion:
		return nil, errNewerCursors
	case len(data) < head:
		return nil, errDamagedCursors
	case store.Ref(binary.BigEndian.Uint64(data[1:])) != ref:
		return nil, nil
	}
	cursors := make(map[filterDigest][]byte)
	for data = data[head:]; len(data) > 0; {
		if len(data) <= digestSize {
			return nil, errDamagedCursors
		}
		digest, rest := filterDigest(data), data[digestSize:]
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return nil, errDamagedCursors
		}
		cursors[digest], data = rest[n:n+int(size)], rest[n+int(size):]
	}
	return cursors, nil
}

// stageCursors stages the current cursors of all feeds. The caller has the turn.
func (s *feedSet) stageCursors(bt *batch) {
	sub := s.c.sub
	data, count := beginCursors(sub.Ref()), 0
	s.c.Lock()
	for _, f := range s.running {
		if f.cursor != nil {
			data = appendCursor(data, f.subscription.Filter, f.cursor)
			count++
		}
	}
	s.unsaved = false
	s.c.Unlock()
	if count == 0 {
		stageNoCursors(bt, sub)
		return
	}
	_ = bt.stage().Put(feedCursorTable, sub.key, data) // The key of each session is short enough.
}

func stageNoCursors(bt *batch, sub *subscriber) { bt.stage().Delete(feedCursorTable, sub.key) }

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
	var cursors map[filterDigest][]byte
	data, found, err := c.b.store.Get(feedCursorTable, sub.key)
	if found {
		cursors, err = decodeCursors(data, sub.Ref())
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
		restored = append(restored, s.newFeed(subscription, feed, cursors[digestOfFilter(filter)]))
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
