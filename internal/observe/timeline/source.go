package timeline

import (
	"fmt"
	"net/netip"

	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/reason"
)

// sources groups entries by where they come from, so that a flood with ever new client ids
// displaces only itself. An entry keeps its place in its chain when its event repeats.
type sources struct {
	chains map[string]chain
	counts fairbuf.Tally
	total  int
}

// oldestOfLargest returns the oldest entry of the source with the most entries. There must be one.
func (s *sources) oldestOfLargest() int32 { return s.chains[s.counts.Largest()].oldest }

// bucketNames are the names of the sources that stand for addresses. No tenant has such a name.
var bucketNames = func() (names [256]string) {
	for i := range names {
		names[i] = fmt.Sprint("#", i)
	}
	return names
}()

// bucketOf returns the bucket of an entry's source. A fixed number of buckets bounds the memory for
// sources. The user of a refused client is not proven, so it does not count.
func bucketOf(e *entry) uint8 {
	if e.why.Event == reason.Refused {
		return hashSource(e.who.ip, "")
	}
	return hashSource(e.who.ip, e.who.user)
}

// hashSource is FNV-1a.
func hashSource(address netip.Addr, user string) uint8 {
	const offset, prime = 2166136261, 16777619
	hash := uint32(offset)
	for _, b := range address.As16() {
		hash = (hash ^ uint32(b)) * prime
	}
	for i := range len(user) {
		hash = (hash ^ uint32(user[i])) * prime
	}
	return uint8(hash)
}

// ownVictim returns the entry that the broker's own clients give up: the oldest one of their
// largest source, or a refusal of the same address if that is older still.
func (t *Timeline) ownVictim() int32 {
	victim := t.ownEvents.oldestOfLargest()
	bucket := hashSource(t.at(victim).who.ip, "")
	refusal := t.refusals.chains[bucketNames[bucket]].oldest
	if refusal != 0 && t.at(refusal).seq < t.at(victim).seq {
		return refusal
	}
	return victim
}

// isRefusalOfTenant reports whether the entry is a refusal that names an existing tenant.
func (e *entry) isRefusalOfTenant() bool {
	return e.why.Event == reason.Refused && e.owner != "" && e.owner != reason.Strangers
}

// sourceOf returns the sources to which an entry belongs, or nil, and the name of its source.
func (t *Timeline) sourceOf(e *entry) (_ *sources, name string) {
	switch {
	case e.isRefusalOfTenant():
		return &t.refusals, e.who.tenant
	case e.why.Event == reason.Refused:
		return &t.refusals, bucketNames[e.bucket]
	case e.owner == "":
		return &t.ownEvents, bucketNames[e.bucket]
	}
	return nil, ""
}

// linkSource puts an entry at the beginning of the chain of its source.
func (t *Timeline) linkSource(i int32) {
	s, name := t.sourceOf(t.at(i))
	if s == nil {
		return
	}
	if s.chains == nil {
		s.chains = make(map[string]chain)
	}
	c := s.chains[name]
	t.push(&c, chainSource, i)
	s.chains[name] = c
	s.counts.Add(name, 1)
	s.total++
}

// unlinkSource removes an entry from the chain of its source.
func (t *Timeline) unlinkSource(i int32) {
	s, name := t.sourceOf(t.at(i))
	if s == nil {
		return
	}
	c := s.chains[name]
	t.cut(&c, chainSource, i)
	s.chains[name] = c
	if c.n == 0 {
		delete(s.chains, name)
	}
	s.counts.Add(name, -1)
	s.total--
}
