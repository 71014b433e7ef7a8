package cluster

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// A node speaks only the protocol of clusterlevel.Oldest and later levels. If it finds a lower
// level in its list of members, some node may still run a release that speaks another one. It then
// waits in Start, before any feature has started and before clients are accepted:
//
//   - The mesh connects it only with nodes that are upgraded too, so the others go on undisturbed.
//   - Raft runs and replays its logs, but grants no shard and moves no replica. So nothing is
//     stored that the earlier release could not read, and the node can go back to that.
//   - keepOwnMemberCurrent raises the node's own level once all members are linked, and operators
//     can remove a lost one.
//
// The cluster level rises when all members have raised theirs, and the start goes on. See ADR 62.

// isBelowOldestLevel reports whether the members are known, and have a level at which no node
// serves.
func (p *Part) isBelowOldestLevel() bool {
	return p.KnowsMembers() && !clusterlevel.Serves(p.Level())
}

// AwaitsUpgrade reports whether Start is waiting for the upgrade of other nodes. Nodes and Remove
// work meanwhile.
func (p *Part) AwaitsUpgrade() bool { return p.isUpgrading.Load() }

// awaitUpgrade returns when the cluster has a level at which this node serves, when the node is
// removed, or when the server has failed.
func (p *Part) awaitUpgrade() {
	defer p.isUpgrading.Store(false)
	for p.isBelowOldestLevel() {
		p.isUpgrading.Store(true)
		select {
		case <-time.After(stateInterval):
		case <-p.members.removed:
			return
		case <-p.healthy.Done():
			return
		}
	}
}

// upgradeError returns for which nodes this one waits, and what operators can do about that. It is
// nil unless the cluster's level is too old, and for a stalled node, which an upgrade cannot help.
func (p *Part) upgradeError() error {
	if !p.isBelowOldestLevel() || p.replica.Stalled() != nil {
		return nil
	}
	var missing []string
	for _, m := range p.Members() {
		if !p.isLinked(m.ID) {
			missing = append(missing, m.Address)
		}
	}
	if len(missing) == 0 {
		return fmt.Errorf("this node serves nothing until the cluster level has risen from %d",
			p.Level())
	}
	return fmt.Errorf("this node serves nothing until the upgrade has reached %s, because the "+
		"cluster is from a release before 0.6.0 (level %d). Either stop all nodes and start them "+
		"with this release, or put the earlier release back here and first upgrade node by node "+
		"to 0.6.0. If a node is gone for good, remove it with 'unio cluster remove'",
		strings.Join(missing, ", "), p.Level())
}

var errEarlyCluster = errors.New("its cluster runs a release before 0.6.0, so this node does not " +
	"join it. Either stop all nodes and start them with this release, or upgrade them node by " +
	"node to 0.6.0")

// checkLevel returns an error if a seed would admit this node to a cluster in which it could not
// link. That cluster would count it as a lost member, and could lose its quorum by that.
func (j *joiner) checkLevel(id *identity, seed seedMember) error {
	switch {
	case seed.KnownLevel != 0: // It refuses this node by itself.
		return nil
	case seed.State == "": // The status of all releases at a level that serves has a state.
		return fmt.Errorf("%s: %w", seed.address, errEarlyCluster)
	case seed.State == Joining || seed.State == Removed: // Its list of members may lack it.
		return fmt.Errorf("%s: its state is %s", seed.address, seed.State)
	}
	// Earlier releases name the levels of their members only in the answer to a request for
	// admission. One for the seed itself changes nothing, because that is a member already. Its
	// address must be that of no other member, which would be replaced.
	itself := j.ownMember(seed.Self)
	itself.Address = "nowhere.invalid:0"
	var a joinAnswer
	switch err := j.query(id.NodeID, seed.address, request{Join: &itself}, &a); {
	case err != nil:
		return err
	case a.Error != "":
		return fmt.Errorf("%s: %s", seed.address, a.Error)
	case !clusterlevel.Serves(replica.Level(a.Members)):
		return fmt.Errorf("%s: %w", seed.address, errEarlyCluster)
	}
	return nil
}
