// Package coverage says which messages a partition of a stream has, beyond what its log shows:
// since when it has its filters, which times it has missed, and which topics have lost messages. It
// does no I/O. Dates are milliseconds since 1970, as the clock has shown them. See ADRs 164
// and 176.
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
	LostUpTo uint64   `json:"lost_up_to,omitempty"`
	Eras     []Era    `json:"eras,omitempty"` // They are in order.
	Covered  Covered  `json:"covered,omitzero"`
	Erasures Erasures `json:"erasures,omitzero"`
}

// Covered says up to which date Gaps is known to have all gaps, and which run has had the log then.
type Covered struct {
	By      string `json:"by"`
	Cluster string `json:"cluster,omitempty"` // This is the identity of that run's cluster.
	Until   int64  `json:"until"`
}

// Clone returns a copy that shares nothing which is ever changed.
func (r Record) Clone() Record {
	r.Earlier, r.Gaps = slices.Clone(r.Earlier), slices.Clone(r.Gaps)
	r.Evicted, r.Eras = slices.Clone(r.Evicted), slices.Clone(r.Eras)
	r.Erasures.Filters = slices.Clone(r.Erasures.Filters)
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
	for i, earlier := range slices.Backward(r.Earlier) {
		for _, filter := range earlier.Filters {
			bytes += len(filter)
		}
		if bytes > maxFilterBytes || len(r.Earlier)-i > maxDefinitions {
			r.Earlier = r.Earlier[i:]
			r.Earlier[0].Filters = nil
			return
		}
	}
}

// Unsubscribed returns when the log has lacked a filter for some topics of a wanted one, which is
// empty for everything. It has had all of them only since a date, or always if that is 0, and has
// lacked some again in the gaps. Only the topics that its present filters have count, or those of
// its earlier ones if there are none. All filters begin with mount.
func (r *Record) Unsubscribed(
	wanted string, present []string, mount string, now int64,
) (since int64, gaps []Gap) {
	all := append(slices.Clone(r.Earlier), Definition{Filters: present, Until: now})
	var topics []string
	for i := len(all) - 1; i >= 0 && len(topics) == 0; i-- {
		topics = all[i].within(wanted, mount)
	}
	hasHad := false
	for i, d := range all {
		lacks := slices.ContainsFunc(topics, func(part string) bool { return !d.has(part, mount) })
		switch {
		case !lacks:
			hasHad = true
		case hasHad:
			gaps = append(gaps, Gap{From: all[i-1].Until, To: d.Until})
		default:
			since = d.Until
		}
	}
	return since, gaps
}

// within returns what the filters have of a wanted one, without mount.
func (d *Definition) within(wanted, mount string) (all []string) {
	for _, filter := range d.Filters {
		filter, overlaps := strings.TrimPrefix(filter, mount), true
		if wanted != "" {
			filter, overlaps = filters.Intersection(filter, strings.TrimPrefix(wanted, mount))
		}
		if overlaps {
			all = append(all, filter)
		}
	}
	return all
}

// has reports whether one of the filters covers another one, which lacks mount.
func (d *Definition) has(filter, mount string) bool {
	return slices.ContainsFunc(d.Filters,
		func(own string) bool { return filters.Covers(strings.TrimPrefix(own, mount), filter) })
}
