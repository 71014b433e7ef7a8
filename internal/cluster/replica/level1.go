package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// estimateWithoutReports judges a group of another leader at level 1, which has no reports.
// Followers are silent among each other, so a node runs unless it is unreachable.
func (t *healthTracker) estimateWithoutReports(g *group) (groupReport, bool) {
	conf := g.log.conf.GetConfState()
	if !g.isCompleteVoter(t.self) || g.left {
		conf = &raftpb.ConfState{Voters: t.members.wanted(g.number)}
	} else if g.node.BasicStatus().Lead == raft.None {
		return groupReport{}, false
	}
	return assessQuorum(conf, t.peers.isConnected, nil)
}
