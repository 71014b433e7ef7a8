package replica

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"
)

// Member is a node of the cluster.
type Member struct {
	ID      uint64 `json:"id"`
	Name    string `json:"name"`
	Address string `json:"address"` // of its cluster_listener
	// Leaving says that other nodes get its data, and Over within which time its clients go.
	Leaving bool          `json:"leaving,omitempty"`
	Over    time.Duration `json:"over,omitempty"`
	// Front says that it only takes clients, and gets no data.
	Front bool `json:"front,omitempty"`
	// Level is the highest level of the package clusterlevel that it has announced to know.
	Level int `json:"level,omitempty"`
	// Replicas is its cluster_replicas, and Grows says that its cluster goes from 3 to 5 replicas
	// by itself. Clusters that were begun at level 1 do not.
	Replicas int  `json:"replicas,omitempty"`
	Grows    bool `json:"grows,omitempty"`
	// Zone is its cluster_zone. It is empty below clusterlevel.Zones.
	Zone string `json:"zone,omitempty"`
}

// Hosts reports whether the member should have data.
func (m *Member) Hosts() bool { return !m.Leaving && !m.Front }

// Knows reports whether the member's program can read the logs of a cluster at a level. No other
// may join it.
func (m *Member) Knows(level int) bool { return m.Level >= level }

// members are the nodes of the cluster, by ID. The meta group has them.
type members map[uint64]Member

func (ms members) encode() ([]byte, error) { return json.Marshal(ms.list()) }

func (ms members) decode(data []byte) error {
	var all []Member
	if err := json.Unmarshal(data, &all); err != nil {
		return err
	}
	clear(ms)
	for _, m := range all {
		ms[m.ID] = m
	}
	return nil
}

func (ms members) list() []Member {
	return slices.SortedFunc(
		maps.Values(ms),
		func(a, b Member) int { return cmp.Compare(a.ID, b.ID) },
	)
}

// Level returns the cluster level, which is the highest one that all members know. It is 0 if there
// are none.
func Level(all []Member) int {
	if len(all) == 0 {
		return 0
	}
	return slices.MinFunc(all, func(a, b Member) int { return cmp.Compare(a.Level, b.Level) }).Level
}

// clearZones gives the members the form in which nodes of an earlier level store them. Otherwise
// the nodes would disagree about the zones after an upgrade.
func (ms members) clearZones() {
	for id, m := range ms {
		m.Zone = ""
		ms[id] = m
	}
}

// memberChange is an entry of the meta group.
type memberChange struct {
	Set    *Member `json:"set,omitempty"`
	Remove uint64  `json:"remove,omitempty"`
}

// proposeMemberChange proposes a change of the members once. It may be lost, so the caller must
// watch Members, and try again.
func (r *Replica) proposeMemberChange(c memberChange) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	r.inbox.addProposal(proposal{metaGroup, data})
	return nil
}

// Set adds a member to the cluster, or changes it. It does not wait for that.
func (r *Replica) Set(m Member) error { return r.proposeMemberChange(memberChange{Set: &m}) }

// Remove removes a member that has left, or will not come back. Its groups get others instead.
func (r *Replica) Remove(id uint64) error { return r.proposeMemberChange(memberChange{Remove: id}) }

// Replace removes a member and adds another one in a single entry. It does not wait for that.
func (r *Replica) Replace(old uint64, m Member) error {
	return r.proposeMemberChange(memberChange{Set: &m, Remove: old})
}

// Members returns the members of the cluster.
func (r *Replica) Members() []Member { return r.members.list() }

// Lacks reports whether a node is certainly no member. This node may not know of a new member yet,
// so it first waits for all that the meta group has committed. Without a leader the result is
// false.
func (r *Replica) Lacks(id uint64) bool {
	lacks := func() bool {
		return !slices.ContainsFunc(r.Members(), func(m Member) bool { return m.ID == id })
	}
	if !lacks() || !r.metaHasLeader.Load() {
		return false
	}
	_, err := r.awaitCommitted(r.groups[metaGroup])
	return err == nil && lacks()
}
