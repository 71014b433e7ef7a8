// Package topictree shows operators the tree of topics, level by level: how many messages come, how
// many a second, and the last value of each topic.
//
//	t := topictree.New(broker)
//	q := topictree.Query{Prefix: "home/", Limit: 100}
//	page, err := t.Children(q) // the next levels below home
//	q.Since = page.Seq
//	page, err = t.Children(q) // what has changed there
//
// The tree has what is published while somebody looks, and besides that all retained messages. It
// begins with the first question. When nobody has asked for half a minute, it forgets everything
// and costs nothing. One goroutine feeds it meanwhile, with a [broker.Tap]. Close waits for it.
//
// The tree has at most MaxMemory bytes. Beyond that it forgets the topics that were silent for the
// longest time. In the tree of tenants, the tenant with the most forgets its topics first.
package topictree

import (
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

const (
	// MaxMemory is about how many bytes a Tree needs at most. That is enough for 50,000 topics.
	MaxMemory = 32 << 20
	// MaxPayload is how many bytes of a payload the Tree keeps, from the beginning.
	MaxPayload = 512
	// Linger is how long the Tree goes on after the last question.
	Linger = 30 * time.Second

	interval = time.Second / 10 // between two looks at the tap

	// The divisors of memory_limit for the topics of one tenant, and for those of all tenants.
	tenantDivisor, tenantsDivisor = 64, 8
)

// ErrClosed is the error after Close.
var ErrClosed = errors.New("topictree: closed")

// A Tree is the tree of topics. Any goroutine may use it.
type Tree struct {
	b      *broker.Broker
	filter string        // of the tap
	end    chan struct{} // closed by Close
	feed   sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	nodes  *nodes     // nil: nothing feeds the tree
	asked  time.Time  // when the last question came
	closed bool
	// memoryLimit is that of the broker in the tree of tenants, and 0 in the other one.
	memoryLimit int64
}

// New returns a Tree of the topics of a broker.
func New(b *broker.Broker) *Tree { return &Tree{b: b, end: make(chan struct{})} }

// OfTenants returns a Tree of the topics of all tenants, which the Tree of New does not count.
func OfTenants(b *broker.Broker) *Tree {
	t := New(b)
	t.filter = broker.TenantRoot + "#"
	return t
}

// SetMemoryLimit bounds a Tree of OfTenants by parts of memory_limit, which may be 0.
func (t *Tree) SetMemoryLimit(bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.memoryLimit = bytes
}

// Forget makes the tree begin again if it has topics below a prefix.
func (t *Tree) Forget(prefix string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodes != nil && t.nodes.find(strings.TrimSuffix(prefix, "/")) != nil {
		t.nodes = newNodes(time.Now())
	}
}

// Close ends the Tree.
func (t *Tree) Close() {
	t.mu.Lock()
	if !t.closed {
		t.closed = true
		close(t.end)
	}
	t.mu.Unlock()
	t.feed.Wait()
}

// ask notes that somebody asks, and begins to feed the tree if nothing does. mu is held.
func (t *Tree) ask(now time.Time) error {
	if t.closed {
		return ErrClosed
	}
	t.asked = now
	if t.nodes != nil {
		return nil
	}
	tap, err := t.b.Tap(broker.TapOptions{Filter: t.filter, Payload: MaxPayload})
	if err != nil {
		return err
	}
	t.nodes = newNodes(now)
	t.feed.Go(func() { t.run(tap) })
	return nil
}

// run feeds the tree until nobody asks any more.
func (t *Tree) run(tap *broker.Tap) {
	defer tap.Close()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			if !t.update(tap, now) {
				return
			}
		case <-t.end:
			return
		}
	}
}

// update adds what has been published since the last call. It returns false if nobody asks any
// more.
func (t *Tree) update(tap *broker.Tap, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.asked) > Linger {
		t.nodes = nil
		return false
	}
	n := t.nodes
	n.limit = fairbuf.Share(t.memoryLimit, tenantsDivisor, MaxMemory)
	n.tenants.limit = fairbuf.Share(t.memoryLimit, tenantDivisor, MaxMemory)
	n.tick(now)
	n.lost += tap.Read(func(m *broker.Tapped) { n.add(m, now) })
	return true
}
