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

func TestAHeartbeatDoesNotMakeAGroupCaughtUp(t *testing.T) {
	g := groupOf(t, 0, 1, 2, 3)
	err := g.node.Step(&raftpb.Message{
		Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(2)), To: new(uint64(1)),
		Term: new(uint64(1)),
	})
	if err != nil || g.node.BasicStatus().Lead != 2 {
		t.Fatalf("the node does not follow the leader: %v", err)
	}
	if g.caughtUp() {
		t.Error("the group has caught up before it knows what it lacks")
	}
	g.firstCommitSeen, g.applied = 5, 5
	if !g.caughtUp() {
		t.Error("the group has not caught up with all entries")
	}
}
