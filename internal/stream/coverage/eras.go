package coverage

import (
	"cmp"
	"math"
	"slices"
)

// An Era ends where the dates of a log go back, because the clock was set back or a run has begun
// with a clock that was behind. The same date then means one time before it, and another after it.
type Era struct {
	// UpTo is its last ordinal.
	UpTo uint64 `json:"up_to"`
	// Jump is the number of the last jump of the clock that can be the next one for its messages.
	Jump int `json:"jump"`
}

const maxEras = 128

// AddEra ends an era, and forgets those whose messages are trimmed up to floor. It reports false if
// the era would have no messages.
func (r *Record) AddEra(e Era, floor uint64) bool {
	r.Eras = slices.DeleteFunc(r.Eras, func(old Era) bool { return old.UpTo <= floor })
	if n := len(r.Eras); e.UpTo <= floor || n > 0 && e.UpTo <= r.Eras[n-1].UpTo {
		return false
	}
	r.Eras = append(r.Eras[max(len(r.Eras)+1-maxEras, 0):], e)
	return true
}

// JumpsOf returns the arguments of broker.Dates.OfBetween for an ordinal.
func (r *Record) JumpsOf(ordinal uint64) (after, upTo int) {
	i, _ := slices.BinarySearchFunc(r.Eras, ordinal,
		func(e Era, ordinal uint64) int { return cmp.Compare(e.UpTo, ordinal) })
	upTo = math.MaxInt
	if i < len(r.Eras) {
		upTo = r.Eras[i].Jump
	}
	if i > 0 {
		after = r.Eras[i-1].Jump
	}
	return after, upTo
}
