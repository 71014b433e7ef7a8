// Package partition divides the retained messages of a cluster by shard. With many of them, a
// broker lacks those of some shards, and asks their owners: see ADR 96 and package lookup.
package partition

import (
	"maps"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/store"
)

// An Index knows which topics of a retained.Set are in each shard, and for which shards only other
// brokers have the messages.
type Index struct {
	set *retained.Set

	loadingMu sync.Mutex // It is taken before the other two locks.
	// loading has the shards whose messages are those of the store already, while the cluster does
	// not know yet that this broker owns them. What their last owner sends meanwhile is older.
	loading store.ShardSet

	remoteMu sync.RWMutex // While it is held, the set has all shards that are not in remote.
	remote   store.ShardSet

	mu           sync.Mutex                   // It guards the fields below.
	payloadSizes [store.Shards]map[string]int // The keys are the topics.
	// These are the messages of this broker, and those that it lacks.
	here, there sizes
}

// Size is a number of retained messages, and the bytes of their topics and payloads.
type Size struct{ Messages, Topics, Payloads int64 }

func (s *Size) add(sign int64, o Size) {
	s.Messages += sign * o.Messages
	s.Topics += sign * o.Topics
	s.Payloads += sign * o.Payloads
}

type sizes struct {
	byShard [store.Shards]Size
	total   Size
}

func (s *sizes) add(shard byte, sign int64, size Size) {
	s.byShard[shard].add(sign, size)
	s.total.add(sign, size)
}

// NewIndex returns an Index that lacks no shard. In a cluster, the observer of the set calls Note.
func NewIndex(set *retained.Set) *Index { return &Index{set: set} }

// Note records what the set has for a topic now.
func (x *Index) Note(name string) {
	if systopic.IsSys([]byte(name)) {
		return // Each broker has its own.
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	shard := store.ShardOf(name)
	all := &x.payloadSizes[shard]
	// A retained payload is never empty, so 0 means that the topic had no message.
	if old := (*all)[name]; old > 0 {
		x.here.add(shard, -1, Size{1, int64(len(name)), int64(old)})
	}
	entry, exists := x.set.Get(name)
	if !exists {
		delete(*all, name)
		if len(*all) == 0 {
			*all = nil // A map does not shrink.
		}
		return
	}
	if *all == nil {
		*all = make(map[string]int)
	}
	size := len(entry.Message.Payload)
	(*all)[name] = size
	x.here.add(shard, 1, Size{1, int64(len(name)), int64(size)})
}

// Names returns the topics of a shard for which this broker has a message.
func (x *Index) Names(shard byte) []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Keys(x.payloadSizes[shard]))
}

// Entries returns the messages that this broker has of a shard.
func (x *Index) Entries(shard byte) (all []*retained.Entry) {
	for _, name := range x.Names(shard) {
		if entry, exists := x.set.Get(name); exists {
			all = append(all, entry)
		}
	}
	return all
}

// Sizes returns what this broker has of a shard, and what the whole cluster has.
func (x *Index) Sizes(shard byte) (here, total Size) {
	x.mu.Lock()
	defer x.mu.Unlock()
	total = x.here.total
	total.add(1, x.there.total)
	return x.here.byShard[shard], total
}

// Elsewhere returns what only other brokers have.
func (x *Index) Elsewhere() Size {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.there.total
}

// Load takes the messages of a shard from the store. Until EndLoading, Put, Replace and Drop ignore
// that shard.
func (x *Index) Load(shard byte, all []*store.Message) {
	x.loadingMu.Lock()
	defer x.loadingMu.Unlock()
	x.loading.Add(shard)
	x.replace(shard, all)
}

// EndLoading is called when the cluster knows whether this broker owns a shard.
func (x *Index) EndLoading(shard byte) {
	x.loadingMu.Lock()
	defer x.loadingMu.Unlock()
	x.loading.Remove(shard)
}

func (x *Index) unlessLoading(shard byte, change func()) {
	x.loadingMu.Lock()
	defer x.loadingMu.Unlock()
	if !x.loading.Has(shard) {
		change()
	}
}

// Put takes a message from the owner of its shard. An empty payload clears the topic.
func (x *Index) Put(m *store.Message) {
	x.unlessLoading(store.ShardOf(m.Topic), func() { x.set.Put(m) })
}

// Replace takes all messages of a shard from its owner.
func (x *Index) Replace(shard byte, all []*store.Message) {
	x.unlessLoading(shard, func() { x.replace(shard, all) })
}

// replace makes all the only retained messages of a shard, and records that this broker no longer
// lacks the shard.
func (x *Index) replace(shard byte, all []*store.Message) {
	kept := make(map[string]bool, len(all))
	for _, m := range all {
		kept[m.Topic] = true
		x.set.Put(m)
	}
	x.clearExcept(shard, kept)
	x.setSizeThere(shard, Size{})
	x.setRemote(shard, false)
}

// Drop removes the retained messages of a shard from this broker, so that searches ask its owner,
// until Replace or Load. there is the size of what the owner has.
func (x *Index) Drop(shard byte, there Size) {
	x.unlessLoading(shard, func() {
		x.setRemote(shard, true)
		x.clearExcept(shard, nil)
		x.setSizeThere(shard, there)
	})
}

func (x *Index) clearExcept(shard byte, kept map[string]bool) {
	for _, name := range x.Names(shard) {
		if !kept[name] {
			// An empty payload clears the topic.
			x.set.Put(&store.Message{Topic: name})
		}
	}
}

func (x *Index) setSizeThere(shard byte, size Size) {
	x.mu.Lock()
	defer x.mu.Unlock()
	size.add(-1, x.there.byShard[shard])
	x.there.add(shard, 1, size)
}

func (x *Index) setRemote(shard byte, isRemote bool) {
	x.remoteMu.RLock()
	isSame := x.remote.Has(shard) == isRemote
	x.remoteMu.RUnlock()
	if isSame {
		return // It need not wait for searches.
	}
	x.remoteMu.Lock()
	defer x.remoteMu.Unlock()
	if isRemote {
		x.remote.Add(shard)
	} else {
		x.remote.Remove(shard)
	}
}
