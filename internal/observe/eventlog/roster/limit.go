package roster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/timeline"
)

const (
	// maxClients is the limit without memory_limit. Otherwise each memoryPerClient bytes of it
	// allow one client, so that its entries in the event log can be read at a start.
	maxClients      = 10_000
	memoryPerClient = 20 << 10
	// oneTimeDivisor gives the one-time clients their own limit, as a part of the other one.
	oneTimeDivisor = 10
	// expireEvery is how often a roster without changes is checked for expired clients.
	expireEvery = time.Minute
)

// trim removes the clients that have expired or exceed the limits, and returns the others. Gone
// clients, one-time clients and those that are listed otherwise each have their own room. The
// caller holds mu.
func (r *Roster) trim() []*record {
	r.endLostConnections()
	var gone, listedOtherwise, oneTime []*record
	for _, c := range slices.SortedFunc(maps.Values(r.clients), byRank) {
		switch {
		case !c.IsConnect() && r.hasExpired(c):
			r.drop(c)
		case c.oneTime:
			oneTime = append(oneTime, c)
		case r.isListedOtherwise(c):
			listedOtherwise = append(listedOtherwise, c)
		default:
			gone = append(gone, c)
		}
	}
	limit := r.Limit()
	gone, displaced := r.keep(gone, limit)
	for _, c := range displaced {
		r.noteDisplaced(c)
	}
	listedOtherwise, _ = r.keep(listedOtherwise, limit)
	oneTime, _ = r.keep(oneTime, limit/oneTimeDivisor)
	r.ranked, r.rankedAt = nil, time.Now()
	return slices.Concat(gone, listedOtherwise, oneTime)
}

// isListedOtherwise reports whether a list has a client without this record, because of its session
// or of another node.
func (r *Roster) isListedOtherwise(c *record) bool {
	return c.elsewhere || r.options.HasSession(c.key())
}

func (r *Roster) hasExpired(c *record) bool {
	maxAge := r.cfg.EventHistory.MaxAge
	now := time.Now()
	return maxAge > 0 && now.Sub(c.Time()) > maxAge && clock.IsBelievable(c.Time(), now, maxAge)
}

// endLostConnections ends the connections of clients that have no session any more. If their
// disconnect is only on its way, it replaces the record.
func (r *Roster) endLostConnections() {
	if !r.resumed {
		return // The connections of the last run end with that run.
	}
	for _, c := range r.clients {
		if c.IsConnect() && !r.options.HasSession(c.key()) {
			r.put(c.ended(&lostEnd, time.Now()))
		}
	}
}

// noteDisplaced remembers that the tenant of c lacks a client, until c would have expired.
func (r *Roster) noteDisplaced(c *record) {
	if old := r.displaced[c.Tenant()]; old != nil && !c.Time().After(old.Time()) {
		return
	}
	mark := recordOf(&Entry{
		Event:      timeline.Event{Event: Displaced, Tenant: c.Tenant(), Time: c.Time()},
		MountPoint: c.Tenant(),
	})
	r.displaced[c.Tenant()] = mark
	r.noteChange(mark)
}

// byRank puts the clients that have returned first, and otherwise the newest.
func byRank(a, b *record) int {
	switch {
	case a.returning == b.returning:
		return cmp.Compare(b.Seq, a.Seq)
	case a.returning:
		return -1
	}
	return 1
}

// keep drops all but limit of some ranked clients. The tenant with the most loses its last ones.
// Among the broker's own clients, the address with the most does.
func (r *Roster) keep(all []*record, limit int) (kept, dropped []*record) {
	if len(all) <= limit {
		return all, nil
	}
	isOwn := func(c *record) bool { return c.Tenant() == "" }
	kept = fairbuf.First(all, limit, func(c **record) string { return (*c).Tenant() })
	kept = slices.DeleteFunc(kept, isOwn)
	own := slices.DeleteFunc(slices.Clone(all), func(c *record) bool { return !isOwn(c) })
	kept = append(kept, fairbuf.First(own, limit-len(kept), sourceOf)...)
	isKept := make(map[*record]bool, len(kept))
	for _, c := range kept {
		isKept[c] = true
	}
	for _, c := range all {
		if !isKept[c] {
			r.drop(c)
			dropped = append(dropped, c)
		}
	}
	return kept, dropped
}

// sourceOf returns whose room a client takes. Assigned ids share one room, so that they cannot
// displace a device that has connected only once so far.
func sourceOf(c **record) string {
	if (*c).assigned {
		return "(assigned)"
	}
	return (*c).IP().String()
}

// drop removes a client from memory and from the file, so that no restart brings back a client that
// Forget could not see.
func (r *Roster) drop(c *record) {
	key := c.key().hash()
	delete(r.clients, key)
	if c.inFile {
		r.noteRemoval(c)
	} else {
		delete(r.unsaved, key)
	}
}
