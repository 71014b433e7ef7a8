package fairpool

import "sync"

// Shares divides a pool of bytes between keys, with a dynamic threshold: a key gets more only while
// it holds less than what is free. So one key fills about half of the pool, and the next one half
// of the rest. A key that holds nothing always gets one item. The zero value has no limit. Any
// goroutine may use it.
type Shares struct {
	mu         sync.Mutex
	size, used int64
	byKey      map[string]int64
}

// SetSize sets the size of the pool. 0 means no limit.
func (s *Shares) SetSize(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.size = bytes
}

// Take charges a key for some bytes, unless its share is used up. It reports whether it has.
func (s *Shares) Take(key string, bytes int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isUsedUp(key) {
		return false
	}
	s.add(key, bytes)
	return true
}

// UsedUp reports whether Take would refuse a key.
func (s *Shares) UsedUp(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isUsedUp(key)
}

// Add charges a key for some bytes, also beyond its share. A negative number returns them.
func (s *Shares) Add(key string, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(key, bytes)
}

func (s *Shares) isUsedUp(key string) bool {
	held := s.byKey[key]
	return s.size > 0 && held > 0 && held >= s.size-s.used
}

func (s *Shares) add(key string, bytes int64) {
	if s.byKey == nil {
		s.byKey = make(map[string]int64)
	}
	s.used += bytes
	s.byKey[key] += bytes
	if s.byKey[key] == 0 {
		delete(s.byKey, key)
	}
}
