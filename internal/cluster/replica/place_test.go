package replica

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// spread returns how many groups the machines have or lead, at least and at most.
func spread(machines []uint64, p *placement, leading bool) (least, most int) {
	count := make(map[uint64]int)
	for _, all := range p {
		if leading {
			all = all[:1]
		}
		for _, id := range all {
			count[id]++
		}
	}
	least = Groups
	for _, id := range machines {
		least, most = min(least, count[id]), max(most, count[id])
	}
	return least, most
}

// moved returns how many copies, and how many leaders, are at another machine than before.
func moved(before, after *placement) (copies, leaders int) {
	for n := range before {
		for _, id := range after[n] {
			if !slices.Contains(before[n], id) {
				copies++
			}
		}
		if before[n][0] != after[n][0] {
			leaders++
		}
	}
	return copies, leaders
}

func TestGroupsAreSpreadEvenly(t *testing.T) {
	t.Parallel()
	const tries, each = 20, fewCopies
	r := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{3, 4, 5, 7, 20} {
		var copies, leaders, movedCopies, movedLeaders int // the worst ones, and the sums
		for range tries {
			machines := make([]uint64, size+1)
			for i := range machines {
				machines[i] = r.Uint64()>>1 | 1
			}
			p := placeGroups(machines[:size], nil, each)
			for n, all := range p {
				if len(all) != each || all[0] == all[1] || all[1] == all[2] || all[0] == all[2] {
					t.Fatalf("group %d has the machines %v", n, all)
				}
			}
			least, most := spread(machines[:size], &p, false)
			copies = max(copies, most-least)
			least, most = spread(machines[:size], &p, true)
			leaders = max(leaders, most-least)
			more := placeGroups(machines, nil, each)
			c, l := moved(&p, &more)
			movedCopies, movedLeaders = movedCopies+c, movedLeaders+l
		}
		t.Logf("%d machines: one has up to %d groups more than another, and leads up to %d more; one "+
			"more machine moves %d copies, where %d are needed, and %d leaders, where %d are",
			size, copies, leaders, movedCopies/tries, each*Groups/(size+1), movedLeaders/tries,
			Groups/(size+1))
		if copies > 1 || leaders > 1 {
			t.Errorf("%d machines: the groups are not even", size)
		}
		if movedCopies/tries > each*Groups/(size+1)+20 {
			t.Errorf("%d machines: %d copies move for one more", size, movedCopies/tries)
		}
	}
}

func TestAllMembersComeToTheSameNumberOfCopies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		others int // data nodes without the option
		some   []Member
		want   int
	}{
		"two nodes":                  {1, []Member{{Grows: true}}, 2},
		"four nodes":                 {3, []Member{{Grows: true}}, 3},
		"five nodes":                 {4, []Member{{Grows: true}}, 5},
		"nine nodes":                 {8, []Member{{Grows: true}}, 5},
		"five of an earlier release": {5, nil, 3},
		"four with data":             {4, []Member{{Grows: true, Front: true}, {Leaving: true}}, 3},
		"one has the option":         {4, []Member{{Grows: true, Replicas: 3}}, 3},
		"the options differ":         {5, []Member{{Replicas: 5}, {Replicas: 3}}, 5},
		"too few for the option":     {3, []Member{{Replicas: 7}}, 4},
	} {
		if got := Replicas(append(make([]Member, c.others), c.some...)); got != c.want {
			t.Errorf("%s: %d copies, want %d", name, got, c.want)
		}
	}
}

func TestNoZoneHasMoreReplicasThanItMust(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	for _, c := range []struct {
		zones           string // Each letter is the zone of a node, and a dot is none.
		copies, perZone int
	}{
		{"abc", 3, 1},
		{"aabbcc", 3, 1},
		{"aabbcc", 5, 2},
		{"aaaabc", 3, 1},
		{"aaabbbccc", 5, 2},
		{"aabbccddee", 5, 1},
		{"aaa..", 3, 1},
		{"aabb", 3, 2},
		{"aaaab", 5, 4},
	} {
		var nodes []uint64
		z := make(zones)
		for _, zone := range c.zones {
			id := random.Uint64()>>1 | 1
			nodes = append(nodes, id)
			if zone != '.' {
				z[id] = string(zone)
			}
		}
		p := placeGroups(nodes, z, c.copies)
		for n, replicas := range p {
			perZone := make(map[string]int)
			for _, id := range replicas {
				perZone[z[id]]++
			}
			delete(perZone, "")
			distinct := len(slices.Compact(slices.Sorted(slices.Values(replicas))))
			for zone, count := range perZone {
				if count > c.perZone || distinct != c.copies {
					t.Fatalf("%+v: group %d has %d replicas, %d in %s", c, n, distinct, count, zone)
				}
			}
		}
		if least, most := spread(nodes, &p, true); most-least > 1 {
			t.Errorf("%+v: the nodes lead between %d and %d groups", c, least, most)
		}
	}
}
