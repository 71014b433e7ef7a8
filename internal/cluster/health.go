package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A Node is a member with the status that it has reported, its About, which is nil if it has not
// answered. In that, Leads counts the Raft groups whose sessions it serves, and Copies those that
// are on its disk. Hosts reports whether a member should have replicas: it is not being drained,
// and is no front node, which only serves clients. All but front nodes are data nodes.

// Health is how the cluster is, as one node sees it.
type Health struct {
	Quorum   bool `json:"quorum" doc:"the node reaches a majority of the data nodes"`
	Replicas int  `json:"replicas" doc:"the target number of replicas per shard"`
	// Tolerates is the number of further nodes that may fail.
	Tolerates       int `json:"tolerates" doc:"how many more nodes can fail, whichever they are"`
	WithoutQuorum   int `json:"shards_without_quorum" doc:"of 256: their sessions are not served"`
	Underreplicated int `json:"shards_underreplicated" doc:"other shards, with too few replicas on running nodes"`
	BrokenLinks     int `json:"broken_links" doc:"this node's links that a third node relays"`
	Level           int `json:"level,omitempty" doc:"the cluster level in force. It rises when the last node is upgraded, and never falls"`

	blocked bool  // shards without a quorum hold up all messages at QoS 1 and 2
	linked  bool  // no data node is lost
	upgrade error // why the node waits for an upgrade of the others, or nil
}

// Health returns this node's view of the cluster, without network requests. ok is false without a
// cluster.
func (p *Part) Health() (h Health, ok bool) {
	if p.Members() == nil {
		return h, false
	}
	// Raft counts groups, and operators see shards. Short groups have a quorum but too few
	// replicas, and Spare is how many more nodes may fail. Blocking counts the ownerless shards
	// whose filters are unknown, so that no message at QoS 1 or 2 can be acknowledged.
	groups := p.replica.Health()
	return Health{
		Quorum: p.hasQuorum(groups), Replicas: groups.Replicas, Tolerates: groups.Spare,
		WithoutQuorum:   ShardsPerGroup * groups.Leaderless,
		Underreplicated: ShardsPerGroup * groups.Short,
		BrokenLinks:     len(p.relayed()),
		blocked:         groups.Leaderless > 0 && p.router.Blocking() > 0,
		linked:          len(p.unlinkedAddresses()) == 0, Level: p.Level(),
		upgrade: p.upgradeError(),
	}, true
}

// relayed returns the nodes that this one reaches only by way of a third one.
func (p *Part) relayed() []uint64 {
	return p.members.idsWhere(func(id uint64) bool { return p.mesh.Via(id) != 0 })
}

const isUnreachable = "has a link, but cannot be reached at its address, so other nodes cannot " +
	"pass on clients to it. Check its cluster_address"

// unlinkedAddresses returns the addresses of the data nodes to which this one has no link.
func (p *Part) unlinkedAddresses() (lost []string) {
	for _, m := range p.Members() {
		if !m.Front && !p.isLinked(m.ID) {
			lost = append(lost, m.Address)
			if p.greeter.isEstranged(m.ID) {
				lost[len(lost)-1] += " (which is in another cluster now: see the log)"
			}
		}
	}
	return lost
}

// noQuorumError returns the error of a node without a quorum.
func (p *Part) noQuorumError() error {
	lost := p.unlinkedAddresses()
	if len(lost) == 0 {
		return errors.New("no quorum: too few nodes respond in time, so persistent sessions and " +
			"messages for them may be refused. " + checkLoad)
	}
	return errors.New("no quorum: this node reaches too few others, so persistent sessions and " +
		"messages for them are refused. It has no link to " + strings.Join(lost, ", "))
}

const checkLoad = "No link is down: check the nodes' status, network, disks and CPUs"

// describeLostQuorum returns the sentences for operators about shards without a quorum, with advice
// that depends on whether a link is down.
func (h *Health) describeLostQuorum() string {
	also := ""
	if h.blocked {
		also = ", and no QoS 1 or 2 message is acknowledged"
	}
	advice := "Check the network, and start the lost nodes. Only if they are gone for good, see " +
		"'unio cluster recover'"
	if h.linked {
		advice = checkLoad + ". If you have removed nodes with their data, see 'unio cluster " +
			"recover'"
	}
	return fmt.Sprintf("%d of %d shards have no quorum, so their sessions are not served%s. %s",
		h.WithoutQuorum, store.Shards, also, advice)
}

func (h *Health) describeMissingReplicas() string {
	return fmt.Sprintf("%d of %d shards have fewer than %d replicas", h.Underreplicated,
		store.Shards, h.Replicas)
}

// Tolerance returns a sentence about how many more nodes may fail.
func (h *Health) Tolerance() string {
	switch h.Tolerates {
	case 0:
		return "no further node failure is tolerated"
	case 1:
		return "1 node can fail now"
	}
	return fmt.Sprintf("%d nodes can fail now", h.Tolerates)
}

// AboutLevel returns a sentence about what the level of the cluster means for its operators.
func (h *Health) AboutLevel() string {
	if h.Level < wire.Newest() {
		return fmt.Sprintf("the cluster level is %d, until the last node is upgraded. Until then "+
			"each node can go back to its earlier release", h.Level)
	}
	return fmt.Sprintf("the cluster level is %d, so no node can go back to a release with a "+
		"lower one", h.Level)
}

// Discount lowers Tolerates for the data nodes that have not answered, which Raft may not have
// noticed yet. all is the result of Nodes.
func (h *Health) Discount(all []Node) {
	for i := range all {
		m := &all[i]
		// If replicas are reported as missing, Tolerates includes the nodes that have no link.
		isIncluded := h.Underreplicated > 0 && !m.linked
		if m.About == nil && m.Hosts() && !isIncluded {
			h.Tolerates = max(0, h.Tolerates-1)
		}
	}
}

// Problems returns what is wrong with a cluster, one sentence each. all is the result of Nodes.
func (h *Health) Problems(all []Node) (found []string) {
	// A node without About has not answered. If another one leads a group, and so serves sessions,
	// a lack of quorum here points to this node or its links, and not to the cluster.
	othersServe := slices.ContainsFunc(all,
		func(m Node) bool { return !m.Here && m.About != nil && m.Leads > 0 })
	// A node is Stalled while its disk is full or does not respond.
	stalled := slices.ContainsFunc(all,
		func(m Node) bool { return m.Here && m.About != nil && m.State == Stalled })
	if h.upgrade != nil {
		found = append(found, h.upgrade.Error())
	} else if stalled && othersServe {
		found = append(found, "this node cannot write, and others serve its sessions. Check its "+
			"disk, and ask one of those for the status")
	} else if !h.Quorum && othersServe {
		found = append(found, "this node has no quorum, but others have one and serve clients. "+
			"Check the network between them, and ask one of those for the status")
	} else if h.WithoutQuorum > 0 {
		found = append(found, h.describeLostQuorum())
	}
	if h.Underreplicated > 0 {
		found = append(found, h.describeMissingReplicas())
	}
	for i := range all {
		m := &all[i]
		if problem := m.problem(all); problem != "" {
			found = append(found, m.Name+" "+problem)
		}
		if m.About != nil && m.ClockError != 0 {
			found = append(found, m.Name+" "+describeWrongClock(m.ClockError))
		}
		// Each pair of nodes is checked once. A link counts as slow only if neither node is slow as
		// a whole.
		for k := range all[:i] {
			if trip := slowLinkRoundTrip(all, m, &all[k]); trip > 0 {
				found = append(found, fmt.Sprintf("the link between %s and %s %s", all[k].Name,
					m.Name, describeSlow(trip)))
			}
			if m.relays(all[k].ID) || all[k].relays(m.ID) {
				found = append(found, fmt.Sprintf("the link between %s and %s is broken, and a "+
					"third node relays it", all[k].Name, m.Name))
			}
		}
	}
	return found
}

// problem returns the worst thing that is wrong with a node, as the rest of a sentence that begins
// with its name. It is empty for a healthy node. all is the result of Nodes.
func (m *Node) problem(all []Node) string {
	// Unreachable lists the nodes that the other one has a link to, but cannot dial.
	missesIt := func(other Node) bool {
		return other.About != nil && slices.Contains(other.Unreachable, m.ID)
	}
	hasAnswered := m.About != nil
	// trip is 0 unless most of the other nodes find this one slow.
	switch trip := slowNodeRoundTrip(all, m.ID); {
	case slices.ContainsFunc(all, missesIt):
		return isUnreachable
	case trip > 0:
		return describeSlow(trip)
	case !hasAnswered && m.linked:
		return "is lost, or overloaded: it has a link, but has not responded in time"
	case !hasAnswered:
		// loss is what this node knows about why the member has no link.
		return cmp.Or(m.loss, isLost)
	case m.Copies == 0 && m.Hosts():
		return "has no data yet"
	case m.State == Copying:
		return "is still copying its replicas"
	case m.IsBehind:
		return "has not caught up with the other nodes, so its subscriptions and its QoS 1 and 2 " +
			"messages wait. Check the network and the CPUs"
	}
	return ""
}

// describeWrongClock describes a node whose clock is ahead by some time, which may be negative.
func describeWrongClock(by time.Duration) string {
	side := "ahead of"
	if by < 0 {
		side = "behind"
	}
	return fmt.Sprintf("has a different clock, which is %v %s the cluster's time. Deadlines "+
		"follow the cluster's time. Check the clocks of all nodes, and set them by NTP",
		by.Abs().Round(time.Second), side)
}

// WhySilent returns why a member has not answered, if more is known than that it is lost. Otherwise
// the text is empty. all is the result of Nodes.
func (m *Node) WhySilent(all []Node) string {
	if trip := slowNodeRoundTrip(all, m.ID); trip > 0 {
		return m.Name + " " + describeSlow(trip)
	}
	if m.loss == hasDiverged || m.loss == isTooSlow {
		return m.Name + " " + m.loss
	}
	return ""
}

func (m *Node) relays(to uint64) bool { return m.About != nil && slices.Contains(m.Relayed, to) }

// DrainRisk returns a warning if the other running data nodes are too few for the replicas that
// each shard should have. It is empty if the node with the ID can be drained safely. all is the
// result of Nodes.
func DrainRisk(all []Node, id uint64) string {
	left, members := 0, make([]replica.Member, len(all))
	for i := range all {
		m := &all[i]
		members[i] = m.Member
		switch {
		// A front node, or one that is leaving already, is not meant to have replicas.
		case m.ID == id && !m.Hosts():
			return ""
		case m.ID != id && m.Hosts() && m.About != nil:
			left++
		}
	}
	// MinReplicas is the highest cluster_replicas of any member, or else 3.
	if wanted := replica.MinReplicas(members); left < wanted {
		return fmt.Sprintf("without it, running nodes have at most %d of the %d replicas that "+
			"each shard should have", left, wanted)
	}
	return ""
}
