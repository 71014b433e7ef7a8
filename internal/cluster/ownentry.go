package cluster

import (
	"cmp"
	"os"
	"sync/atomic"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/store/wire"
)

// ownEntry is what this node wants in its entry in the list of members. A reload may change
// replicas and zone at any time. The rest is set when the node is opened.
type ownEntry struct {
	address  string       // where the other nodes reach this one
	isFront  bool         // This node stores no data.
	level    int          // the highest cluster level that it knows; 0: wire.Newest
	replicas atomic.Int32 // It holds cluster_replicas.
	zone     atomic.Value // It holds cluster_zone as a string.
}

func (o *ownEntry) knownLevel() int { return cmp.Or(o.level, wire.Newest()) }

// member returns the entry of this node, given its ID.
func (o *ownEntry) member(id uint64) replica.Member {
	name, _ := os.Hostname()
	zone, _ := o.zone.Load().(string)
	return replica.Member{
		ID: id, Name: name, Address: o.address, Level: o.knownLevel(),
		Front: o.isFront, Replicas: int(o.replicas.Load()), Zone: zone,
	}
}

// updated returns what should replace the listed entry of this node. It keeps the fields that the
// cluster decides, such as whether the node is being drained. With keepsPlacement it also keeps
// those that decide where the replicas are.
func (o *ownEntry) updated(listed replica.Member, keepsPlacement bool) replica.Member {
	m := o.member(listed.ID)
	m.Leaving, m.Over, m.Grows = listed.Leaving, listed.Over, listed.Grows
	if keepsPlacement {
		m.Replicas, m.Zone = listed.Replicas, listed.Zone
	}
	return m
}
