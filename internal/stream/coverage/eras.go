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

// AddEra ends an era, and reports whether that has changed the record. An era may have no messages,
// or only those that are trimmed up to floor. It is then kept while it says which jumps are too old
// for the next messages.
func (r *Record) AddEra(e Era, floor uint64) bool {
	last := Era{UpTo: floor}
	if n := len(r.Eras); n > 0 {
		last = Era{UpTo: max(r.Eras[n-1].UpTo, floor), Jump: r.Eras[n-1].Jump}
	}
	if e.UpTo <= last.UpTo && e.Jump <= last.Jump {
		return false
	}
	all := append(slices.Clip(r.Eras), Era{UpTo: max(e.UpTo, last.UpTo), Jump: e.Jump})
	hasMessages := func(i int) bool {
		return all[i].UpTo > floor && (i == 0 || all[i].UpTo > all[i-1].UpTo)
	}
	r.Eras = nil
	for i := max(len(all)-maxEras, 0); i < len(all); i++ {
		if i == len(all)-1 || hasMessages(i) || hasMessages(i+1) {
			r.Eras = append(r.Eras, all[i])
		}
	}
	return true
}

// LastEraEnd returns the last ordinal of the eras that have ended, or 0.
func (r *Record) LastEraEnd() uint64 {
	if len(r.Eras) == 0 {
		return 0
	}
	return r.Eras[len(r.Eras)-1].UpTo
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
