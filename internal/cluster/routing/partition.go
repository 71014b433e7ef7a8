package routing

import (
	"encoding/binary"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Every node has all retained messages while they fit into a cache. Beyond that, the shards with
// more than their part of it are partitioned: only the owner has their messages in memory, and the
// other brokers ask it. The owner decides. See ADR 96.
//
// The feed of a shard is its filters and retained messages, which its owner sends to all nodes.
// That of a partitioned shard has only the size of the messages. When a node loses a feed, it sends
// the others a record with the shard's last filters.

// SetRetainedCache sets the size of that cache in bytes.
func (n *Node) SetRetainedCache(size int64) {
	n.feeds.locked(func() { n.feeds.retainedCache = size })
}

func (f *feeds) isPartitioned(shard byte) bool { return f.partitioned[shard].Messages > 0 }

// footprint estimates the memory of retained messages. The factor is for the bytes that a message
// takes besides its topic and payload.
func footprint(s broker.RetainedSize) int64 { return s.Topics + s.Payloads + 300*s.Messages }

// partitionOf decides whether only this node, as their owner, keeps the retained messages of a
// shard. That is so if all retained messages exceed the cache, and the shard has more than its even
// share of that. It then returns their size, and otherwise zero.
func (f *feeds) partitionOf(shard byte) broker.RetainedSize {
	limit := f.retainedCache
	// A partitioned shard stays so down to half the limit, which keeps it from flapping.
	if f.isPartitioned(shard) {
		limit /= 2
	}
	size, total := f.view.broker.RetainedSizes(shard)
	if footprint(total) <= limit || footprint(size) <= limit/store.Shards {
		return broker.RetainedSize{}
	}
	return size
}

// repartition decides anew for each shard of this node whether all nodes keep its retained
// messages, or only this one. It sends the others a size that has changed, or the whole feed if
// they keep the messages again. Each tick calls it.
func (f *feeds) repartition() {
	for i, previous := range f.partitioned {
		shard := byte(i)
		if !f.view.owns(shard) {
			continue
		}
		f.partitioned[shard] = f.partitionOf(shard)
		switch {
		case f.partitioned[shard] == previous:
		case f.isPartitioned(shard):
			f.view.broadcast(sizeFrame(shard, f.partitioned[shard]))
		default:
			f.sendToAll(shard)
		}
	}
}

func (f *feeds) learnSize(from uint64, shard byte, size broker.RetainedSize) {
	if f.view.owner(shard) == from {
		f.partitioned[shard] = size
		f.view.broker.PartitionRetained(shard, size)
	}
}

func sizeFrame(shard byte, s broker.RetainedSize) []byte {
	return appendSize([]byte{frameSize, shard}, s)
}

func appendSize(b []byte, s broker.RetainedSize) []byte {
	for _, v := range []int64{s.Messages, s.Topics, s.Payloads} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

func readSize(d *wire.Decoder) broker.RetainedSize {
	return broker.RetainedSize{
		Messages: int64(d.Uint()), Topics: int64(d.Uint()), Payloads: int64(d.Uint()),
	}
}

func digestFrame(topic string) []byte {
	return binary.BigEndian.AppendUint64([]byte{frameDigest, store.ShardOf(topic)}, digest(topic))
}
