package topic

import "sync/atomic"

// Marks records which filters have matched: see [Matches]. It is a Bloom filter of 128 KiB with one
// hash function, and is safe for concurrent use. The zero value is empty.
type Marks struct{ words [1 << 15]atomic.Uint32 }

// mark is the position of a filter in Marks: two bytes for the word, and one for the bit.
type mark [3]byte

func markOf(filter string) mark {
	h := uint32(2166136261) // FNV-1a
	for i := range len(filter) {
		h = (h ^ uint32(filter[i])) * 16777619
	}
	h ^= h >> 20
	return mark{byte(h), byte(h >> 8), byte(h >> 15)}
}

func (m *Marks) at(k mark) (word *atomic.Uint32, bit uint32) {
	return &m.words[(int(k[0])|int(k[1])<<8)%len(m.words)], 1 << (k[2] % 32)
}

// set writes only the first time, so that processors keep sharing the cache line.
func (m *Marks) set(k mark) {
	if word, bit := m.at(k); word.Load()&bit == 0 {
		word.Or(bit)
	}
}

// Has reports whether a filter may have matched. False is certain. True is wrong for about 1% of
// the other filters after 10,000 have matched, and for 60% after a million.
func (m *Marks) Has(filter string) bool {
	word, bit := m.at(markOf(splitTarget(filter).rest))
	return word.Load()&bit != 0
}
