package main

import (
	"sync"

	"github.com/uniomq/unio/mqtt"
)

// team is what the members of a shared subscription have received together. Each message must come
// to one of them.
type team struct {
	mu   sync.Mutex
	seen map[string]map[int]bool // by publisher and number
}

const (
	teamFilter = "$share/team/" + topicPrefix + "+"
	teamLooks  = 20 // how often a member looks whether others have got all that it waits for
)

// join adds the members of a team to the subscribers of a world, before the broker runs.
func (w *world) join(members int) {
	t := &team{seen: make(map[string]map[int]bool)}
	for i := range members {
		s := &subscriber{
			name: "team" + string(rune('1'+i)), version: mqtt.V5, leaves: i == 0,
			team: t, ready: make(chan struct{}),
		}
		w.subscribers = append(w.subscribers, s)
		w.enter(s, uint64(50+i))
	}
}

// deliver notes a message that has come to a member.
func (t *team) deliver(w *world, member, from string, number int, qos byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.seen[from] == nil {
		t.seen[from] = make(map[int]bool)
	}
	switch {
	case !t.seen[from][number]:
		t.seen[from][number] = true
		w.r.count(&w.r.received)
	case qos == 2:
		w.r.fault("subscriber %s: %d of %s has come to the shared subscription: %s",
			member, number, from, duplicated)
	default:
		w.r.count(&w.r.again)
	}
}

// lacks returns how many messages of a publisher have not come, and the first one of them.
func (t *team) lacks(p *publisher) (n, first int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n = p.next - len(t.seen[p.name]); n > 0 {
		for t.seen[p.name][first] {
			first++
		}
	}
	return n, first
}

// count returns how many messages have come.
func (t *team) count() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, numbers := range t.seen {
		n += len(numbers)
	}
	return n
}
