package sessiontable

import (
	"sync"

	"github.com/uniomq/unio/store"
)

// Removals has the stored sessions that have ended in memory, until the store confirms their
// removal. A restart or the next owner of the shard would bring such a session back. So a Clean
// Start of its client must wait for the store, as if the session were still in memory.
type Removals struct {
	mu   sync.Mutex
	refs map[string]store.Ref // The key is a store.Key.
}

// Add notes that a session has ended in memory.
func (p *Removals) Add(key string, ref store.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refs == nil {
		p.refs = make(map[string]store.Ref)
	}
	p.refs[key] = ref
}

// Find returns the ended session of a client that the store may still have, or 0.
func (p *Removals) Find(key string) store.Ref {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refs[key]
}

// Confirm notes that the store no longer has a session.
func (p *Removals) Confirm(key string, ref store.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refs[key] == ref {
		delete(p.refs, key)
	}
	if len(p.refs) == 0 {
		p.refs = nil // A map keeps the memory of its largest size.
	}
}
