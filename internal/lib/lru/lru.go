// Package lru has a bounded cache that drops its least recently used entries.
package lru

// A Cache is a map that remembers in which order its entries were used. The zero value is empty.
// It is not safe for concurrent use.
type Cache[K comparable, V any] struct {
	byKey          map[K]*entry[K, V]
	newest, oldest *entry[K, V]
}

type entry[K comparable, V any] struct {
	key          K
	value        V
	newer, older *entry[K, V]
}

// Len returns the number of entries.
func (c *Cache[K, V]) Len() int { return len(c.byKey) }

// Get returns the value of a key, which counts as a use.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	e := c.byKey[key]
	if e == nil {
		return value, false
	}
	c.unlink(e)
	c.linkAsNewest(e)
	return e.value, true
}

// Put adds or replaces an entry, and then trims the cache to limit entries.
func (c *Cache[K, V]) Put(key K, value V, limit int) {
	if c.byKey == nil {
		c.byKey = make(map[K]*entry[K, V])
	}
	c.Delete(key)
	e := &entry[K, V]{key: key, value: value}
	c.byKey[key] = e
	c.linkAsNewest(e)
	c.Trim(limit)
}

// Delete removes the entry of a key, if there is one.
func (c *Cache[K, V]) Delete(key K) {
	if e := c.byKey[key]; e != nil {
		c.unlink(e)
		delete(c.byKey, key)
	}
}

// Trim removes the least recently used entries until at most limit are left.
func (c *Cache[K, V]) Trim(limit int) {
	for c.Len() > max(limit, 0) {
		c.Delete(c.oldest.key)
	}
}

func (c *Cache[K, V]) linkAsNewest(e *entry[K, V]) {
	e.newer = nil
	e.older = c.newest
	if c.newest == nil {
		c.oldest = e
	} else {
		c.newest.newer = e
	}
	c.newest = e
}

func (c *Cache[K, V]) unlink(e *entry[K, V]) {
	if e.newer == nil {
		c.newest = e.older
	} else {
		e.newer.older = e.older
	}
	if e.older == nil {
		c.oldest = e.newer
	} else {
		e.older.newer = e.newer
	}
}
