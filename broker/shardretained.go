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
	if n := b.cluster.numberer; n != nil {
		n.Gaining(shard)
	}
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
		b.retained.Put(m)
	}
	for _, name := range b.cluster.names.in(shard) {
		if !kept[name] {
			b.retained.Put(&store.Message{Topic: name})
		}
	}
	b.cluster.names.setRemote(shard, RetainedSize{})
	b.cluster.remote.set(shard, false)
}

// PartitionRetained says that only the owner of a shard has its retained messages, until
// ReplaceRetained. It is for a Cluster that carries calls to [Broker.ServeCall].
func (b *Broker) PartitionRetained(shard byte, size RetainedSize) {
	b.cluster.loading.unless(shard, func() {
		b.cluster.remote.set(shard, true)
		for _, name := range b.cluster.names.in(shard) {
			b.retained.Put(&store.Message{Topic: name})
		}
		b.cluster.names.setRemote(shard, size)
	})
}

// RetainedSize is a number of retained messages, and the bytes of their topics and payloads.
type RetainedSize struct{ Messages, Topics, Payloads int64 }

func (s *RetainedSize) add(sign int64, o RetainedSize) {
	s.Messages += sign * o.Messages
	s.Topics += sign * o.Topics
	s.Payloads += sign * o.Payloads
}

// RetainedSizes returns what this broker has of a shard, and what the whole cluster has.
func (b *Broker) RetainedSizes(shard byte) (here, total RetainedSize) {
	n := &b.cluster.names
	n.mu.Lock()
	defer n.mu.Unlock()
	total = n.local.total
	total.add(1, n.remote.total)
	return n.local.of[shard], total
}

type sizesByShard struct {
	of    [store.Shards]RetainedSize
	total RetainedSize
}

func (s *sizesByShard) add(shard byte, sign int64, size RetainedSize) {
	s.of[shard].add(sign, size)
	s.total.add(sign, size)
}

// namesByShard are the topics with a retained message. Only a broker in a cluster needs them.
type namesByShard struct {
	mu            sync.Mutex
	all           [store.Shards]map[string]int // with the size of the payload
	local, remote sizesByShard
}

// note records what is retained for a topic now.
func (n *namesByShard) note(b *Broker, name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	shard := store.ShardOf(name)
	all := &n.all[shard]
	if old := (*all)[name]; old > 0 {
		n.local.add(shard, -1, RetainedSize{1, int64(len(name)), int64(old)})
	}
	there, ok := b.retained.Get(name)
	if !ok {
		if delete(*all, name); len(*all) == 0 {
			*all = nil // a map does not shrink
		}
		return
	}
	if *all == nil {
		*all = make(map[string]int)
	}
	size := len(there.Message.Payload)
	(*all)[name] = size
	n.local.add(shard, 1, RetainedSize{1, int64(len(name)), int64(size)})
}

func (n *namesByShard) setRemote(shard byte, size RetainedSize) {
	n.mu.Lock()
	defer n.mu.Unlock()
	size.add(-1, n.remote.of[shard])
	n.remote.add(shard, 1, size)
}

// elsewhere returns what only other brokers have.
func (n *namesByShard) elsewhere() RetainedSize {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.remote.total
}

func (n *namesByShard) in(shard byte) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.all[shard]))
}

// SetRetained makes m the retained message of its topic; an empty payload clears it. Like
// ReplaceRetained, it does not change the store.
func (b *Broker) SetRetained(m *store.Message) {
	b.cluster.loading.unless(store.ShardOf(m.Topic), func() { b.retained.Put(m) })
}

// RetainedIn returns the retained messages whose topics are in a shard.
func (b *Broker) RetainedIn(shard byte) (all []*store.Message) {
	for _, name := range b.cluster.names.in(shard) {
		if there, ok := b.retained.Get(name); ok {
			all = append(all, there.Message)
		}
	}
	return all
}
