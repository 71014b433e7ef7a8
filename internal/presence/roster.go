package presence

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// heartbeatInterval is the longest time between two updates to a follower.
	heartbeatInterval = 2 * time.Second
	// maxPending is the number of changes that may wait for one follower. Beyond it, the follower
	// gets a snapshot instead.
	maxPending = 100_000
	// maxChangesPerUpdate is the number of changes, or of recent clients, in one update.
	maxChangesPerUpdate = 1000
)

// change is a client that has connected or disconnected.
type change struct {
	// ID identifies the client. It combines the client id with the topic prefix of the client's
	// tenant, as store.Key does.
	ID string `json:"id"`
	// Connected is true for a connect, and false for a disconnect.
	Connected bool `json:"up"`
}

// update is a message in which a node tells other nodes which clients are connected to it. It has
// either changes, or a part of a snapshot, which is the complete list.
type update struct {
	// Node is the name of the node that sends the update.
	Node string `json:"node"`
	// BeginsSnapshot is true in the first update of a snapshot.
	BeginsSnapshot bool `json:"begins,omitempty"`
	// Changes are the connects and disconnects in their order. In a snapshot they are the connected
	// clients.
	Changes []change `json:"changes,omitempty"`
	// EndsSnapshot is true in the last update of a snapshot.
	EndsSnapshot bool `json:"ends,omitempty"`
	// Recent has clients of any node that have connected or disconnected lately. A node that takes
	// over a shard publishes their presence again to the shard's sessions.
	Recent []string `json:"recent,omitempty"`
}

// roster has the clients that are connected to this node. Its followers are the nodes to which it
// sends this list and each change of it.
type roster struct {
	// mu guards clients, followers and the fields of each follower.
	mu sync.Mutex
	// clients counts the connections by client id and tenant prefix (change.ID). There can be
	// several, because clients on different mount points may have the same id.
	clients map[string]int
	// followers is the set of followers that get changes. A follower that is not in it gets the
	// complete list next.
	followers map[*follower]bool
	// recent has the clients of all nodes that have connected or disconnected lately.
	recent recentChanges
}

// follower is a node that receives the list of the clients that are connected to this node. It may
// be this node itself.
type follower struct {
	// pending has the connects and disconnects that are not sent yet.
	pending []change
	// recent has the clients of any node that have connected or disconnected lately, and that the
	// follower has not been told of yet.
	recent []string
	// wake is signaled when pending or recent has grown.
	wake chan struct{}
}

// apply applies a change, and queues it for the followers if the client has come or gone by it.
func (r *roster) apply(c change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !countChange(r.clients, c) {
		return
	}
	r.recent.add(c.ID)
	for to := range r.followers {
		to.pending = append(to.pending, c)
		r.wake(to)
	}
}

// announce tells the followers about a change of state that no roster has reported.
func (r *roster) announce(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for to := range r.followers {
		to.recent = append(to.recent, id)
		r.wake(to)
	}
}

// wake wakes a follower, which gets a snapshot if it is too far behind. The caller holds mu.
func (r *roster) wake(to *follower) {
	if len(to.pending)+len(to.recent) > maxPending {
		delete(r.followers, to)
	}
	select {
	case to.wake <- struct{}{}:
	default:
	}
}

// countChange applies a change to the counts of connections. It reports whether the change is the
// client's first connect or its last disconnect.
func countChange(counts map[string]int, c change) bool {
	if c.Connected {
		counts[c.ID]++
		return counts[c.ID] == 1
	}
	counts[c.ID]--
	if counts[c.ID] <= 0 {
		delete(counts, c.ID)
	}
	return counts[c.ID] == 0
}

// takeChanges returns the changes that a follower has not got yet, or a snapshot if the follower is
// new or too far behind.
func (r *roster) takeChanges(to *follower) (changes []change, snapshot bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changes = to.pending
	to.pending = nil
	if r.followers[to] {
		return changes, false
	}
	r.followers[to] = true
	changes = make([]change, 0, len(r.clients))
	for id := range r.clients {
		changes = append(changes, change{id, true})
	}
	to.recent = r.recent.list()
	return changes, true
}

// takeRecent returns the recently changed clients that a follower has not got yet.
func (r *roster) takeRecent(to *follower) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := to.recent
	to.recent = nil
	return all
}

// stream sends a snapshot and then each change to one follower, until ctx ends or send fails.
func (r *roster) stream(ctx context.Context, node string, send func(update) error) error {
	to := &follower{wake: make(chan struct{}, 1)}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.followers, to)
	}()
	for {
		changes, snapshot := r.takeChanges(to)
		for i := 0; i == 0 || i < len(changes); i += maxChangesPerUpdate {
			end := min(i+maxChangesPerUpdate, len(changes))
			u := update{
				Node:           node,
				BeginsSnapshot: snapshot && i == 0,
				Changes:        changes[i:end],
				EndsSnapshot:   snapshot && end == len(changes),
			}
			if err := send(u); err != nil {
				return err
			}
		}
		for ids := range slices.Chunk(r.takeRecent(to), maxChangesPerUpdate) {
			if err := send(update{Node: node, Recent: ids}); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-to.wake:
		case <-time.After(heartbeatInterval):
		}
	}
}
