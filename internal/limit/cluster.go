package limit

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/fanout"
)

// maxShared is how many buckets a node tells the others about: those that it uses most.
const maxShared = 10_000

// usage has the part of its limit that a node uses or wants of each bucket, by key. It also has
// the value of each tally.
type usage = map[uint64]float64

// sharing is what the nodes know of each other. A node that does not answer uses nothing.
type sharing struct {
	machines  *fanout.Machines
	question  *fanout.Question[struct{}, usage]
	last      time.Time // of exchange
	clustered atomic.Bool
	own       atomic.Pointer[usage]
	others    atomic.Pointer[map[uint64][]float64] // in ascending order
}

func (s *sharing) join(m *fanout.Machines) {
	s.machines = m
	s.question = fanout.Add(m, "limit-usage",
		func(context.Context, struct{}) (usage, error) { return *s.own.Load(), nil })
}

func (s *sharing) elsewhere(key uint64) []float64 { return (*s.others.Load())[key] }

// room returns how many connections or sessions a bucket may count on this node.
func (s *sharing) room(b *bucket) float64 {
	room := b.max
	for _, part := range s.elsewhere(b.key) {
		room -= math.Round(part * b.max)
	}
	return room
}

// exchange measures what this node uses, and asks the others.
func (l *Limiter) exchange(now time.Time) {
	shared := func(limit *acl.Limit) bool { return limit.Per != acl.PerClient }
	if l.machines.Here() == "" ||
		!l.rules.HasTenants() && !slices.ContainsFunc(l.rules.Limits(), shared) {
		return
	}
	own := l.measure(now)
	addTallies(own, l.broker.Accounts())
	l.own.Store(&own)
	l.ask()
}

// measure returns what this node has used since the last call, and adjusts its shares.
func (l *Limiter) measure(now time.Time) usage {
	l.mu.Lock()
	all := slices.Collect(maps.Values(l.buckets))
	l.mu.Unlock()
	own := make(usage)
	used := all[:0]
	for _, b := range all {
		if !b.shared {
			continue
		}
		if part := b.use(now, now.Sub(l.last), l.elsewhere(b.key)); part > 0 {
			own[b.key], used = part, append(used, b)
		}
	}
	l.last = now
	if len(used) <= maxShared {
		return own
	}
	// The pools take turns, so that none crowds out the others.
	slices.SortFunc(used, func(a, b *bucket) int { return cmp.Compare(own[b.key], own[a.key]) })
	turn, had := make(map[*bucket]int), make(map[pool]int)
	for _, b := range used {
		turn[b] = had[b.pool]
		had[b.pool]++
	}
	slices.SortStableFunc(used, func(a, b *bucket) int { return cmp.Compare(turn[a], turn[b]) })
	for _, b := range used[maxShared:] {
		delete(own, b.key)
	}
	return own
}

func (s *sharing) ask() {
	ctx, cancel := context.WithTimeout(context.Background(), 800*time.Millisecond)
	defer cancel()
	ctx = admin.WithCaller(ctx, new(admin.Caller))
	found, _ := s.question.Ask(ctx, struct{}{}, "") // the answers that came in time count
	if found == nil {
		return
	}
	var all []usage
	for _, a := range found.All {
		if a.Node != s.machines.Here() {
			all = append(all, a.Value)
		}
	}
	s.learn(all)
}

// learn notes what the other nodes use.
func (s *sharing) learn(all []usage) {
	others := make(map[uint64][]float64)
	for _, u := range all {
		for key, part := range u {
			others[key] = append(others[key], part)
			slices.Sort(others[key])
		}
	}
	s.others.Store(&others)
}
