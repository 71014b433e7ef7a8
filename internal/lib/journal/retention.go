package journal

import (
	"cmp"
	"slices"
	"time"
)

// current returns the lines that have neither expired nor been replaced, in their order.
func (j *Journal[T]) current(lines []line[T], now time.Time) []line[T] {
	lastOfKey := make(map[string]int)
	for i := range lines {
		lastOfKey[lines[i].label.Key] = i
	}
	kept := lines[:0]
	for i, l := range lines {
		replaced := l.label.Key != "" && lastOfKey[l.label.Key] != i
		expired := j.options.MaxAge > 0 && now.Sub(l.label.Time) > j.options.MaxAge
		if !replaced && !expired {
			kept = append(kept, l)
		}
	}
	return kept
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

// oldestTime returns the earliest time of the lines, or latest if that is earlier.
func oldestTime[T any](lines []line[T], latest time.Time) time.Time {
	oldest := latest
	for i := range lines {
		if lines[i].label.Time.Before(oldest) {
			oldest = lines[i].label.Time
		}
	}
	return oldest
}

// fairShare returns as many of the lines as fit into capacity bytes, in their order.
//
// It ranks the lines, newest first. Then it sorts them once for each level of Label.Owners, from
// the narrowest to the widest, by the bytes that their group has in this line and in those of a
// better rank. So the groups of a level take turns, and each keeps the order within it.
func fairShare[T any](lines []line[T], capacity int64) []line[T] {
	ranked := make([]int, len(lines)) // indexes of lines, the best first
	for i := range ranked {
		ranked[i] = len(lines) - 1 - i
	}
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
	fitting := 0
	for _, i := range ranked {
		capacity -= int64(len(lines[i].text)) + 1
		if capacity < 0 {
			break
		}
		fitting++
	}
	slices.Sort(ranked[:fitting])
	kept := make([]line[T], fitting)
	for to, from := range ranked[:fitting] {
		kept[to] = lines[from]
	}
	return kept
}

// sizeUnit is the multiple of bytes to which fairShare rounds the size of a line up.
const sizeUnit = 512
