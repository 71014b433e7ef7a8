package source

import (
	"errors"
	"sync"
	"time"
)

// A Turn lets one Reader at a time hold a batch that is larger than its buffer. Each such batch may
// take a quarter of the memory, so a few Readers with a backlog would leave none for the clients.
// The zero value is ready to use.
type Turn struct {
	// unpacking is held while a batch is unpacked. Otherwise the responses of several servers would
	// each find room for one.
	unpacking sync.Mutex

	mu      sync.Mutex
	holder  *buffer
	takenAt time.Time
	// wantedAt is when another buffer than the holder was last refused.
	wantedAt time.Time
}

const (
	// turnRetry is how long a Reader waits after errNotOurTurn.
	turnRetry = 100 * time.Millisecond
	// wishTime is how long a refused Reader counts as waiting.
	wishTime = time.Second
)

// errNotOurTurn makes the client leave the rest of a response, like errBufferFull.
var errNotOurTurn = errors.New("another source has a large batch in memory")

// take reports whether a buffer may hold one large batch now. The last holder lets others go first.
func (t *Turn) take(b *buffer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holder == b && time.Since(t.wantedAt) < wishTime {
		return false
	}
	if t.holder != nil && t.holder != b && t.holder.isFull() {
		t.wantedAt = time.Now()
		return false
	}
	t.holder, t.takenAt, t.wantedAt = b, time.Now(), time.Time{}
	return true
}

// isOverdue reports whether a buffer has held its batch for some time, and another one waits.
func (t *Turn) isOverdue(b *buffer, patience time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.holder == b && b.isFull() && time.Since(t.takenAt) > patience &&
		time.Since(t.wantedAt) < wishTime
}

// release forgets a buffer whose client is closed.
func (t *Turn) release(b *buffer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holder == b {
		t.holder = nil
	}
}
