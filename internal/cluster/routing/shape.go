package routing

import (
	"bytes"
	"strings"
)

// A shape says where a filter has its wildcards. Of all filters with one shape, only one can match
// a topic, and it follows from the topic. So a hash is enough to find it (ADR 149).
//
// Records store shapes. That of a filter without wildcards is 0.
type shape uint16

const (
	// The lowest bits count the levels, without a last "#". The next ones have the index of the
	// level that is "+", or 0.
	shapeLevelBits = 4
	shapeLevelMask = 1<<shapeLevelBits - 1
	endsWithHash   = shape(1 << (2 * shapeLevelBits))

	// maxShapeLevels bounds the number of shapes, and so the hashes that one message can cost.
	maxShapeLevels = 12
)

// shapeOf returns the shape of a filter: its number of levels, which of them is "+", and whether it
// ends with "#". That of a filter without wildcards is 0. One that begins with a wildcard, has "+"
// twice, or is very deep has none.
func shapeOf(filter string) (s shape, ok bool) {
	if !strings.ContainsAny(filter, "+#") {
		return 0, true
	}
	levels, plus := 0, 0
	for level := range strings.SplitSeq(filter, "/") {
		switch {
		case level == "#" && levels > 0:
			// The "#" does not count as a level.
			s = endsWithHash
			continue
		case level == "+" && levels > 0 && plus == 0:
			plus = levels
		case level == "#", level == "+", levels == maxShapeLevels:
			return 0, false
		}
		levels++
	}
	return s | shape(plus<<shapeLevelBits|levels), levels <= maxShapeLevels
}

// appendFilter appends the filter of this shape that matches a topic, if there is one. s is not 0.
func (s shape) appendFilter(b, name []byte) (filter []byte, ok bool) {
	levels, plus := int(s&shapeLevelMask), int(s>>shapeLevelBits&shapeLevelMask)
	hasMore := true
	for i := range levels {
		// The topic has fewer levels than the shape.
		if !hasMore {
			return nil, false
		}
		var level []byte
		level, name, hasMore = bytes.Cut(name, []byte("/"))
		// The first level is never "+", so a plus of 0 means that there is none.
		switch i {
		case 0:
			b = append(b, level...)
		case plus:
			b = append(b, "/+"...)
		default:
			b = append(append(b, '/'), level...)
		}
	}
	if s&endsWithHash != 0 {
		return append(b, "/#"...), true
	}
	// Without "#", the topic must have no further level.
	return b, !hasMore
}
