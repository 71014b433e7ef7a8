// Package cursors encodes the positions of a stored session's feeds.
//
// They are one value under the session's key, so they are in the session's shard. The value has the
// version in one byte, and the session's Ref in eight. For each feed follow the digest of its
// filter, the length of its cursor as a varint, and the cursor. A value may outlive its session,
// and the Ref makes the next session ignore it.
package cursors

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/uniomq/unio/store"
)

// Table is the table of the store that has the values.
const Table = "feed/cursors"

const version = 1

// filterDigest stands for the filter of a feed, which may be long.
type filterDigest [16]byte

func digestOfFilter(filter string) filterDigest {
	sum := sha256.Sum256([]byte(filter))
	return filterDigest(sum[:len(filterDigest{})])
}

// Begin returns the value of a session without cursors.
func Begin(ref store.Ref) []byte {
	return binary.BigEndian.AppendUint64([]byte{version}, uint64(ref))
}

// Append adds the cursor of the feed with a filter to a value.
func Append(data []byte, filter string, cursor []byte) []byte {
	digest := digestOfFilter(filter)
	data = append(data, digest[:]...)
	data = binary.AppendUvarint(data, uint64(len(cursor)))
	return append(data, cursor...)
}

var (
	errDamaged = errors.New("the value is damaged")
	errNewer   = errors.New("a newer version of Unio has written the value")
)

// A Set has the cursors of one session.
type Set map[filterDigest][]byte

// Of returns the cursor of the feed with a filter, or nil.
func (s Set) Of(filter string) []byte { return s[digestOfFilter(filter)] }

// Decode returns the cursors in a value. There are none if it is of another session.
func Decode(data []byte, ref store.Ref) (Set, error) {
	const head, digestSize = 1 + 8, len(filterDigest{})
	switch {
	case len(data) > 0 && data[0] > version:
		return nil, errNewer
	case len(data) < head:
		return nil, errDamaged
	case store.Ref(binary.BigEndian.Uint64(data[1:])) != ref:
		return nil, nil
	}
	cursors := make(Set)
	for data = data[head:]; len(data) > 0; {
		if len(data) <= digestSize {
			return nil, errDamaged
		}
		digest, rest := filterDigest(data), data[digestSize:]
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return nil, errDamaged
		}
		cursors[digest], data = rest[n:n+int(size)], rest[n+int(size):]
	}
	return cursors, nil
}
