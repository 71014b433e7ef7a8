package history

import (
	"slices"
	"time"
)

// maxStarts is how many starts a History keeps. A further one replaces the oldest.
const maxStarts = 200

// starts are the times at which the processes that wrote a history have started.
type starts struct {
	seconds []int64 // They count from 1970, and are in the order in which they were added.
	unsaved int     // So many of the last ones are not in the file.
}

// AddStart notes that the process has started. Charts show it as a mark.
func (h *History) AddStart(at time.Time) {
	if at.Year() < firstYear {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.starts.add(at.Unix())
	// A level that is not stored begins now, and not with its first row. Until then, a saved row
	// whose step is not over would be spread into the future.
	for i := range h.levels {
		if l := &h.levels[i]; !l.Stored && l.first == 0 {
			l.put(l.index(at)+1, slices.Repeat([]float32{gap}, l.width))
		}
	}
}

func (s *starts) add(second int64) {
	s.seconds = append(s.seconds[max(len(s.seconds)+1-maxStarts, 0):], second)
	s.unsaved = min(s.unsaved+1, maxStarts)
}

// between returns the starts from one second to another, both included.
func (s *starts) between(begin, end int64) (found []time.Time) {
	for _, second := range s.seconds {
		if begin <= second && second <= end {
			found = append(found, time.Unix(second, 0).UTC())
		}
	}
	return found
}

// takeForFile returns all starts, or only the unsaved ones. Afterwards all count as saved.
func (s *starts) takeForFile(all bool) []int64 {
	taken := s.seconds
	if !all {
		taken = taken[len(taken)-s.unsaved:]
	}
	s.unsaved = 0
	return taken
}
