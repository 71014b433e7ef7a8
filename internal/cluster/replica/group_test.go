package replica

import (
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// groupOf returns the part of node 1 in a group without entries. It has no leader.
func groupOf(t *testing.T, number byte, voters ...uint64) *group {
	t.Helper()
	g := &group{number: number, log: &groupLog{
		MemoryStorage: raft.NewMemoryStorage(),
		conf:          &raftpb.SnapshotMetadata{ConfState: &raftpb.ConfState{Voters: voters}},
	}}
	var err error
	g.node, err = raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: 10, HeartbeatTick: 2, Storage: g.log, MaxInflightMsgs: 1,
		Logger: raftLogger{},
	})
	if err != nil {
		t.Fatal(err)
	}
	return g
}
