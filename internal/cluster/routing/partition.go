package routing

import (
	"bytes"
	"encoding/binary"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Every node has all retained messages while they fit into a cache. Beyond that, the shards with
// more than their part of it are partitioned: only the owner has their messages in memory, and the
// other brokers ask it. The owner decides. See ADR 96.

// SetRetainedCache sets the size of that cache in bytes.
func (n *Node) SetRetainedCache(size int64) { n.do(func() { n.cache = size }) }

func (v *shardView) isPartitioned() bool { return v.partitioned.Messages > 0 }

// footprint estimates the memory of retained messages.
func footprint(s broker.RetainedSize) int64 { return s.Topics + s.Payloads + 300*s.Messages }

// partitionOf returns what shardView.partitioned should be for a shard of this node.
func (n *Node) partitionOf(shard byte) broker.RetainedSize {
	limit := n.cache
	if n.shards[shard].isPartitioned() {
		limit /= 2 // so that it does not flap
	}
	size, total := n.b.RetainedSizes(shard)
	if n.level < partitionLevel || footprint(total) <= limit ||
		footprint(size) <= limit/store.Shards {
		return broker.RetainedSize{}
	}
	return size
}

// repartition tells the others what has changed. Each tick calls it.
func (n *Node) repartition() {
	for i := range n.shards {
		v, shard := &n.shards[i], byte(i)
		if v.owner != n.id {
			continue
		}
		was := v.partitioned
		switch v.partitioned = n.partitionOf(shard); {
		case v.partitioned == was:
		case v.isPartitioned():
			n.tell(sizeFrame(shard, v.partitioned))
		default:
			n.feedAll(shard)
		}
	}
}

func (n *Node) learnSize(from uint64, shard byte, size broker.RetainedSize) {
	if v := &n.shards[shard]; v.owner == from {
		v.partitioned = size
		n.b.PartitionRetained(shard, size)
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

// readPartitionFrame reads a frame, and returns what handles it.
func (n *Node) readPartitionFrame(
	from uint64, kind byte, stamp uint64, d *wire.Decoder,
) (learn func()) {
	switch kind {
	case frameSize:
		shard, size := d.Byte(), readSize(d)
		learn = func() { n.learnSize(from, shard, size) }
	case frameDigest:
		shard, topic := d.Byte(), d.Fixed()
		learn = func() { n.learnStamp(from, shard, topic, stamp) }
	case frameCall:
		number, request := d.Uint(), bytes.Clone(d.P)
		learn = func() { go n.serve(from, number, request) }
	case frameReturn:
		number, answer := d.Uint(), bytes.Clone(d.P)
		learn = func() { n.calls.end(number, answer) }
	}
	return learn
}
