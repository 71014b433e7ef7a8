package auth

import (
	"container/list"
	"sync"
	"time"
)

// cache remembers up to size answers for the duration age. When it is full, it drops the least
// recently used answer.
type cache struct {
	size int
	age  time.Duration

	mu      sync.Mutex // guards the fields below
	entries map[[32]byte]*list.Element
	order   list.List // of *cacheEntry, the most recently used one in front
}

type cacheEntry struct {
	key    [32]byte
	answer Answer
	until  time.Time
}

func newCache(size int, age time.Duration) *cache {
	return &cache{size: size, age: age, entries: map[[32]byte]*list.Element{}}
}

func (c *cache) get(key [32]byte, now time.Time) (Answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return Answer{}, false
	}
	entry := e.Value.(*cacheEntry)
	if !now.Before(entry.until) {
		c.remove(e)
		return Answer{}, false
	}
	c.order.MoveToFront(e)
	return entry.answer, true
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
	if e := c.entries[key]; e != nil {
		c.remove(e)
	}
	if len(c.entries) >= c.size {
		c.remove(c.order.Back())
	}
	c.entries[key] = c.order.PushFront(&cacheEntry{key, a, until})
}

func (c *cache) remove(e *list.Element) {
	c.order.Remove(e)
	delete(c.entries, e.Value.(*cacheEntry).key)
}
