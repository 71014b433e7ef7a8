// Package fairpool divides workers and memory between tenants or addresses, so that the one who
// uses much waits or is refused, and the others are not. It keeps nothing about a key that uses
// nothing.
package fairpool

import (
	"container/list"
	"context"
	"sync"
)

// Slots is a semaphore whose waiters have keys. The keys take turns, so a key with many waiters
// delays another one by one turn only. Within a key the lanes take turns in the same way, and the
// waiters of one lane are served in their order. The zero value has no limits. Any goroutine may
// use it.
type Slots struct {
	mu            sync.Mutex
	total, perKey int64
	used          int64
	byKey         map[string]*slotUser
	turns         list.List // It has the *slotUser with waiters, and the first one is next.
}

// A Claim asks for slots.
type Claim struct {
	Key string
	// Count is the number of slots. More than a limit allows count as that limit.
	Count int64
	// Lane divides a key, such as the tenants behind one address.
	Lane string
	// IsLaneUnproven says that anybody may have made up the lane. From MaxLanes on, such lanes
	// share one, so that they delay the others by only so many turns.
	IsLaneUnproven bool
}

// MaxLanes is the number of lanes of a key from which unproven ones share overflowLane.
const MaxLanes = 8

const overflowLane = "*"

// slotUser has the slots and the waiters of one key.
type slotUser struct {
	key     string
	used    int64
	turn    *list.Element // It is the place in Slots.turns, and nil without waiters.
	waiters list.List     // It has each *waiter, by round and then by arrival.
	// lanes has the last waiter of each lane. Each lane has one waiter in a round.
	lanes map[string]*waiter
}

type waiter struct {
	count   int64
	lane    string
	round   int
	granted chan struct{} // It is closed when the waiter has its slots.
}

// SetLimits sets how many slots all keys together, and each key, may have. 0 means any number.
func (s *Slots) SetLimits(total, perKey int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total, s.perKey = int64(total), int64(perKey)
	s.wakeWaiters()
}

// Acquire waits for one slot. It returns the error of ctx if that ends first. Otherwise the caller
// must call Release with the same key.
func (s *Slots) Acquire(ctx context.Context, key string) error {
	_, err := s.Claim(ctx, Claim{Key: key, Count: 1})
	return err
}

// TryAcquire is Acquire if that need not wait, and otherwise returns false.
func (s *Slots) TryAcquire(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	user := s.userOf(key)
	defer s.forgetIfIdle(user)
	return s.takeAtOnce(user, 1)
}

// Release returns one slot of a key.
func (s *Slots) Release(key string) { s.Return(Claim{Key: key, Count: 1}) }

// Claim is the general form of Acquire, and also reports whether it has waited. Unless there is an
// error, the caller must call Return with the same Claim.
func (s *Slots) Claim(ctx context.Context, c Claim) (hasWaited bool, _ error) {
	s.mu.Lock()
	user := s.userOf(c.Key)
	if s.takeAtOnce(user, c.Count) {
		s.mu.Unlock()
		return false, nil
	}
	w := &waiter{count: c.Count, granted: make(chan struct{})}
	place := user.enqueue(w, c)
	if user.turn == nil {
		user.turn = s.turns.PushBack(user)
	}
	s.mu.Unlock()
	select {
	case <-w.granted:
		return true, nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-w.granted: // The turn came at the same time.
		s.add(user, -c.Count)
	default:
		s.dequeue(user, place)
	}
	s.wakeWaiters()
	s.forgetIfIdle(user)
	return true, ctx.Err()
}

// Return gives back the slots of a Claim.
func (s *Slots) Return(c Claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	user := s.byKey[c.Key]
	s.add(user, -c.Count)
	s.wakeWaiters()
	s.forgetIfIdle(user)
}

// Usage returns how many slots are taken, and how many callers wait.
func (s *Slots) Usage() (used int64, waiting int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, user := range s.byKey {
		waiting += user.waiters.Len()
	}
	return s.used, waiting
}

func (s *Slots) userOf(key string) *slotUser {
	user := s.byKey[key]
	if user == nil {
		if s.byKey == nil {
			s.byKey = make(map[string]*slotUser)
		}
		user = &slotUser{key: key}
		s.byKey[key] = user
	}
	return user
}

func (s *Slots) forgetIfIdle(user *slotUser) {
	if user.used == 0 && user.turn == nil {
		delete(s.byKey, user.key)
	}
}

func (s *Slots) add(user *slotUser, count int64) {
	user.used += count
	s.used += count
}

// fits reports whether a limit, which may be 0, allows so many more slots.
func fits(used, count, limit int64) bool { return limit == 0 || used+min(count, limit) <= limit }

// takeAtOnce takes slots if they are free, and no waiter comes first.
func (s *Slots) takeAtOnce(user *slotUser, count int64) bool {
	isFree := fits(s.used, count, s.total) && fits(user.used, count, s.perKey)
	if !isFree || user.turn != nil || s.total > 0 && s.nextUser() != nil {
		return false
	}
	s.add(user, count)
	return true
}

// nextUser returns the first key with a waiter that only the total holds up, or nil.
func (s *Slots) nextUser() *slotUser {
	for e := s.turns.Front(); e != nil; e = e.Next() {
		user := e.Value.(*slotUser)
		if fits(user.used, user.waiters.Front().Value.(*waiter).count, s.perKey) {
			return user
		}
	}
	return nil
}

// wakeWaiters gives out the free slots. A key that gets some goes to the end of the line. Nobody
// overtakes a waiter that needs more than is free, or it might wait for ever.
func (s *Slots) wakeWaiters() {
	for user := s.nextUser(); user != nil; user = s.nextUser() {
		first := user.waiters.Front()
		w := first.Value.(*waiter)
		if !fits(s.used, w.count, s.total) {
			return
		}
		s.add(user, w.count)
		s.turns.MoveToBack(user.turn)
		s.dequeue(user, first)
		close(w.granted)
	}
}

// enqueue puts a waiter into the first round in which its lane has none.
func (u *slotUser) enqueue(w *waiter, c Claim) *list.Element {
	w.lane = c.Lane
	if u.lanes[w.lane] == nil && c.IsLaneUnproven && len(u.lanes) >= MaxLanes {
		w.lane = overflowLane
	}
	if last := u.lanes[w.lane]; last != nil {
		w.round = last.round + 1
	} else if first := u.waiters.Front(); first != nil {
		w.round = first.Value.(*waiter).round + 1
	}
	if u.lanes == nil {
		u.lanes = make(map[string]*waiter)
	}
	u.lanes[w.lane] = w
	for e := u.waiters.Back(); e != nil; e = e.Prev() {
		if e.Value.(*waiter).round <= w.round {
			return u.waiters.InsertAfter(w, e)
		}
	}
	return u.waiters.PushFront(w)
}

// dequeue removes a waiter. If it was the last of its lane, the one before it becomes that.
func (s *Slots) dequeue(u *slotUser, place *list.Element) {
	w := place.Value.(*waiter)
	if u.lanes[w.lane] == w {
		delete(u.lanes, w.lane)
		for e := place.Prev(); e != nil; e = e.Prev() {
			if earlier := e.Value.(*waiter); earlier.lane == w.lane {
				u.lanes[w.lane] = earlier
				break
			}
		}
	}
	u.waiters.Remove(place)
	if u.waiters.Len() == 0 {
		s.turns.Remove(u.turn)
		u.turn = nil
	}
}
