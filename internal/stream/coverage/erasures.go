package coverage

import (
	"slices"

	"github.com/uniomq/unio/internal/lib/filters"
)

// Erasures says what operators have erased from a log.
type Erasures struct {
	Filters []ErasedFilter `json:"filters,omitempty"` // The one that was added last is last.
	// Batches counts the transactions that have erased messages. What was computed from the log
	// before it has changed may have erased messages.
	Batches uint64 `json:"batches,omitempty"`
	// The log has begun after the ordinal HeadAfter, until erasures moved that to HeadUpTo.
	HeadAfter uint64 `json:"head_after,omitempty"`
	HeadUpTo  uint64 `json:"head_up_to,omitempty"`
}

// An ErasedFilter has lost its messages from before a date.
type ErasedFilter struct {
	Filter string `json:"filter,omitempty"` // If it is empty, any topic may have lost them.
	Before int64  `json:"before"`
}

// Add notes that a filter loses its messages from before a date.
func (e *Erasures) Add(filter string, before int64) {
	isSame := func(f ErasedFilter) bool { return f.Filter == filter }
	if i := slices.IndexFunc(e.Filters, isSame); i >= 0 && e.Filters[i].Before >= before {
		return
	}
	e.Filters = append(slices.DeleteFunc(e.Filters, isSame), ErasedFilter{filter, before})
	bytes := 0
	for i, f := range slices.Backward(e.Filters) {
		bytes += len(f.Filter)
		if bytes > maxFilterBytes || len(e.Filters)-i > maxErasedFilters {
			for _, forgotten := range e.Filters[:i] {
				f.Before = max(f.Before, forgotten.Before)
			}
			e.Filters = e.Filters[i:]
			e.Filters[0] = ErasedFilter{Before: f.Before}
			return
		}
	}
}

const maxErasedFilters = 32

// Before returns the date before which messages of a wanted filter may have been erased, or 0. An
// empty filter stands for all topics.
func (e *Erasures) Before(wanted string) (date int64) {
	for _, f := range e.Filters {
		if wanted == "" || f.Filter == "" || filters.Overlaps(f.Filter, wanted) {
			date = max(date, f.Before)
		}
	}
	return date
}

// MoveHead notes that an erasure has moved the ordinal after which the log begins.
func (e *Erasures) MoveHead(from, to uint64) { e.HeadAfter, e.HeadUpTo = e.TrimmedUpTo(from), to }

// TrimmedUpTo returns the ordinal up to which the limits have removed all messages of a log that
// begins after floor.
func (e *Erasures) TrimmedUpTo(floor uint64) uint64 {
	if floor <= e.HeadUpTo {
		return min(floor, e.HeadAfter)
	}
	return floor
}
