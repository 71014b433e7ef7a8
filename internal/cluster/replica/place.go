package replica

import (
	"cmp"
	"slices"
)

// The numbers of copies without cluster_replicas.
const (
	fewCopies  = 3
	manyCopies = 5
)

// MinReplicas returns the highest cluster_replicas of the members, or 3 if none has the option.
// With fewer data nodes a cluster has too few copies.
func MinReplicas(all []Member) int { return cmp.Or(fixedReplicas(all), fewCopies) }

func fixedReplicas(all []Member) (n int) {
	for _, m := range all {
		n = max(n, m.Replicas)
	}
	return n
}

// Grows reports whether a cluster goes to 5 copies by itself.
func Grows(all []Member) bool {
	return slices.ContainsFunc(all, func(m Member) bool { return m.Grows })
}

// Replicas returns how many nodes should have each group: cluster_replicas, or else 3, or 5 in a
// cluster that grows and has that many data nodes. It is never more than the data nodes. It depends
// on the members alone, so all of them agree, whatever their own configuration says.
func Replicas(all []Member) int {
	hosts := 0
	for _, m := range all {
		if m.Hosts() { // A data node is one that neither is leaving nor only takes clients.
			hosts++
		}
	}
	if fixedReplicas(all) == 0 && Grows(all) && hosts >= manyCopies {
		return manyCopies
	}
	return min(MinReplicas(all), hosts)
}

// placement says which nodes should have each group. The first one of them should lead it.
type placement [Groups][]uint64

// zones has the cluster_zone of each data node that sets one. Each other node is a zone by itself.
type zones map[uint64]string

// inZoneOf returns how many of some nodes are in the zone of a node, apart from that node.
func (z zones) inZoneOf(node uint64, others []uint64) int {
	return count(others, func(id uint64) bool {
		return id != node && z[id] != "" && z[id] == z[node]
	})
}

// choose returns the nodes in their order, without those that exceed a number for each zone.
func (z zones) choose(nodes []uint64, perZone int) (chosen []uint64) {
	for _, id := range nodes {
		if z.inZoneOf(id, chosen) < perZone {
			chosen = append(chosen, id)
		}
	}
	return chosen
}

// replicasPerZone returns the lowest limit for each zone with which the nodes can hold all copies.
func (z zones) replicasPerZone(nodes []uint64, copies int) int {
	perZone := 1
	for len(z.choose(nodes, perZone)) < copies {
		perZone++
	}
	return perZone
}

// placeGroups spreads the groups over nodes: each one has as many as the others, and leads as many,
// or one more. All nodes come to the same result, because only the IDs and zones count. No zone has
// more replicas of a group than it must, and that comes before an even spread.
//
// First each group chooses by a hash. So only few groups move when a node comes or goes. Then
// those nodes that have too many give some to those that have too few.
func placeGroups(nodes []uint64, z zones, copies int) (p placement) {
	if copies == 0 { // There is no data node.
		return p
	}
	replicas, leads := make(map[uint64]int), make(map[uint64]int)
	perZone := z.replicasPerZone(nodes, copies)
	for n := range p {
		p[n] = z.choose(byWeight(nodes, byte(n)), perZone)[:copies]
		for _, id := range p[n] {
			replicas[id]++
		}
	}
	canMoveReplica := func(n int, from, to uint64) bool {
		// The replica on from leaves, so it does not count for the zone of to.
		fitsZone := z.inZoneOf(to, p[n])-z.inZoneOf(to, []uint64{from}) < perZone
		return slices.Contains(p[n], from) && !slices.Contains(p[n], to) && fitsZone
	}
	moveReplica := func(n int, from, to uint64) { p[n][slices.Index(p[n], from)] = to }
	// It repeats until no move is left.
	for p.moveOne(nodes, replicas, canMoveReplica, moveReplica) {
	}

	// The leaders are spread in the same way, among the replicas of each group.
	for n := range p {
		p[n] = byWeight(p[n], byte(n))
		leads[p[n][0]]++
	}
	canMoveLeader := func(n int, from, to uint64) bool {
		return p[n][0] == from && slices.Contains(p[n], to)
	}
	moveLeader := func(n int, _, to uint64) {
		i := slices.Index(p[n], to)
		p[n][0], p[n][i] = p[n][i], p[n][0]
	}
	for p.moveOne(nodes, leads, canMoveLeader, moveLeader) {
	}
	return p
}

// moveOne moves one group from a node that has many to one that has at least two fewer, and updates
// count, which has the number of groups for each node. It tries the fullest and the emptiest nodes
// first. It returns false if canMove allows no such move.
func (p *placement) moveOne(
	nodes []uint64, count map[uint64]int, canMove func(n int, from, to uint64) bool,
	move func(n int, from, to uint64),
) bool {
	order := slices.SortedFunc(slices.Values(nodes), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(count[a], count[b]), cmp.Compare(a, b))
	})
	for i := len(order) - 1; i > 0; i-- {
		from := order[i]
		for _, to := range order[:i] {
			if count[from] <= count[to]+1 { // The remaining nodes have even more.
				break
			}
			best := -1 // This is the group that prefers the receiving node most.
			for n := range p {
				if canMove(n, from, to) &&
					(best < 0 || weight(to, byte(n)) < weight(to, byte(best))) {
					best = n
				}
			}
			if best >= 0 {
				move(best, from, to)
				count[from]--
				count[to]++
				return true
			}
		}
	}
	return false
}

// byWeight returns nodes in the order in which a group prefers them.
func byWeight(nodes []uint64, group byte) []uint64 {
	return slices.SortedFunc(slices.Values(nodes), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(weight(a, group), weight(b, group)), cmp.Compare(a, b))
	})
}

// weight is a hash of a node and a group. A group prefers the nodes with the lowest weights. All
// releases must compute the same.
func weight(id uint64, group byte) uint64 {
	h := (id ^ uint64(group)<<56 ^ uint64(group)) * 0x9E3779B97F4A7C15
	h = (h ^ h>>29) * 0xBF58476D1CE4E5B9
	return (h ^ h>>32) * 0x94D049BB133111EB
}
