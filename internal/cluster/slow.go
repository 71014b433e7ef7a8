package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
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
// it, which is a failure like any other. The node is then avoided: the mesh allows no direct link
// to it until it is readmitted. Timeouts.Silence is the failure timeout. See ADR 140.

const (
	// slowRoundTrip is the round trip above which the status names a node.
	slowRoundTrip = 250 * time.Millisecond
	// slowTimeouts is for how many failure timeouts a node must be too slow until it is avoided.
	slowTimeouts = 4
	// A node that is too slow again within maxHold stays away for at least twice as long as the
	// last time, from minHold to maxHold. A saturated link looks fast while it is not used.
	minHold, maxHold = 2 * time.Second, time.Minute
)

const isTooSlow = "is too slow, and is treated as failed until it keeps up again. Check its network"

// slowNodes ends the direct links that stay too slow, and allows them again when they recover.
type slowNodes struct {
	log      *slog.Logger
	timeouts *Timeouts
	stop     context.Context
	spawn    func(func()) // It starts a goroutine for which Part.Close waits.
	members  *memberList
	mesh     avoidingMesh
	// roundTrips returns the round trips to the linked members, by their IDs.
	roundTrips func() map[uint64]routing.RoundTrip

	periods      map[uint64]slowPeriod // Only the goroutine of watch uses them.
	readmissions sync.Map              // It has the last readmission of each member, by its ID.
}

// avoidingMesh is what slowNodes needs of a mesh.Mesh.
type avoidingMesh interface {
	Via(id uint64) uint64
	Avoid(id uint64)
	Avoids(id uint64) bool
	Readmit(id uint64)
	ExchangeAddresses(ctx context.Context, address string) error
}

// slowPeriod is a time in which a member was too slow whenever it had a link.
type slowPeriod struct{ first, last time.Time }

// readmission is the end of a time in which a member was avoided.
type readmission struct {
	at   time.Time
	hold time.Duration
}

// watch checks the round trips regularly until the part stops. If this process has been paused
// itself, it forgets what it has measured, because all nodes then look slow.
func (s *slowNodes) watch() {
	for last := time.Now(); clock.Sleep(s.stop, s.timeouts.Watch); last = time.Now() {
		// A sleep that is late by half of the failure timeout counts as a pause.
		if time.Since(last) > s.timeouts.Watch+s.timeouts.Silence/2 {
			clear(s.periods) // This node has stood still itself.
			continue
		}
		s.check(time.Now())
	}
}

// check ends the direct link to each member whose shortest round trip has stayed above the failure
// timeout for long enough, if the cluster can do without it. A slow period outlasts the end of a
// link, because a link that is too slow often ends by its silence, and then begins again.
func (s *slowNodes) check(now time.Time) {
	// A member that was not seen slow for two periods begins anew.
	period := slowTimeouts * s.timeouts.Silence
	maps.DeleteFunc(s.periods, func(_ uint64, sp slowPeriod) bool {
		return now.Sub(sp.last) > 2*period
	})
	for id, trip := range s.roundTrips() {
		// Least is the shortest of the last round trips, or how long a new link has waited for its
		// first answer. IsBusy means that one of the two nodes is busy with messages, so the delay
		// may be its queue and not the network.
		if trip.Least <= s.timeouts.Silence || trip.IsBusy {
			// A new link without any answer does not show that the network has recovered, unless
			// load explains the delay.
			if trip.HasAnswer || trip.IsBusy {
				delete(s.periods, id)
			}
			continue
		}
		sp := slowPeriod{first: cmp.Or(s.periods[id].first, now), last: now}
		s.periods[id] = sp
		// A member that is relayed, or avoided already, has no direct link to end.
		if now.Sub(sp.first) >= period && s.mesh.Via(id) == 0 && !s.mesh.Avoids(id) &&
			s.canDoWithout(id) {
			s.log.Warn(fmt.Sprintf("cluster: the round trip to %s stays above %v, so this node "+
				"ends its direct link", s.members.addressOf(id), s.timeouts.Silence))
			s.mesh.Avoid(id)
			s.spawn(func() { s.awaitRecovery(id) })
		}
	}
}

// canDoWithout reports whether every shard has a quorum without a member, and without all others
// that are lost or not fast. It is false on the slow node itself, and if the whole network is slow.
// It is also false for a node that was removed, which ends the wait for its recovery.
func (s *slowNodes) canDoWithout(id uint64) bool {
	all, trips, unfit := s.members.all(), s.roundTrips(), 0
	// Voters are the members that store data, and count for a majority.
	for _, m := range voters(all) {
		// To count as fast, a node must be well below the timeout at which it is too slow.
		isFast := trips[m.ID].HasAnswer && trips[m.ID].Least <= s.timeouts.Silence/2
		if m.ID != s.members.self && (m.ID == id || !isFast) {
			unfit++
		}
	}
	// Replicas is how many each shard should have. Even a shard that has one on each unfit node
	// must keep its majority.
	return hasMember(all, id) && 2*unfit < replica.Replicas(all)
}

// awaitRecovery allows direct links to an avoided member again once it has answered quickly twice
// in a row, or once the cluster needs it. A member that was readmitted shortly before stays away
// for a minimum time, which doubles with each repetition.
func (s *slowNodes) awaitRecovery(id uint64) {
	began, hold := time.Now(), time.Duration(0)
	if last, ok := s.readmissions.Load(id); ok && began.Sub(last.(readmission).at) < maxHold {
		hold = min(max(minHold, 2*last.(readmission).hold), maxHold)
	}
	for quick := 0; quick < 2 && clock.Sleep(s.stop, s.timeouts.Watch) && s.canDoWithout(id); {
		quick++
		if time.Since(began) < hold || !s.answersQuickly(id) {
			quick = 0
		}
	}
	s.readmissions.Store(id, readmission{time.Now(), hold})
	s.mesh.Readmit(id)
}

// answersQuickly times a direct greeting, which takes two round trips, or three with TLS. The limit
// allows three of those that canDoWithout counts as fast.
func (s *slowNodes) answersQuickly(id uint64) bool {
	limit := s.timeouts.Silence * 3 / 2
	ctx, cancel := context.WithTimeout(s.stop, limit)
	defer cancel()
	began := time.Now()
	err := s.mesh.ExchangeAddresses(ctx, s.members.addressOf(id))
	return err == nil && time.Since(began) < limit
}

// slowNodeRoundTrip returns the longest round trip to a member if it is slow for most of the other
// nodes that have answered. Otherwise it returns 0. all is the result of Nodes. A node without
// About has not answered, and Slow has only a node's round trips above slowRoundTrip.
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
