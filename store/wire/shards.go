package wire

import (
	"encoding/binary"

	"github.com/uniomq/unio/store"
)

// AppendShards appends a set of shards as a bitmap.
func AppendShards(b []byte, s *store.ShardSet) []byte {
	for _, word := range s {
		b = binary.BigEndian.AppendUint64(b, word)
	}
	return b
}

// Shards reads what AppendShards has appended.
func (d *Decoder) Shards() (s store.ShardSet) {
	for i := range s {
		s[i] = d.Fixed()
	}
	return s
}
