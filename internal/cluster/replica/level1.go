package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// estimateWithoutReports assesses a group that another node leads, in a cluster whose level has no
// health reports. Followers send nothing to each other, so a node counts as up until its connection
// ends. The result is false if the group seems to have no quorum.
func (t *healthTracker) estimateWithoutReports(g *group) (groupReport, bool) {
	conf := g.log.conf.GetConfState()
	if !g.isCompleteVoter(t.self) || g.left {
		conf = &raftpb.ConfState{Voters: t.members.wanted(g.number)}
	} else if g.node.BasicStatus().Lead == raft.None {
		return groupReport{}, false
	}
	return assessQuorum(conf, t.peers.isConnected, nil)
}
