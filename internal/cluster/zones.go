package cluster

import (
	"fmt"
	"slices"
)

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
	// without, so no zone counts as survivable then. The same holds for a silent node that hosts
	// replicas and is not leaving, until shards are underreplicated. A front node has no data.
	//
	// TODO: They may be so from an earlier loss, and the reports that are trusted then are stale.
	unknown := h.WithoutQuorum > 0
	for i := range all {
		m := &all[i]
		if m.Zone != "" && !m.Front {
			names = append(names, m.Zone)
		}
		if m.About != nil {
			critical = append(critical, m.CriticalZones...)
		} else if m.Hosts() && h.Underreplicated == 0 {
			unknown = true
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

// Tolerance returns a sentence that says whether the cluster survives the loss of the zone.
func (z Zone) Tolerance() string {
	if z.Survivable {
		return fmt.Sprintf("the cluster survives the loss of zone %s", z.Name)
	}
	return fmt.Sprintf("the cluster does not survive the loss of zone %s", z.Name)
}
