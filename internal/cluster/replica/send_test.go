package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestALargeProbeIsNotRepeatedAtEachHeartbeat(t *testing.T) {
	t.Parallel()
	var entries, beats int // frames
	var now int
	o := outbox{
		send: func(uint64, []byte) { entries++ }, sendUrgent: func(uint64, []byte) { beats++ },
		peers: newLiveness(1, 0, func() int { return now }), frames: make(map[lane][]byte),
	}
	g, to := new(group), new(uint64(2))
	probe := &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), To: to, Term: new(uint64(1)),
		Entries: []*raftpb.Entry{{Data: make([]byte, largeAppend)}},
	}
	for now = range 3 * repeatLarge {
		o.peers.noteMessage(*to)
		o.add(g, []*raftpb.Message{{Type: raftpb.MsgHeartbeat.Enum(), To: to}, probe})
		o.flush()
	}
	if entries != 2 || beats != 3*repeatLarge {
		t.Errorf("%d probes and %d heartbeats were sent", entries, beats)
	}
}
