package store

import (
	"math/bits"
	"strconv"
)

// Shards is the number of parts that a store has. A client is always in the same shard, on every
// process and every machine. So one machine of a cluster can have a shard, and another machine the
// next one. The number is part of the format of stores on a disk.
const Shards = 256

// ShardOf returns the shard of a session (by its Key), of a value (by its key, whatever its table
// is), or of a retained message (by its topic). So a value under the key of a session is in the
// shard of this session.
func ShardOf(key string) byte { return shardOfHash(hashOn(hashStart, key)) }

// hashStart is the FNV-1a hash of an empty text.
const hashStart = 14695981039346656037

// hashOn continues an FNV-1a hash with more bytes.
func hashOn[S string | []byte](h uint64, more S) uint64 {
	for i := range len(more) {
		h = (h ^ uint64(more[i])) * 1099511628211
	}
	return h
}

func shardOfHash(h uint64) byte {
	// keys that differ only at their end must spread, too: the last bytes are not in the first byte
	// of h
	h = (h ^ h>>33) * 0xFF51AFD7ED558CCD
	return byte(h >> shardShift)
}

// A Ref has its shard in the first byte, and a number in the others.
const shardShift = 56

// Shard returns the shard of a session. Only stores on a disk have Refs with a shard.
func (r Ref) Shard() byte { return byte(r >> shardShift) }

// Number returns the Ref without its shard.
func (r Ref) Number() uint64 { return uint64(r) & (1<<shardShift - 1) }

// RefOf returns the Ref with this number in a shard. The number 0 stands for the shard itself, in
// commands that belong to no session.
func RefOf(shard byte, number uint64) Ref { return Ref(uint64(shard)<<shardShift | number) }

// OutboxOf returns the source of what leaves the outbox of a shard: see Tx.Once.
func OutboxOf(shard byte) uint64 { return uint64(shard) + 1 }

// ShardSet is a set of shards.
type ShardSet [Shards / 64]uint64

// AllShards is the set of all shards.
var AllShards = ShardSet{^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0)}

// Add adds a shard.
func (s *ShardSet) Add(shard byte) { s[shard/64] |= 1 << (shard % 64) }

// Remove removes a shard.
func (s *ShardSet) Remove(shard byte) { s[shard/64] &^= 1 << (shard % 64) }

// Has reports whether the shard is in the set.
func (s *ShardSet) Has(shard byte) bool { return s[shard/64]>>(shard%64)&1 != 0 }

// Empty reports whether no shard is in the set.
func (s *ShardSet) Empty() bool { return *s == ShardSet{} }

// All calls fn for each shard of the set, in order.
func (s *ShardSet) All(fn func(shard byte) bool) {
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			if !fn(byte(i*64 + bits.TrailingZeros64(word))) {
				return
			}
		}
	}
}

// KeyIn returns a key in a shard: the prefix, and the lowest number that leads there.
func KeyIn(shard byte, prefix string) string {
	ofPrefix := hashOn(hashStart, prefix)
	var buffer [20]byte
	for n := int64(0); ; n++ {
		digits := strconv.AppendInt(buffer[:0], n, 10)
		if shardOfHash(hashOn(ofPrefix, digits)) == shard {
			return prefix + string(digits)
		}
	}
}
