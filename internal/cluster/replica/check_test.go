package replica

import (
	"log/slog"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestHashesAreComparedInAnyOrderAndCountedOnce(t *testing.T) {
	t.Parallel()
	c := hashChecks{
		self: 1, log: slog.New(slog.DiscardHandler), addressOf: func(uint64) string { return "" },
	}
	for i, step := range []struct {
		from, index uint64
		hash        string
		want        int64
	}{
		{2, 5, "other", 0}, // The node has no hash of its own yet.
		{1, 5, "own", 1},
		{3, 5, "own", 1},
		{3, 4, "earlier", 1},
		{2, 6, "later", 1},
		{1, 6, "later", 1},
	} {
		c.compare(7, &raftpb.Message{
			From: new(step.from), Index: new(step.index), Context: []byte(step.hash),
		})
		if got := c.differences.Load(); got != step.want {
			t.Errorf("after step %d there are %d differences", i, got)
		}
	}
}
