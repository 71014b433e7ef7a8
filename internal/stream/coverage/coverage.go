// Package coverage says which messages a partition of a stream has, beyond what its log shows: since
// when it has its filters, which times it has missed, and which topics have lost messages. It does no
// I/O. Dates are milliseconds since 1970, as the clock has shown them. See ADR 164.
package coverage

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/filters"
)

// A Record is stored with the log of a partition. Each of its lists is bounded, and forgets details
// only so that it claims less.
type Record struct {
	// Earlier has the filters that the log has had before its present ones, the oldest first.
	Earlier []Definition `json:"earlier,omitempty"`
	Gaps    []Gap        `json:"gaps,omitempty"` // They are in order.
	// Evicted has the topics that have lost their oldest messages to the limits of a history.
	Evicted Topics `json:"evicted,omitempty"`
	// LostUpTo is an ordinal up to which messages of any topic may be missing.
	LostUpTo uint64 `json:"lost_up_to,omitempty"`
	Eras     []Era  `json:"eras,omitempty"` // They are in order.
}

// Clone returns a copy that shares nothing which is ever changed.
func (r Record) Clone() Record {
	r.Earlier, r.Gaps = slices.Clone(r.Earlier), slices.Clone(r.Gaps)
	r.Evicted, r.Eras = slices.Clone(r.Evicted), slices.Clone(r.Eras)
	return r
}

// A Definition has the filters that a log has had until a date.
type Definition struct {
	Filters []string `json:"filters"` // There are none if they are not known any more.
	Until   int64    `json:"until"`
}

const maxDefinitions, maxFilterBytes = 16, 16 << 10

// AddDefinition notes that the log has had other filters until now.
func (r *Record) AddDefinition(d Definition) {
	r.Earlier = append(r.Earlier, d)
	bytes := 0
	for i := len(r.Earlier) - 1; i >= 0; i-- {
		for _, filter := range r.Earlier[i].Filters {
			bytes += len(filter)
		}
		if bytes > maxFilterBytes || len(r.Earlier)-i > maxDefinitions {
			r.Earlier = r.Earlier[i:]
			r.Earlier[0].Filters = nil
			return
		}
	}
}

// Since returns from when on the log has taken all that its present filters have of a wanted one,
// which is empty for everything. It is 0 if the log has always done so. All filters begin with mount.
func (r *Record) Since(wanted string, present []string, mount string) int64 {
	bare := func(filter string) string { return strings.TrimPrefix(filter, mount) }
	for _, d := range slices.Backward(r.Earlier) {
		had := func(filter string) bool {
			return slices.ContainsFunc(d.Filters,
				func(own string) bool { return filters.Covers(bare(own), bare(filter)) })
		}
		isNew := func(filter string) bool {
			if wanted == "" {
				return !had(filter)
			}
			both, overlap := filters.Intersection(bare(filter), bare(wanted))
			return overlap && !had(mount+both)
		}
		if slices.ContainsFunc(present, isNew) {
			return d.Until
		}
	}
	return 0
}
