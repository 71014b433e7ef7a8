package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// A node speaks only the protocol of clusterlevel.Oldest and later levels. If it finds a lower
// level in its list of members, some node may still run a release that speaks another one. It then
// waits in Start, before any feature has started and before clients are accepted:
//
//   - The mesh connects it only with nodes that are upgraded too, so the others go on undisturbed.
//   - Raft runs and replays its logs, but grants no shard and moves no replica. So nothing is
//     stored that the earlier release could not read, and the node can go back to that.
//   - keepOwnMemberCurrent raises the node's own level, and operators can remove a lost member.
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
// nil unless the cluster's level is too old.
func (p *Part) upgradeError() error {
	if !p.isBelowOldestLevel() {
		return nil
	}
	var missing []string
	for _, m := range p.Members() {
		if !p.isLinked(m.ID) {
			missing = append(missing, m.Address)
		}
	}
	if len(missing) == 0 {
		return fmt.Errorf("all nodes are upgraded, and are raising the cluster level from %d",
			p.Level())
	}
	undo := "put the earlier release back here"
	if len(p.replica.Members()) == 0 { // Its logs are empty, because it has just been admitted.
		undo = "stop this new node, remove it on one of the others,"
	}
	return fmt.Errorf("this node serves nothing until the upgrade has reached %s, because the "+
		"cluster is from a release before 0.6.0 (level %d). Either stop all nodes and start them "+
		"with this release, or %s and first upgrade node by node to 0.6.0. If a node is gone for "+
		"good, remove it with 'unio cluster remove'", strings.Join(missing, ", "), p.Level(), undo)
}
