// Package filterset keeps the topic filters of one session.
package filterset

import (
	"slices"
	"sync"

	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/topic"
)

// Set is a set of filters of one session. They are in a slice, which needs less memory and
// time than a map. They move to a map when more than fewFilters would have to be searched, which
// most sessions never need. No other lock is taken while mu is held.
type Set struct {
	mu     sync.Mutex
	listed []string
	mapped map[string]struct{} // If it is not nil, listed is empty.
	shared int                 // number of filters that are of shared subscriptions
}

const (
	// fewFilters is the largest number of filters that are searched one by one.
	fewFilters = 16
	// maxListed bounds the time that a move to the map takes, to about a millisecond.
	maxListed = 1 << 14
)

// Add adds a filter that the index has found to be new. The set can still have it, while another
// goroutine is about to remove it. It may then be listed twice until that has happened.
func (f *Set) Add(filter string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mapIfMoreThan(sizes.Choose("listed filters", maxListed, 1))
	if f.mapped != nil {
		f.addMapped(filter)
		return
	}
	f.listed = append(f.listed, filter)
	f.shared += sharedCount(filter)
}

// addMapped adds a filter to the map, unless that has it already. mu is held.
func (f *Set) addMapped(filter string) {
	before := len(f.mapped)
	f.mapped[filter] = struct{}{}
	if len(f.mapped) > before {
		f.shared += sharedCount(filter)
	}
}

// mapIfMoreThan moves the filters to a map if more than limit are listed. mu is held.
func (f *Set) mapIfMoreThan(limit int) {
	if len(f.listed) <= limit {
		return
	}
	f.mapped, f.shared = make(map[string]struct{}, len(f.listed)), 0
	for _, filter := range f.listed {
		f.addMapped(filter)
	}
	f.listed = nil
}

// Has reports whether the set has a filter.
func (f *Set) Has(filter string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mapIfMoreThan(fewFilters)
	_, ok := f.mapped[filter]
	return ok || slices.Contains(f.listed, filter)
}

// Count returns the number of filters, and how many of them are of shared subscriptions.
func (f *Set) Count() (all, shared int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.listed) + len(f.mapped), f.shared
}

// Remove removes a filter, which must be in the set.
func (f *Set) Remove(filter string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mapIfMoreThan(fewFilters)
	f.shared -= sharedCount(filter)
	delete(f.mapped, filter)
	for i, s := range f.listed {
		if s == filter {
			last := len(f.listed) - 1
			f.listed[i], f.listed[last] = f.listed[last], ""
			f.listed = f.listed[:last]
			return
		}
	}
}

// Clear removes all filters, and returns them.
func (f *Set) Clear() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := f.list()
	f.listed, f.mapped, f.shared = nil, nil, 0
	return all
}

// All returns every filter.
func (f *Set) All() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.list()
}

// Any reports whether match returns true for one of the filters. match must not wait.
func (f *Set) Any(match func(filter string) bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.ContainsFunc(f.listed, match) {
		return true
	}
	for filter := range f.mapped {
		if match(filter) {
			return true
		}
	}
	return false
}

// list returns every filter. mu is held.
func (f *Set) list() []string {
	all := make([]string, 0, len(f.listed)+len(f.mapped))
	all = append(all, f.listed...)
	for s := range f.mapped {
		all = append(all, s)
	}
	return all
}

// IsShared reports whether a filter is that of a shared subscription.
func IsShared(filter string) bool {
	_, _, shared := topic.SplitShare(filter)
	return shared
}

// sharedCount returns 1 for the filter of a shared subscription, otherwise 0.
func sharedCount(filter string) int {
	if IsShared(filter) {
		return 1
	}
	return 0
}
