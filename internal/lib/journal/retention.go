package journal

import (
	"cmp"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// inOrder sorts the lines by Label.Seq.
func inOrder[T any](lines []line[T]) []line[T] {
	var highest uint64
	for i := range lines {
		highest = max(highest, lines[i].label.Seq)
		lines[i].place = cmp.Or(lines[i].label.Seq, highest)
	}
	slices.SortStableFunc(lines, func(a, b line[T]) int { return cmp.Compare(a.place, b.place) })
	return lines
}

// current returns the lines that have neither expired nor been replaced, in their order.
func (j *Journal[T]) current(lines []line[T], now time.Time) []line[T] {
	lastOfKey := make(map[string]int)
	for i := range lines {
		lastOfKey[lines[i].label.Key] = i
	}
	// Lines that seem to have expired unbelievably long ago wait until a later one expires.
	anyExpires := slices.ContainsFunc(lines, func(l line[T]) bool {
		return j.hasExpired(&l, now) && j.isBelievable(&l, now)
	})
	kept := lines[:0]
	for i, l := range lines {
		replaced := l.label.Key != "" && lastOfKey[l.label.Key] != i
		expired := anyExpires && j.hasExpired(&l, now)
		if !replaced && !expired {
			kept = append(kept, l)
		}
	}
	return kept
}

func (j *Journal[T]) hasExpired(l *line[T], now time.Time) bool {
	return j.options.MaxAge > 0 && now.Sub(l.label.Time) > j.options.MaxAge
}

// isBelievable is false for a line that only a clock far ahead would make so old.
func (j *Journal[T]) isBelievable(l *line[T], now time.Time) bool {
	return clock.IsBelievable(l.label.Time, now, j.options.MaxAge)
}

// renewOngoing sets the time of the lines whose state still lasts to now.
func renewOngoing[T any](lines []line[T], now time.Time) {
	hasLaterLine := make(map[string]bool)
	for i := len(lines) - 1; i >= 0; i-- {
		label := &lines[i].label
		if label.Ongoing && !hasLaterLine[label.Subject] {
			label.Time = now
		}
		hasLaterLine[label.Subject] = true
	}
}

// oldestTime returns the earliest believable time of the lines, or now if that is earlier.
func (j *Journal[T]) oldestTime(lines []line[T], now time.Time) time.Time {
	oldest := now
	for i := range lines {
		if lines[i].label.Time.Before(oldest) && j.isBelievable(&lines[i], now) {
			oldest = lines[i].label.Time
		}
	}
	return oldest
}

// lastOfRows returns the index of the last line of each row.
func lastOfRows[T any](lines []line[T]) map[string]int {
	last := make(map[string]int)
	for i := range lines {
		if row := lines[i].label.Row; row != "" {
			last[row] = i
		}
	}
	return last
}

// splitRows returns the indexes of the current rows, and those of all other lines.
func splitRows[T any](lines []line[T], lastOfRow map[string]int) (rows, others []int) {
	for i := range lines {
		label := &lines[i].label
		if label.Row != "" && lastOfRow[label.Row] == i && !label.DeletesRow {
			rows = append(rows, i)
		} else {
			others = append(others, i)
		}
	}
	return rows, others
}

// sizeOfRows returns the bytes of the current rows.
func sizeOfRows[T any](lines []line[T]) (size int64) {
	rows, _ := splitRows(lines, lastOfRows(lines))
	for _, i := range rows {
		size += lines[i].size()
	}
	return size
}

// fit returns, in their order, the current rows that fit into rowCapacity bytes, and the other
// lines that fit into capacity. The last line of a row also stays if an earlier one does, which
// would otherwise become the current row.
func fit[T any](lines []line[T], capacity, rowCapacity int64) (kept []line[T]) {
	lastOfRow := lastOfRows(lines)
	rows, others := splitRows(lines, lastOfRow)
	fits := make([]bool, len(lines))
	for _, i := range fairShare(lines, rows, rowCapacity) {
		fits[i] = true
	}
	for _, i := range fairShare(lines, others, capacity) {
		fits[i] = true
	}
	for i, l := range lines {
		if !fits[i] {
			continue
		}
		kept = append(kept, l)
		if l.label.Row != "" {
			fits[lastOfRow[l.label.Row]] = true
		}
	}
	return kept
}

// fairShare returns as many of the candidates as fit into capacity bytes. They are ascending
// indexes of lines, and it reorders them.
//
// It ranks the lines, newest first. Then it sorts them once for each level of Label.Owners, from
// the narrowest to the widest, by the bytes that their group has in this line and in those of a
// better rank. So the groups of a level take turns, and each keeps the order within it.
func fairShare[T any](lines []line[T], candidates []int, capacity int64) []int {
	ranked := candidates
	slices.Reverse(ranked)
	bytesSoFar := make([]int, len(lines))
	for levels := len(Label{}.Owners); levels > 0; levels-- {
		bytesOfGroup := make(map[[3]string]int)
		for _, i := range ranked {
			var group [3]string
			copy(group[:], lines[i].label.Owners[:levels])
			// Rounding lets the newest line win among lines of about the same size.
			bytesOfGroup[group] += (len(lines[i].text)/sizeUnit + 1) * sizeUnit
			bytesSoFar[i] = bytesOfGroup[group]
		}
		slices.SortStableFunc(ranked,
			func(a, b int) int { return cmp.Compare(bytesSoFar[a], bytesSoFar[b]) })
	}
	for fitting, i := range ranked {
		capacity -= lines[i].size()
		if capacity < 0 {
			return ranked[:fitting]
		}
	}
	return ranked
}

// sizeUnit is the multiple of bytes to which fairShare rounds the size of a line up.
const sizeUnit = 512
