// Package headroom lets a queue hold a burst beyond its limit. See ADR 157.
package headroom

import (
	"math"
	"sync"

	"github.com/uniomq/unio/store"
)

const (
	// MaxBytes bounds the room of one queue. Each message counts with messageCost more.
	MaxBytes    = 64 << 20
	messageCost = 256
)

// A Room is what the messages of a burst add to the limit of a queue, so that they take nothing
// from the other messages. It shrinks with the queue. The zero value is empty. Any goroutine may
// use a Room.
type Room struct {
	mu   sync.Mutex
	size store.Waiting
	// arriving counts the messages that have got room, and that the queue does not show yet.
	arriving store.Waiting
}

// Grow makes room for a message of a size, if MaxBytes allows that. Then Arrived must follow.
// It returns the whole room.
func (r *Room) Grow(size int64) (room store.Waiting, hasGrown bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.size.Bytes+size+int64(r.size.Messages+1)*messageCost > MaxBytes {
		return r.size, false
	}
	r.size.Messages, r.size.Bytes = r.size.Messages+1, r.size.Bytes+size
	r.arriving.Messages, r.arriving.Bytes = r.arriving.Messages+1, r.arriving.Bytes+size
	return r.size, true
}

// Arrived says that a message of Grow is in the queue, or never will be.
func (r *Room) Arrived(size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arriving.Messages, r.arriving.Bytes = r.arriving.Messages-1, r.arriving.Bytes-size
}

// Shrink gives up the room that the queue cannot need any more, and returns the rest. waiting
// returns what the queue has now. It is called with the lock, so that no message arrives unseen.
func (r *Room) Shrink(waiting func() store.Waiting) store.Waiting {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.size.Messages > 0 {
		w := waiting()
		r.size.Messages = min(r.size.Messages, w.Messages+r.arriving.Messages)
		r.size.Bytes = min(r.size.Bytes, w.Bytes+r.arriving.Bytes)
	}
	return r.size
}

// Size returns the room.
func (r *Room) Size() store.Waiting {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.size
}

// Holding returns the Room for a queue that has got a burst in another process.
func Holding(w store.Waiting) *Room {
	w.Messages = min(w.Messages, MaxBytes/messageCost)
	w.Bytes = min(w.Bytes, MaxBytes)
	return &Room{size: w}
}

// Widen returns a limit with some room more.
func Widen(l store.Limit, room store.Waiting) store.Limit {
	if l.Messages > 0 {
		l.Messages += min(room.Messages, math.MaxInt-l.Messages)
	}
	if l.Bytes > 0 {
		l.Bytes += min(room.Bytes, math.MaxInt64-l.Bytes)
	}
	return l
}
