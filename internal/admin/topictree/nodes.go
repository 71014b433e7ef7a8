package topictree

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clip"
)

// nodes are the levels of topics that messages have come to.
type nodes struct {
	root   node
	silent *value // the topic that was silent for the longest time; the ring goes on to the newest
	bytes  int    // about what all of it needs
	seq    uint64 // of the last update, see tick
	lost   uint64 // messages that the tap has lost
	begun  time.Time

	limit   int // of bytes
	tenants tenants
}

// node is one level of topics. Its numbers are about the topic that ends there and all below it.
type node struct {
	parent   *node
	level    string
	children map[string]*node
	value    *value // the last message to the topic that ends here; nil: none
	topics   int    // that have a value
	messages uint64
	rate     float64 // messages a second, at the time at
	at       time.Time
	changed  uint64 // nodes.seq at the last message
}

// value is the last message to a topic. All values are in a ring, in the order of their times.
type value struct {
	Value
	node       *node
	prev, next *value
	tenancy    *tenancy // nil outside of tenants
}

// What a node and a value need, with their place in a map and without texts and payloads.
const (
	nodeCost  = 240
	valueCost = 160
)

func newNodes(now time.Time) *nodes {
	t := &nodes{begun: now, root: node{at: now}, limit: MaxMemory}
	t.tenants = tenants{byName: map[string]*tenant{}, limit: MaxMemory}
	t.tick(now)
	return t
}

// tick begins an update. The number of an update is its time in milliseconds, so that it is larger
// than all that operators have from another Tree, or from before a restart.
func (t *nodes) tick(now time.Time) { t.seq = max(t.seq+1, uint64(now.UnixMilli())) }

// memory of the rates: a rate is an average over about this time, the newest counting most.
const memory = 5 * time.Second

// decay returns what is left of a rate after a time.
func decay(d time.Duration) float64 { return math.Exp(-float64(d) / float64(memory)) }

// count adds messages to the numbers of a node.
func (n *node) count(messages int, seq uint64, now time.Time) {
	if now.After(n.at) {
		n.rate *= decay(now.Sub(n.at))
		n.at = now
	}
	n.rate += float64(messages) / memory.Seconds()
	n.messages += uint64(messages)
	n.changed = seq
}

// add adds a message.
func (t *nodes) add(m *broker.Tapped, now time.Time) {
	n, bytesBefore := &t.root, t.bytes
	n.count(m.Messages, t.seq, now)
	for rest, more := m.Topic, true; more; {
		var level []byte
		level, rest, more = bytes.Cut(rest, []byte{'/'})
		child := n.children[string(level)]
		if child == nil {
			child = t.grow(n, string(level), now)
		}
		n = child
		n.count(m.Messages, t.seq, now)
	}
	v := n.value
	if v == nil {
		v = &value{node: n}
		n.value = v
		for up := n; up != nil; up = up.parent {
			up.topics++
		}
		t.bytes += valueCost
	} else {
		t.unlink(v)
	}
	t.link(v)
	t.bytes -= v.size()
	v.Value = Value{
		Payload: append(v.Payload[:0], m.Payload...), Size: m.Size, QoS: m.QoS, Retain: m.Retain,
		ClientID: clip.End(m.ClientID, clip.Name), At: m.At,
	}
	t.bytes += v.size()
	if owner := t.tenants.touch(v, m.Topic, t.bytes-bytesBefore); owner != nil {
		for t.tenants.bytes.Of(owner.name) > t.tenants.limit && owner.oldest() != v {
			t.forget(owner.oldest())
		}
	}
	for t.bytes > t.limit && t.dispensable() != v {
		t.forget(t.dispensable())
	}
}

// size returns the bytes of the texts of a value.
func (v *value) size() int { return cap(v.Payload) + len(v.ClientID) }

// dispensable returns the value that is forgotten first when the tree is full.
func (t *nodes) dispensable() *value {
	if len(t.tenants.byName) == 0 {
		return t.silent
	}
	return t.tenants.byName[t.tenants.bytes.Largest()].oldest()
}

// grow adds a child to a node.
func (t *nodes) grow(n *node, level string, now time.Time) *node {
	if n.children == nil {
		n.children = make(map[string]*node)
	}
	child := &node{parent: n, level: level, at: now}
	n.children[level] = child
	t.bytes += nodeCost + len(level)
	return child
}

// link puts a value at the end of the ring.
func (t *nodes) link(v *value) {
	if t.silent == nil {
		v.prev, v.next, t.silent = v, v, v
		return
	}
	v.prev, v.next = t.silent.prev, t.silent
	v.prev.next, v.next.prev = v, v
}

func (t *nodes) unlink(v *value) {
	if v.next == v {
		t.silent = nil
		return
	}
	v.prev.next, v.next.prev = v.next, v.prev
	if t.silent == v {
		t.silent = v.next
	}
}

// forget removes a value, and the nodes that are not needed without it.
func (t *nodes) forget(v *value) {
	bytesBefore := t.bytes
	t.unlink(v)
	t.bytes -= valueCost + v.size()
	v.node.value = nil
	for n := v.node; n != nil; n = n.parent {
		if n.topics--; n.topics == 0 && n.parent != nil {
			delete(n.parent.children, n.level)
			t.bytes -= nodeCost + len(n.level)
		}
	}
	t.tenants.remove(v, bytesBefore-t.bytes)
}

// find returns the node of a topic, or nil.
func (t *nodes) find(name string) *node {
	n := &t.root
	for level := range strings.SplitSeq(name, "/") {
		if n = n.children[level]; n == nil {
			return nil
		}
	}
	return n
}

// first returns the first children in the order of their levels that a question is about, at most
// limit.
func (n *node) first(limit int, wanted func(*node) bool) []*node {
	var rows []*node
	order := func(a, b *node) int { return strings.Compare(a.level, b.level) }
	last := "" // if there are limit rows, no later one is needed
	for _, child := range n.children {
		if last != "" && child.level > last || !wanted(child) {
			continue
		}
		if rows = append(rows, child); len(rows) == 2*limit {
			slices.SortFunc(rows, order)
			rows = rows[:limit]
			last = rows[limit-1].level
		}
	}
	slices.SortFunc(rows, order)
	return rows[:min(limit, len(rows))]
}
