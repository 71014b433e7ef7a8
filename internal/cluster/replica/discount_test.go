package replica

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// healthAfter returns the Health of node 1, whose reports from node 2 are older than the losses.
func healthAfter(nodes uint64, voters []uint64, lost ...uint64) Health {
	h := &healthTracker{
		self: 1, isLinked: func(id uint64) bool { return !slices.Contains(lost, id) },
		members: newMembership(nil, nil), peers: newLiveness(1, 0, func() int { return 0 }),
		groups: new([Groups + 1]*group),
	}
	h.peers.noteMessage(2)
	for id := range nodes {
		h.members.byID[id+1] = Member{}
	}
	conf := &raftpb.ConfState{Voters: voters}
	h.members.places[0] = voters
	for n := range h.groups {
		h.groups[n] = &group{log: &groupLog{conf: &raftpb.SnapshotMetadata{ConfState: conf}}}
		h.reports[n] = groupReport{by: 2, spare: len(voters) / 2, copies: len(voters)}
	}
	h.summarize()
	return *h.summary.Load()
}

func TestFiveNodesWithoutTheLeaderTolerateOneMore(t *testing.T) {
	t.Parallel()
	five := []uint64{1, 2, 3, 4, 5}
	if h := healthAfter(5, five, 2); h.Spare != 1 {
		t.Errorf("without the leader: %+v", h)
	}
	if h := healthAfter(5, five, 2, 3); h.Spare != 0 {
		t.Errorf("without two nodes: %+v", h)
	}
}

// The reports of the last seconds still have all copies.
func TestCopiesOnLostMachinesDoNotCount(t *testing.T) {
	t.Parallel()
	for lost, want := range map[uint64]Health{
		0: {Quorum: true, Replicas: 3, Spare: 1},
		2: {Quorum: true, Replicas: 3, Short: Groups}, // the leader
		3: {Quorum: true, Replicas: 3, Short: Groups},
		4: {Quorum: true, Replicas: 3, Spare: 1}, // it has no copies
	} {
		if got := healthAfter(4, []uint64{1, 2, 3}, lost); got != want {
			t.Errorf("without machine %d: %+v, want %+v", lost, got, want)
		}
	}
}
