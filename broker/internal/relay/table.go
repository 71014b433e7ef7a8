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

func (t *Table) remove(number uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.present, number)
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
