// Package turns divides workers and memory between tenants, so that the one who uses much waits or
// is refused, and the others are not. It keeps nothing about a key that uses nothing.
package turns

import (
	"context"
	"slices"
	"sync"
)

// Slots is a semaphore whose waiters have keys. The keys take turns, and the waiters of one key are
// served in their order. The zero value has no limits. Any goroutine may use it.
type Slots struct {
	mu            sync.Mutex
	total, perKey int
	used          int
	byKey         map[string]*slotUser
	turns         []*slotUser // the keys with waiters; the first one is next
}

// slotUser has the slots and the waiters of one key.
type slotUser struct {
	key     string
	used    int
	waiters []chan struct{} // each is closed when it gets a slot
}

// SetLimits sets how many slots all keys together, and each key, may have. 0 means any number.
func (s *Slots) SetLimits(total, perKey int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total, s.perKey = total, perKey
	s.wakeWaiters()
}

// Acquire waits for a slot. It returns the error of ctx if that ends first. Otherwise the caller
// must call Release with the same key.
func (s *Slots) Acquire(ctx context.Context, key string) error {
	granted := s.takeOrQueue(key)
	if granted == nil {
		return nil
	}
	select {
	case <-granted:
		return nil
	case <-ctx.Done():
	}
	if !s.leaveQueue(key, granted) {
		s.Release(key)
	}
	return ctx.Err()
}

// Release returns a slot of a key.
func (s *Slots) Release(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	user := s.byKey[key]
	user.used--
	s.used--
	s.wakeWaiters()
	s.forgetIfIdle(user)
}

// takeOrQueue returns nil if it has taken a slot, and otherwise the channel of a new waiter.
func (s *Slots) takeOrQueue(key string) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	user := s.byKey[key]
	if user == nil {
		if s.byKey == nil {
			s.byKey = make(map[string]*slotUser)
		}
		user = &slotUser{key: key}
		s.byKey[key] = user
	}
	if s.hasSlotFor(user) {
		user.used++
		s.used++
		return nil
	}
	if len(user.waiters) == 0 {
		s.turns = append(s.turns, user)
	}
	granted := make(chan struct{})
	user.waiters = append(user.waiters, granted)
	return granted
}

// leaveQueue removes a waiter. It returns false if the waiter has got a slot meanwhile.
func (s *Slots) leaveQueue(key string, granted chan struct{}) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	user := s.byKey[key]
	i := slices.Index(user.waiters, granted)
	if i < 0 {
		return false
	}
	user.waiters = slices.Delete(user.waiters, i, i+1)
	if len(user.waiters) == 0 {
		s.turns = slices.DeleteFunc(s.turns, func(other *slotUser) bool { return other == user })
	}
	s.forgetIfIdle(user)
	return true
}

func (s *Slots) hasSlotFor(user *slotUser) bool {
	return (s.total == 0 || s.used < s.total) && (s.perKey == 0 || user.used < s.perKey)
}

// wakeWaiters gives out the free slots. A key that gets one goes to the end of the line.
func (s *Slots) wakeWaiters() {
	for {
		i := slices.IndexFunc(s.turns, s.hasSlotFor)
		if i < 0 {
			return
		}
		user := s.turns[i]
		s.turns = slices.Delete(s.turns, i, i+1)
		user.used++
		s.used++
		close(user.waiters[0])
		user.waiters = user.waiters[1:]
		if len(user.waiters) > 0 {
			s.turns = append(s.turns, user)
		}
	}
}

func (s *Slots) forgetIfIdle(user *slotUser) {
	if user.used == 0 && len(user.waiters) == 0 {
		delete(s.byKey, user.key)
	}
}
