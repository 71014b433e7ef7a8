package coverage

import "hash/crc32"

// Topics is a set of topic names with one bit for each hash. So it has a fixed size, and may have
// names that were never added. The zero value is empty.
type Topics []byte

const topicsBytes = 1024

func bitOf(name string) (index int, mask byte) {
	hash := crc32.ChecksumIEEE([]byte(name))
	return int(hash / 8 % topicsBytes), 1 << (hash % 8)
}

// Has reports whether a name may have been added.
func (t Topics) Has(name string) bool {
	index, mask := bitOf(name)
	return index < len(t) && t[index]&mask != 0
}

// Add adds a name, and reports whether that has changed the set.
func (t *Topics) Add(name string) bool {
	if t.Has(name) {
		return false
	}
	index, mask := bitOf(name)
	*t = append(*t, make([]byte, max(topicsBytes-len(*t), 0))...)
	(*t)[index] |= mask
	return true
}
