package replica

import (
	"runtime"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// The test measures the heap, so it must not run in parallel with others.
func TestALogCountsTheHeapThatItsEntriesNeed(t *testing.T) {
	log := &groupLog{MemoryStorage: raft.NewMemoryStorage()}
	before := liveHeap()
	for index := range uint64(50_000) {
		data, err := proto.Marshal(&raftpb.Entry{
			Term: new(uint64(1)), Index: new(index + 1), Type: raftpb.EntryNormal.Enum(),
			Data: make([]byte, 60),
		})
		if err != nil {
			t.Fatal(err)
		}
		received := new(raftpb.Entry)
		if err := proto.Unmarshal(data, received); err != nil {
			t.Fatal(err)
		}
		if err := log.appendInMemory(&raft.Ready{Entries: []*raftpb.Entry{received}}); err != nil {
			t.Fatal(err)
		}
	}
	used := liveHeap() - before
	if log.bytes < used*9/10 || log.bytes > used*3/2 {
		t.Errorf("the log counts %d bytes, and occupies %d", log.bytes, used)
	}
}
