package presence

import (
	"context"
	"sync"
	"time"
)

const (
	heartbeat  = 2 * time.Second
	maxPending = 100_000 // changes for one reader; beyond them it gets a snapshot
	perUpdate  = 1000
)

type change struct {
	ID string `json:"id"` // a store.Key with the prefix of the client's tenant
	Up bool   `json:"up"`
}

// update is what a node tells about its roster. A snapshot spans updates from Begins to Ends.
type update struct {
	Node    string   `json:"node"`
	Begins  bool     `json:"begins,omitempty"`
	Changes []change `json:"changes,omitempty"`
	Ends    bool     `json:"ends,omitempty"`
}

// roster has the clients that are connected to this node.
type roster struct {
	mu      sync.Mutex
	clients map[string]int // connections by client id, which mount points may share
	readers map[*reader]bool
}

type reader struct {
	pending []change
	more    chan struct{}
}

func (r *roster) note(c change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !count(r.clients, c) {
		return
	}
	for to := range r.readers {
		if to.pending = append(to.pending, c); len(to.pending) > maxPending {
			delete(r.readers, to)
		}
		select {
		case to.more <- struct{}{}:
		default:
		}
	}
}

// count applies a change, and reports whether it was the first to come or the last to go.
func count(all map[string]int, c change) bool {
	if c.Up {
		all[c.ID]++
		return all[c.ID] == 1
	}
	if all[c.ID]--; all[c.ID] <= 0 {
		delete(all, c.ID)
	}
	return all[c.ID] == 0
}

// take returns what a reader has not seen.
func (r *roster) take(to *reader) (all []change, snapshot bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if all, to.pending = to.pending, nil; r.readers[to] {
		return all, false
	}
	r.readers[to], all = true, make([]change, 0, len(r.clients))
	for id := range r.clients {
		all = append(all, change{id, true})
	}
	return all, true
}

// tell says updates until ctx ends or say fails.
func (r *roster) tell(ctx context.Context, node string, say func(update) error) error {
	to := &reader{more: make(chan struct{}, 1)}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.readers, to)
	}()
	for {
		all, snapshot := r.take(to)
		for i := 0; i == 0 || i < len(all); i += perUpdate {
			end := min(i+perUpdate, len(all))
			u := update{node, snapshot && i == 0, all[i:end], snapshot && end == len(all)}
			if err := say(u); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-to.more:
		case <-time.After(heartbeat):
		}
	}
}
