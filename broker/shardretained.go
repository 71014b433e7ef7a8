package broker

import (
	"github.com/uniomq/unio/broker/internal/partition"
	"github.com/uniomq/unio/store"
)

// ReplaceRetained makes messages the only retained ones whose topics are in a shard. It does not
// change the store. It is for a Cluster, which gets them from the owner of the shard.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) ReplaceRetained(shard byte, all []*store.Message) {
	b.retained.shards.Replace(shard, all)
}

// loadRetained takes the retained messages of a shard that this broker is gaining from the store.
// It first tells the Cluster, which may read the store then.
func (m *member) loadRetained(shard byte, all []*store.Message) {
	m.Gaining(shard)
	m.retained.shards.Load(shard, all)
}

// PartitionRetained says that only the owner of a shard has its retained messages, until
// ReplaceRetained. It is for a Cluster that carries calls to [Broker.ServeCall].
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) PartitionRetained(shard byte, size RetainedSize) {
	b.retained.shards.Drop(shard, partition.Size(size))
}

// RetainedSize is a number of retained messages, and the bytes of their topics and payloads.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type RetainedSize struct{ Messages, Topics, Payloads int64 }

// RetainedSizes returns what this broker has of a shard, and what the whole cluster has.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) RetainedSizes(shard byte) (here, total RetainedSize) {
	ofShard, ofAll := b.retained.shards.Sizes(shard)
	return RetainedSize(ofShard), RetainedSize(ofAll)
}

// SetRetained makes m the retained message of its topic; an empty payload clears it. Like
// ReplaceRetained, it does not change the store.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) SetRetained(m *store.Message) {
	b.retained.shards.Put(m)
}

// RetainedIn returns the retained messages whose topics are in a shard.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) RetainedIn(shard byte) (all []*store.Message) {
	for _, entry := range b.retained.shards.Entries(shard) {
		all = append(all, entry.Message)
	}
	return all
}
