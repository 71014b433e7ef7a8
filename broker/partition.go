package broker

import (
	"bytes"
	"context"
	"strings"
	"sync"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
	"github.com/uniomq/unio/topic"
)

// In a cluster with many retained messages, a broker lacks those of some shards, and asks their
// owners: see ADR 96.

// caller is a Cluster that carries requests to [Broker.ServeCall].
type caller interface {
	lookup.Owners
	// Calls reports whether all brokers know these requests, and the tickets of move.go.
	Calls() bool
	// RetainedChanged tells the other brokers of a change that no Parcel has made.
	RetainedChanged(topic string, done func())
}

func (m *member) calls() bool { return m.caller != nil && m.caller.Calls() }

// remoteShards are the shards whose retained messages this broker lacks. The tree has all others
// while the lock is held.
type remoteShards struct {
	sync.RWMutex
	shards store.ShardSet
}

func (r *remoteShards) set(shard byte, remote bool) {
	r.RLock()
	same := r.shards.Has(shard) == remote
	r.RUnlock()
	if same {
		return // without waiting for searches
	}
	r.Lock()
	defer r.Unlock()
	if r.shards.Remove(shard); remote {
		r.shards.Add(shard)
	}
}

// of returns those that a filter needs. The caller holds the lock.
func (r *remoteShards) of(filter string) (needed store.ShardSet) {
	switch {
	case r.shards.Empty() || systopic.IsSys([]byte(filter)):
	case strings.ContainsAny(filter, "+#"):
		return r.shards
	case r.shards.Has(store.ShardOf(filter)):
		needed.Add(store.ShardOf(filter))
	}
	return needed
}

// findRetained answers a request for Match or Branches, from all brokers that it needs.
func (b *Broker) findRetained(ctx context.Context, r lookup.Request) (lookup.Page, error) {
	remote, filter := &b.cluster.remote, r.Name
	if r.Op == lookup.Branches {
		filter += "#"
	}
	remote.RLock()
	r.Shards = remote.of(filter)
	local := b.retainedPage(&r, func(name string) bool {
		return !r.Shards.Has(store.ShardOf(name)) || systopic.IsSys([]byte(name))
	})
	remote.RUnlock()
	if r.Shards.Empty() {
		return local, nil
	}
	return b.cluster.lookup.Ask(ctx, r, local)
}

// retainedPage searches the tree for the messages whose topics count.
func (b *Broker) retainedPage(r *lookup.Request, counts func(name string) bool) (p lookup.Page) {
	if r.Op == lookup.Branches {
		chunk := make([]topic.Branch[*retained.Entry], 0, r.Limit)
		for _, found := range retained.Tree(b.retained).Branches(r.Name, r.From, chunk) {
			e := lookup.Entry{Topic: found.Topic, Below: found.Below}
			if found.Named && counts(e.Topic) {
				e.Serial, e.Message = found.Value.Serial, found.Value.Message
			}
			p.Entries = append(p.Entries, e)
		}
		return p
	}
	cursor, steps, size := topic.NewCursor(r.Name), roomSteps, int64(0)
	if first, _ := cursor.Position(); topic.Compare(r.From, first) > 0 {
		cursor.Back(r.From)
	}
	found := make([]*retained.Entry, 0, retainedChunk)
	for p.More = true; p.More && steps > 0; p.Next, p.More = cursor.Position() {
		found, _ = retained.Tree(b.retained).Next(&cursor, found[:0], &steps)
		for _, there := range found {
			m := there.Message
			if size >= lookup.PageBytes || len(p.Entries) == lookup.PageEntries {
				p.Next = m.Topic
				return p
			}
			if counts(m.Topic) {
				size += m.Size()
				p.Entries = append(p.Entries,
					lookup.Entry{Topic: m.Topic, Serial: there.Serial, Message: m})
			}
		}
	}
	return p
}

// ServeCall answers a request of another broker about retained messages. It may wait. The answer is
// empty if this broker does not own the shards. It is for a Cluster.
func (b *Broker) ServeCall(request []byte, answer func([]byte)) {
	r, err := lookup.DecodeRequest(request)
	if err != nil || !b.ownsAll(&r.Shards) {
		answer(nil)
		return
	}
	if r.Message != nil {
		b.serveChange(&r, answer)
		return
	}
	remote := &b.cluster.remote
	remote.RLock()
	p := b.retainedPage(&r, func(name string) bool {
		return r.Shards.Has(store.ShardOf(name)) && !systopic.IsSys([]byte(name))
	})
	lacks := remote.shards
	remote.RUnlock()
	for shard := range r.Shards.All {
		if lacks.Has(shard) { // the next owner has spoken before the store
			answer(nil)
			return
		}
	}
	if r.Op == lookup.Branches {
		b.discount(&r, p.Entries)
	}
	answer(p.Append(nil, r.Op))
}

func (b *Broker) ownsAll(shards *store.ShardSet) bool {
	owned, _ := b.cluster.shards.Get()
	for shard := range shards.All {
		if !owned.Has(shard) {
			return false
		}
	}
	return true
}

// discount subtracts from branches what is not in the shards of the request.
func (b *Broker) discount(r *lookup.Request, branches []lookup.Entry) {
	byTopic := make(map[string]*lookup.Entry, len(branches))
	for i := range branches {
		e := &branches[i]
		if byTopic[e.Topic] = e; systopic.IsSys([]byte(e.Topic + "/")) {
			e.Below = 0
		}
	}
	for shard := range store.AllShards.All {
		if r.Shards.Has(shard) {
			continue
		}
		for _, name := range b.cluster.names.in(shard) {
			rest, below := strings.CutPrefix(name, r.Name)
			if end := strings.IndexByte(rest, '/'); below && end >= 0 {
				if e := byTopic[name[:len(r.Name)+end]]; e != nil {
					e.Below = max(e.Below-1, 0)
				}
			}
		}
	}
}

// serveChange deletes or restores a message for an operator.
func (b *Broker) serveChange(r *lookup.Request, answer func([]byte)) {
	here, m := b.Retained().Local(), r.Message
	change := here.Restore
	if r.Op == lookup.Delete {
		change = here.Delete
		if now := here.Get(m.Topic); now != nil &&
			bytes.Equal(wire.AppendMessage(nil, now), wire.AppendMessage(nil, m)) {
			m = now
		}
	}
	n, err := change([]*store.Message{m})
	b.cluster.caller.RetainedChanged(m.Topic, func() {
		if err != nil {
			answer(nil)
			return
		}
		answer((&lookup.Page{Entries: make([]lookup.Entry, n)}).Append(nil, r.Op))
	})
}
