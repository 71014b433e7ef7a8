package broker

import (
	"maps"
	"slices"
	"sync"

	"github.com/uniomq/unio/store"
)

// ReplaceRetained makes messages the only retained ones whose topics are in a shard. It does not
// change the store. It is for a Cluster, which gets them from the owner of the shard.
func (b *Broker) ReplaceRetained(shard byte, all []*store.Message) {
	b.cluster.loading.unless(shard, func() { b.replaceRetained(shard, all) })
}

// loadRetained is the function RetainedOf of store.Recovery.
func (b *Broker) loadRetained(shard byte, all []*store.Message) {
	l := &b.cluster.loading
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shards.Add(shard)
	b.replaceRetained(shard, all)
}

// loading has the shards whose retained messages are those of the store already, while the Cluster
// does not know yet that this broker owns them. What their last owner tells meanwhile is older.
type loading struct {
	mu     sync.Mutex
	shards store.ShardSet
}

func (l *loading) unless(shard byte, change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.shards.Has(shard) {
		change()
	}
}

func (l *loading) end(shard byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shards.Remove(shard)
}

func (b *Broker) replaceRetained(shard byte, all []*store.Message) {
	kept := make(map[string]bool, len(all))
	for _, m := range all {
		kept[m.Topic] = true
		b.setRetained(m)
	}
	for _, name := range b.cluster.names.in(shard) {
		if !kept[name] {
			b.setRetained(&store.Message{Topic: name})
		}
	}
}

// namesByShard are the topics with a retained message. Only a broker in a cluster needs them.
type namesByShard struct {
	mu  sync.Mutex
	all [store.Shards]map[string]struct{}
}

// note records whether a topic has a retained message.
func (n *namesByShard) note(name string, has bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := &n.all[store.ShardOf(name)]
	switch {
	case !has:
		delete(*all, name)
	case *all == nil:
		*all = map[string]struct{}{name: {}}
	default:
		(*all)[name] = struct{}{}
	}
}

func (n *namesByShard) in(shard byte) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.all[shard]))
}

// SetRetained makes m the retained message of its topic; an empty payload clears it. Like
// ReplaceRetained, it does not change the store.
func (b *Broker) SetRetained(m *store.Message) {
	b.cluster.loading.unless(store.ShardOf(m.Topic), func() { b.setRetained(m) })
}

// RetainedIn returns the retained messages whose topics are in a shard.
func (b *Broker) RetainedIn(shard byte) (all []*store.Message) {
	for _, name := range b.cluster.names.in(shard) {
		if there, ok := b.retained.Get(name); ok {
			all = append(all, there.message)
		}
	}
	return all
}
