package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/clock"
)

// Each SUBACK and each retained message waits for all linked nodes, so a slow node slows down all.
// The status names it. If it stays slower than the failure timeout, the others end their links to
// it, which is a failure like any other. See ADR 140.

const (
	// slowRoundTrip is the round trip above which the status names a node.
	slowRoundTrip = 250 * time.Millisecond
	// slowPeriods is for how many failure timeouts a node must be too slow until it is avoided.
	slowPeriods = 4
	// A node that is too slow again within maxHold stays away for at least twice as long as the
	// last time, from minHold to maxHold. A saturated link looks fast while it is not used.
	minHold, maxHold = 2 * time.Second, time.Minute
)

const isTooSlow = "is too slow, and is treated as failed until it keeps up again. Check its network"

// slowNodes decides which direct links are too slow. Only the goroutine of watch uses spells.
type slowNodes struct {
	p       *Part
	periods map[uint64]slowPeriod
	past    sync.Map // It has the last readmission of each member.
}

// slowPeriod is a time in which a member was too slow whenever it had a link.
type slowPeriod struct{ first, last time.Time }

// readmission is the end of a time in which a member was avoided.
type readmission struct {
	at   time.Time
	hold time.Duration
}

func newSlowNodes(p *Part) *slowNodes { return &slowNodes{p: p, periods: map[uint64]slowPeriod{}} }

// roundTrips returns the round trips to the linked members, by their IDs.
func (p *Part) roundTrips() map[uint64]routing.RoundTrip {
	all := make(map[uint64]routing.RoundTrip)
	for run, trip := range p.router.Pulse().RoundTrips() {
		if id := p.mesh.NodeOf(run); id != 0 {
			all[id] = trip
		}
	}
	return all
}

// slowLinks returns About.Slow.
func (p *Part) slowLinks() map[uint64]time.Duration {
	slow := make(map[uint64]time.Duration)
	for id, trip := range p.roundTrips() {
		if trip.Time > slowRoundTrip {
			slow[id] = trip.Time
		}
	}
	return slow
}

// watch runs until the part stops.
func (s *slowNodes) watch() {
	p := s.p
	for last := time.Now(); clock.Sleep(p.stop, p.Timeouts.Watch); last = time.Now() {
		if time.Since(last) > p.Timeouts.Watch+p.Timeouts.Silence/2 {
			clear(s.periods) // This node has stood still itself.
			continue
		}
		s.check(time.Now())
	}
}

// check avoids the members that have been too slow for long enough. A spell outlasts the end of a
// link, because one that is too slow often ends by its silence, and then begins again.
func (s *slowNodes) check(now time.Time) {
	p, period := s.p, slowPeriods*s.p.Timeouts.Silence
	maps.DeleteFunc(s.periods, func(_ uint64, sp slowPeriod) bool { return now.Sub(sp.last) > 2*period })
	for id, trip := range p.roundTrips() {
		// The queue of a node that is busy with messages says nothing about the network.
		if trip.Least <= p.Timeouts.Silence || trip.IsBusy {
			if trip.HasAnswer {
				delete(s.periods, id)
			}
			continue
		}
		sp := slowPeriod{first: cmp.Or(s.periods[id].first, now), last: now}
		s.periods[id] = sp
		if now.Sub(sp.first) >= period && p.mesh.Via(id) == 0 && !p.mesh.Avoids(id) &&
			s.canDoWithout(id) {
			p.log.Warn(fmt.Sprintf("cluster: the round trip to %s stays above %v, so this node "+
				"ends its direct link", p.members.addressOf(id), p.Timeouts.Silence))
			p.mesh.Avoid(id)
			p.wg.Go(func() { s.awaitRecovery(id) })
		}
	}
}

// canDoWithout reports whether every shard has a quorum without a member, and without all others
// that are lost or not fast. It is false on the slow node itself, and if the whole network is slow.
func (s *slowNodes) canDoWithout(id uint64) bool {
	p := s.p
	all, trips, unfit := p.Members(), p.roundTrips(), 0
	for _, m := range voters(all, p.Level()) {
		isFast := trips[m.ID].HasAnswer && trips[m.ID].Least <= p.Timeouts.Silence/2
		if m.ID != p.identity.NodeID && (m.ID == id || !isFast) {
			unfit++
		}
	}
	return hasMember(all, id) && 2*unfit < replica.Replicas(all)
}

// awaitRecovery readmits a member once it keeps up, or once the cluster needs it.
func (s *slowNodes) awaitRecovery(id uint64) {
	p := s.p
	began, hold := time.Now(), time.Duration(0)
	if last, ok := s.past.Load(id); ok && began.Sub(last.(readmission).at) < maxHold {
		hold = min(max(minHold, 2*last.(readmission).hold), maxHold)
	}
	for quick := 0; quick < 2 && clock.Sleep(p.stop, p.Timeouts.Watch) && s.canDoWithout(id); {
		quick++
		if time.Since(began) < hold || !s.answersQuickly(id) {
			quick = 0
		}
	}
	s.past.Store(id, readmission{time.Now(), hold})
	p.mesh.Readmit(id)
}

// answersQuickly times a direct greeting, which takes two round trips, or three with TLS.
func (s *slowNodes) answersQuickly(id uint64) bool {
	p := s.p
	limit := p.Timeouts.Silence * 3 / 2
	ctx, cancel := context.WithTimeout(p.stop, limit)
	defer cancel()
	began := time.Now()
	return p.mesh.ExchangeAddresses(ctx, p.members.addressOf(id)) == nil && time.Since(began) < limit
}

// slowNodeRoundTrip returns the longest round trip to a member if it is slow for most of the other
// nodes that have answered. Otherwise it returns 0. all is the result of Nodes.
func slowNodeRoundTrip(all []Node, id uint64) time.Duration {
	var trips []time.Duration
	others := 0
	for _, m := range all {
		if m.ID == id || m.About == nil {
			continue
		}
		others++
		if trip := m.Slow[id]; trip > 0 {
			trips = append(trips, trip)
		}
	}
	if 2*len(trips) <= others {
		return 0
	}
	return slices.Max(trips)
}

// slowLinkRoundTrip returns the round trip between two members if only their link is slow, or else
// 0.
func slowLinkRoundTrip(all []Node, a, b *Node) time.Duration {
	if slowNodeRoundTrip(all, a.ID) > 0 || slowNodeRoundTrip(all, b.ID) > 0 {
		return 0
	}
	return max(a.roundTripTo(b.ID), b.roundTripTo(a.ID))
}

func (m *Node) roundTripTo(id uint64) time.Duration {
	if m.About == nil {
		return 0
	}
	return m.Slow[id]
}

// describeSlow describes a node or a link. Only what follows the comma changes with the round trip.
func describeSlow(trip time.Duration) string {
	return fmt.Sprintf("is slow, with a round trip of %v. Subscriptions and retained messages "+
		"wait at least that long. Check the network and the CPUs", trip.Round(10*time.Millisecond))
}
