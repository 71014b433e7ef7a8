package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// The reports of the last seconds still have all copies.
func TestCopiesOnLostMachinesDoNotCount(t *testing.T) {
	t.Parallel()
	for lost, want := range map[uint64]Health{
		0: {Quorum: true, Replicas: 3, Spare: 1},
		2: {Quorum: true, Replicas: 3, Short: Groups}, // the leader
		3: {Quorum: true, Replicas: 3, Short: Groups},
		4: {Quorum: true, Replicas: 3, Spare: 1}, // it has no copies
	} {
		r := &Replica{
			o:       Options{ID: 1, Linked: func(id uint64) bool { return id != lost }},
			members: members{1: {}, 2: {}, 3: {}, 4: {}}, heard: map[uint64]int{2: 0},
		}
		conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
		r.places[0] = conf.GetVoters()
		for n := range r.groups {
			r.groups[n] = &group{log: &groupLog{conf: &raftpb.SnapshotMetadata{ConfState: conf}}}
			r.views[n] = view{by: 2, spare: 1, copies: 3}
		}
		if r.sumUp(); r.Health() != want {
			t.Errorf("without machine %d: %+v, want %+v", lost, r.Health(), want)
		}
	}
}
