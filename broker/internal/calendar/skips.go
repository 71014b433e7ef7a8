package calendar

import (
	"errors"
	"fmt"
	"slices"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// In a cluster, each shard has a record of the skips that its owners have known. So a node learns
// them together with the dates that they concern, even if it was down or did not exist then.

func skipsKey(shard byte) string { return store.KeyIn(shard, "skips-") }

// LoadSkips learns the skips of all shards that a node has a copy of, and those of the single
// broker from which its cluster was made.
func (c *Calendar) LoadSkips(s store.Store) error {
	_, now := c.Now()
	var all []clock.Skip
	var damaged error
	err := s.Scan(store.Range{Table: clockTable}, func(_ string, data []byte) bool {
		var stored clock.History
		damaged = clock.Version.Unmarshal(data, &stored)
		all = clock.JoinSkips(all, stored.AllSkips(now))
		return damaged == nil
	})
	if err := errors.Join(err, damaged); err != nil {
		return fmt.Errorf("read the jumps of the clock: %w", err)
	}
	c.learn(all)
	return nil
}

// LearnSkips learns the skips of a shard. Call it before the dates of that shard are judged.
func (c *Calendar) LearnSkips(s store.Store, shard byte) {
	// If the cluster's date is far ahead of this machine's clock, the leap shows only now.
	c.NoteDate(clock.SeenEvery)
	c.learn(readSkips(s, shard))
}

// StoreSkips adds the skips that this node knows to the record of a shard that it owns. Only one
// goroutine at a time may call it.
func (c *Calendar) StoreSkips(s store.Store, shard byte) {
	known := c.learn(nil)
	if len(known) == 0 {
		return
	}
	stored := readSkips(s, shard)
	if all := clock.JoinSkips(stored, known); !slices.Equal(all, stored) {
		// If the shard has moved meanwhile, its next owner stores what it knows.
		put(s, skipsKey(shard), &clock.History{Skips: all})
	}
}

// learn adds some skips to the history, and also those of this run. It returns all of them.
func (c *Calendar) learn(skips []clock.Skip) []clock.Skip {
	_, now := c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	h := *c.history.Load()
	h.Skips = clock.JoinSkips(h.AllSkips(now), skips)
	c.history.Store(&h)
	return h.Skips
}

// readSkips returns nothing after an error. A store reports its own failure, and LoadSkips a record
// that cannot be decoded.
func readSkips(s store.Store, shard byte) []clock.Skip {
	var stored clock.History
	data, found, err := s.Get(clockTable, skipsKey(shard))
	if err != nil || !found || clock.Version.Unmarshal(data, &stored) != nil {
		return nil
	}
	return stored.Skips
}
