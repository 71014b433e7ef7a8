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
	// Latest is the time of its last message, or of that of a forgotten era before it. It is 0 if a
	// jump has ended the era, because the corrected times then go on ascending.
	Latest int64 `json:"latest,omitempty"`
}

const maxEras = 128

// AddEra ends an era, and reports whether that has changed the record. An era may have no messages,
// or only those that are trimmed up to floor. It is then kept while it says which jumps are too old
// for the next messages.
func (r *Record) AddEra(e Era, floor uint64) bool {
	last := Era{UpTo: floor}
	if n := len(r.Eras); n > 0 {
		last = r.Eras[n-1]
		last.UpTo = max(last.UpTo, floor)
	}
	if e.UpTo <= last.UpTo && e.Jump <= last.Jump && e.Latest <= last.Latest {
		return false
	}
	e.UpTo = max(e.UpTo, last.UpTo)
	all := append(slices.Clip(r.Eras), e)
	hasMessages := func(i int) bool {
		return all[i].UpTo > floor && (i == 0 || all[i].UpTo > all[i-1].UpTo)
	}
	r.Eras = nil
	for i := range all {
		isNeeded := i == len(all)-1 || hasMessages(i) || hasMessages(i+1)
		if isNeeded && i >= len(all)-maxEras {
			r.Eras = append(r.Eras, all[i])
		} else {
			all[i+1].Latest = max(all[i+1].Latest, all[i].Latest)
		}
	}
	return true
}

// EndOfErasUpTo returns a time after all messages of the eras that end at an ordinal or before it,
// or 0. It leaves out an era that ends after now, so that a clock which was far ahead does not make
// the log incomplete for years.
func (r *Record) EndOfErasUpTo(ordinal uint64, now int64) (end int64) {
	for _, e := range r.Eras {
		if e.UpTo <= ordinal && e.Latest != 0 && e.Latest < now {
			end = max(end, e.Latest+1)
		}
	}
	return end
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
