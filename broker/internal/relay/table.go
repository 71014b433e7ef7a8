package relay

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/mqtt"
)

// A Table has the clients that one broker passes on, by their numbers.
type Table struct {
	// Context ends the moves of all clients. It is set before any other use.
	Context context.Context

	isStopping atomic.Bool

	mu      sync.Mutex
	last    uint64
	present map[uint64]bool
	// moved has the last client of each session that has followed it to another owner, or is
	// about to.
	moved map[string]*Proxy
}

// New returns a Proxy with a new number. It counts as present from Add until its Close.
func (t *Table) New(client Client, version mqtt.Version) *Proxy {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last++
	return &Proxy{client: client, table: t, number: t.last, version: version}
}

// Add makes a client present.
func (t *Table) Add(p *Proxy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.present == nil {
		t.present = make(map[uint64]bool)
	}
	t.present[p.number] = true
}

func (t *Table) remove(p *Proxy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.present, p.number)
	if len(t.moved) > 0 && t.moved[p.client.SessionKey()] == p {
		delete(t.moved, p.client.SessionKey())
	}
}

// noteMove is called before the old owner lets go of a client. It ignores one that has left.
func (t *Table) noteMove(p *Proxy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.present[p.number] {
		return
	}
	if t.moved == nil {
		t.moved = make(map[string]*Proxy)
	}
	t.moved[p.client.SessionKey()] = p
}

// HasMoved reports whether a client is present whose session has moved, or is moving.
func (t *Table) HasMoved(sessionKey string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.moved[sessionKey] != nil
}

// Has reports whether the client with a number is present.
func (t *Table) Has(number uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.present[number]
}

// Len returns how many clients are present.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.present)
}

// SetStopping says that the broker is about to stop.
func (t *Table) SetStopping() { t.isStopping.Store(true) }

// IsStopping reports whether SetStopping was called.
func (t *Table) IsStopping() bool { return t.isStopping.Load() }
