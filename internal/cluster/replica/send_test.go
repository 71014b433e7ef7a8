package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestALargeProbeIsNotRepeatedAtEachHeartbeat(t *testing.T) {
	t.Parallel()
	var entries, beats int // frames
	r := &Replica{out: make(map[lane][]byte), heard: make(map[uint64]int), o: Options{
		Send: func(uint64, []byte) { entries++ }, SendUrgent: func(uint64, []byte) { beats++ },
	}}
	g, to := new(group), new(uint64(2))
	probe := &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), To: to, Term: new(uint64(1)),
		Entries: []*raftpb.Entry{{Data: make([]byte, largeAppend)}},
	}
	for r.ticks = range 3 * repeatLarge {
		r.heard[*to] = r.ticks
		r.send(g, []*raftpb.Message{{Type: raftpb.MsgHeartbeat.Enum(), To: to}, probe})
		r.flush()
	}
	if entries != 2 || beats != 3*repeatLarge {
		t.Errorf("%d probes and %d heartbeats were sent", entries, beats)
	}
}
