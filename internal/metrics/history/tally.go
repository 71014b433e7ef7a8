package history

import "math"

// A tally is what a series has in some time. Unlike averages, tallies can be added and subtracted.
type tally struct {
	sum     float64 // of each number times its seconds; for a rate, that is a count
	seconds float64 // in which the series had a number
}

// number returns what a Chart has for a series from one second to another. mu is held, as for the
// other methods in this file.
func (h *History) number(finest, series int, from, to int64) float32 {
	t := h.tally(finest, series, from, to)
	switch {
	case t.seconds == 0:
		return gap
	case series == h.recorded:
		return float32(t.seconds)
	case h.isRate[series]:
		// Rows of another release may lack the series. Nothing was counted in them.
		return float32(t.sum / h.tally(finest, h.recorded, from, to).seconds)
	}
	return float32(t.sum / t.seconds)
}

// tally adds up a series from one second to another. Each moment comes from the first level, from
// finest on, that reaches back to it. A row that is only partly within the time gives its share.
func (h *History) tally(finest, series int, from, to int64) (total tally) {
	var finer *level
	finerFrom := int64(math.MaxInt64) // The levels before the present one begin here.
	for i := finest; i < len(h.levels) && from < finerFrom; i++ {
		l := &h.levels[i]
		if l.first == 0 || l.oldest() >= finerFrom {
			continue
		}
		until := min(to, finerFrom, l.last*l.step)
		for at := max(from, l.oldest()); at < until; {
			index := at/l.step + 1
			begin, end := (index-1)*l.step, min(index*l.step, finerFrom)
			row := h.tallyOfRow(l, index, series)
			if end < index*l.step {
				row = h.withoutFiner(row, finest, series, end, index*l.step)
				// A row of an earlier release does not say that the history began within it.
				if !h.hasRecorded(l, index) && finer.hasAllRows() {
					row = tally{}
				}
			}
			filledTo := h.filledTo(l, index, end, row.seconds)
			share := float64(max(min(filledTo, until)-at, 0)) / float64(filledTo-begin)
			total.sum += share * row.sum
			total.seconds += share * row.seconds
			at = end
		}
		finer, finerFrom = l, l.oldest()
	}
	return total
}

// filledTo returns the second at which the numbers of a row end. Up to the second end, the row has
// so many seconds. They end sooner if they are the last of a run, which a gap or a start follows.
func (h *History) filledTo(l *level, index, end int64, seconds float64) int64 {
	begin := (index - 1) * l.step
	if int64(seconds) >= end-begin || !h.hasRecorded(l, index) || !l.hasNumbers(index-1) {
		return end
	}
	if l.hasNumbers(index+1) && len(h.starts.between(end, (index+1)*l.step-1)) == 0 {
		return end
	}
	return begin + max(int64(seconds), 1)
}

func (h *History) hasRecorded(l *level, index int64) bool {
	return h.recorded >= 0 && isNumber(l.at(index, h.recorded))
}

func (h *History) tallyOfRow(l *level, index int64, series int) tally {
	seconds := float64(l.step)
	if h.hasRecorded(l, index) {
		seconds = float64(l.at(index, h.recorded))
	}
	switch {
	case !l.hasNumbers(index):
		return tally{}
	case series == h.recorded:
		return tally{seconds: seconds}
	case !isNumber(l.at(index, series)):
		return tally{}
	}
	return tally{float64(l.at(index, series)) * seconds, seconds}
}

// roundingError is the part of a sum that may be wrong because rows have 32 bits for a number.
const roundingError = 2e-7

// withoutFiner takes from the tally of a row what finer levels have of its end, so that nothing is
// counted twice. They have the time from one second to another.
func (h *History) withoutFiner(row tally, finest, series int, from, to int64) tally {
	seconds := row.seconds - h.tally(finest, h.recorded, from, to).seconds
	if seconds <= 0 {
		return tally{}
	}
	if series == h.recorded || !h.isRate[series] {
		return tally{row.sum * seconds / row.seconds, seconds}
	}
	sum := row.sum - h.tally(finest, series, from, to).sum
	if sum < roundingError*row.sum {
		sum = 0
	}
	return tally{sum, seconds}
}
