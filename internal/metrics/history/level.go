package history

import (
	"math"
	"slices"
	"time"
)

// gap is the number of a row that was never added.
var gap = float32(math.NaN())

// blockRows is how many rows get their memory at once.
const blockRows = 60

// level is a ring of rows. A row has the index of its time: the steps since 1970.
type level struct {
	Level
	step   int64       // seconds
	width  int         // numbers in a row
	blocks [][]float32 // nil until a row is put there
	// the first and the last row that were ever put; what is between them and was not put is a gap.
	// 0: there is none
	first, last int64
	// The rows that were put since the last save are among these. Both are 0 if there is none.
	firstUnsaved, lastUnsaved int64
}

func newLevel(l Level, width int) level {
	return level{
		Level: l, step: int64(l.Step / time.Second), width: width,
		blocks: make([][]float32, (l.Rows+blockRows-1)/blockRows),
	}
}

// index returns the index of the last row that ends at t or before.
func (l *level) index(t time.Time) int64 { return t.Unix() / l.step }

// knows reports whether the level has the row, or knows that it is a gap.
func (l *level) knows(i int64) bool {
	return l.first > 0 && i >= l.first && i > l.last-int64(l.Rows)
}

// oldest returns when the oldest row begins that is still kept, in seconds.
func (l *level) oldest() int64 { return max(l.first-1, l.last-int64(l.Rows)) * l.step }

// hasAllRows reports whether the ring has never been full, so that no row was overwritten.
func (l *level) hasAllRows() bool { return l.first > 0 && l.last-l.first+1 < int64(l.Rows) }

// row returns the memory of a row, and nil if it has none.
func (l *level) row(i int64) []float32 {
	at := int(i % int64(l.Rows))
	block := l.blocks[at/blockRows]
	if block == nil {
		return nil
	}
	at %= blockRows
	return block[at*l.width : (at+1)*l.width]
}

// at returns a number, or a gap.
func (l *level) at(i int64, series int) float32 {
	if i > l.last || !l.knows(i) {
		return gap
	}
	if row := l.row(i); row != nil {
		return row[series]
	}
	return gap
}

// hasNumbers reports whether a row is more than a gap.
func (l *level) hasNumbers(i int64) bool {
	return i <= l.last && l.knows(i) && slices.ContainsFunc(l.row(i), isNumber)
}

// put sets a row. It replaces the old one if its step is not over yet, or the clock was put back.
func (l *level) put(i int64, numbers []float32) {
	switch {
	case l.first == 0 || i <= l.last-int64(l.Rows): // the clock was far ahead
		clear(l.blocks)
		l.first, l.last = i, i
		l.markSaved()
	case i < l.first:
		l.first = i
	}
	for empty := max(l.last+1, i-int64(l.Rows)+1); empty < i; empty++ {
		fill(l.row(empty))
	}
	l.last = max(l.last, i)
	row := l.row(i)
	if row == nil {
		block := make([]float32, blockRows*l.width)
		fill(block)
		l.blocks[int(i%int64(l.Rows))/blockRows] = block
		row = l.row(i)
	}
	copy(row, numbers)
	if l.firstUnsaved == 0 || i < l.firstUnsaved {
		l.firstUnsaved = i
	}
	l.lastUnsaved = max(l.lastUnsaved, i)
}

func (l *level) markSaved() { l.firstUnsaved, l.lastUnsaved = 0, 0 }

// fill makes gaps.
func fill(numbers []float32) {
	for i := range numbers {
		numbers[i] = gap
	}
}
