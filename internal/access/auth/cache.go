package auth

import (
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/lru"
)

// cache remembers up to size answers for the duration age. When it is full, it drops the least
// recently used answer.
type cache struct {
	size int
	age  time.Duration

	mu      sync.Mutex // It guards entries.
	entries lru.Cache[[32]byte, cacheEntry]
}

type cacheEntry struct {
	answer Answer
	until  time.Time
}

func newCache(size int, age time.Duration) *cache {
	return &cache{size: size, age: age}
}

func (c *cache) get(key [32]byte, now time.Time) (Answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, ok := c.entries.Get(key)
	if ok && !now.Before(entry.until) {
		c.entries.Delete(key)
		return Answer{}, false
	}
	return entry.answer, ok
}

func (c *cache) put(key [32]byte, a Answer, now time.Time) {
	if c.size <= 0 || c.age <= 0 {
		return
	}
	until := now.Add(c.age)
	if !a.Expires.IsZero() && a.Expires.Before(until) {
		until = now.Add(a.Expires.Sub(now)) // by the monotonic clock
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Put(key, cacheEntry{a, until}, c.size)
}
