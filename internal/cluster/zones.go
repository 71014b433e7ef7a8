package cluster

import (
	"fmt"
	"slices"
)

// A Node has an About, its own report, unless it has not answered. In that, Leads counts the Raft
// groups that it leads, of Groups in all, and Linked has the members to which it has a link. Data
// nodes are all but the front nodes, which store nothing.

// zoneVariable names the zone of a node without cluster_zone. Pods share one configuration, and
// learn their zone from the environment.
const zoneVariable = "UNIO_CLUSTER_ZONE"

// Zone is one value of cluster_zone.
type Zone struct {
	Name       string `json:"name"`
	Nodes      int    `json:"nodes" doc:"its data nodes"`
	Survivable bool   `json:"survivable" doc:"every shard keeps its quorum if this zone is lost now"`
}

// Zones returns the zones of the data nodes, ordered by name. all is the result of Nodes. The
// leaders judge the replicas where they are now, and not where they should be.
func (h *Health) Zones(all []Node) []Zone {
	var names, critical []string
	// A group without a leader reports no critical zones, which are those that it cannot do
	// without, so no zone counts as survivable then. The same holds while the reports may be older
	// than the loss of a node.
	unknown := h.WithoutQuorum > 0 || hasUnnoticedLoss(all)
	for i := range all {
		m := &all[i]
		if m.Zone != "" && !m.Front {
			names = append(names, m.Zone)
		}
		if m.About != nil {
			critical = append(critical, m.CriticalZones...)
		}
	}
	slices.Sort(names)
	var zones []Zone
	for i, name := range names {
		if i == 0 || name != names[i-1] {
			survivable := !unknown && !slices.Contains(critical, name)
			zones = append(zones, Zone{Name: name, Survivable: survivable})
		}
		zones[len(zones)-1].Nodes++
	}
	return zones
}

// hasUnnoticedLoss reports whether a data node has not answered, and the others have not yet gone
// on without it: one of them still has a link to it, or they do not lead all groups.
func hasUnnoticedLoss(all []Node) bool {
	var silent, linked []uint64
	leads := 0
	for i := range all {
		switch m := &all[i]; {
		case m.About != nil:
			leads += m.Leads
			linked = append(linked, m.Linked...)
		case !m.Front:
			silent = append(silent, m.ID)
		}
	}
	return slices.ContainsFunc(silent, func(id uint64) bool {
		return leads < Groups || slices.Contains(linked, id)
	})
}

// Tolerance returns a sentence that says whether the cluster survives the loss of the zone.
func (z Zone) Tolerance() string {
	if z.Survivable {
		return fmt.Sprintf("the cluster survives the loss of zone %s", z.Name)
	}
	return fmt.Sprintf("the cluster does not survive the loss of zone %s", z.Name)
}
