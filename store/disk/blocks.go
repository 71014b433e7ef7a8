package disk

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/uniomq/unio/store"
)

// An iterator loads one block of each level, even of those that have none of its keys. A block with
// a large message is as large as that message, so reading a few bytes could take tens of MB. To
// avoid this, such a message gets a block of its own, and the index says of each block which kinds
// and sessions it may have. A file that lacks this is read as usual.

// placeProperty names the range of placeOf in the index. Files keep it, so a change of placeOf
// needs another name.
const placeProperty = "unio.place"

// placeOf returns a number that is the same for the keys of one kind and one session. Its highest
// byte is the kind, and the shard and the low bytes of the session's number follow.
func placeOf(kind byte, ref store.Ref) uint64 {
	return uint64(kind)<<56 | uint64(ref.Shard())<<48 | ref.Number()&(1<<48-1)
}

// indexPlaces makes a database write the files in this way.
func indexPlaces(o *pebble.Options) {
	// A block ends before the key that would overfill it, however little it has. The other levels
	// inherit this.
	o.Levels[0].BlockSizeThreshold = 1
	o.BlockPropertyCollectors = append(o.BlockPropertyCollectors,
		func() pebble.BlockPropertyCollector {
			return sstable.NewBlockIntervalCollector(placeProperty, placeMapper{}, nil)
		})
}

// placeMapper tells Pebble the place of each key that it writes, also of a deletion.
type placeMapper struct{}

// MapPointKey implements sstable.IntervalMapper.
func (placeMapper) MapPointKey(key pebble.InternalKey, _ []byte) (sstable.BlockInterval, error) {
	var place uint64
	if len(key.UserKey) >= headSize {
		place = placeOf(key.UserKey[1], refOf(key.UserKey))
	}
	return sstable.BlockInterval{Lower: place, Upper: place + 1}, nil
}

// MapRangeKeys implements sstable.IntervalMapper. The store has no such keys.
func (placeMapper) MapRangeKeys(sstable.Span) (sstable.BlockInterval, error) {
	return sstable.BlockInterval{}, nil
}

// inSession returns the options of an iterator from lower to before upper. All keys of this range
// must have the kind and the session of lower.
func inSession(lower, upper []byte) *pebble.IterOptions {
	place := placeOf(lower[1], refOf(lower))
	return &pebble.IterOptions{
		LowerBound: lower, UpperBound: upper, PointKeyFilters: onlyPlaces(place, place+1),
	}
}

// inKind returns the options of an iterator for the keys of one kind. What it finds of other kinds
// may be incomplete, or deleted.
func inKind(kind byte) *pebble.IterOptions {
	return &pebble.IterOptions{PointKeyFilters: onlyPlaces(placeOf(kind, 0), placeOf(kind+1, 0))}
}

// onlyPlaces skips the blocks without a place from first to before end. Pebble appends a filter of
// its own, for which the result has room.
func onlyPlaces(first, end uint64) []pebble.BlockPropertyFilter {
	filter := sstable.NewBlockIntervalFilter(placeProperty, first, end, nil)
	return append(make([]pebble.BlockPropertyFilter, 0, 2), filter)
}
