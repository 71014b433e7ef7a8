package replica

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestAGroupMovesOnlyToANodeThatHasBeenReadyForSomeTime(t *testing.T) {
	t.Parallel()
	g := groupOf(t, 0, 1, 2)
	err := g.node.Campaign()
	g.node.Advance(g.node.Ready()) // The node's own vote counts when it is written.
	for _, kind := range []raftpb.MessageType{raftpb.MsgVoteResp, raftpb.MsgAppResp} {
		err = errors.Join(err, g.node.Step(&raftpb.Message{
			Type: kind.Enum(), From: new(uint64(2)), Term: new(uint64(1)), Index: new(uint64(1)),
		}))
	}
	if err != nil {
		t.Fatal(err)
	}
	var isUnreachable, hasMoved bool
	b := rebalancer{
		self: 1, interval: balanceAfter, peers: newLiveness(1, 10, func() int { return 0 }),
		isUnreachable: func(uint64) bool { return isUnreachable },
		transfer:      func(*group, uint64) { hasMoved = true },
	}
	for i, step := range []struct{ isUnreachable, hurries, moves bool }{
		{}, {isUnreachable: true}, {}, {moves: true}, {hurries: true, moves: true},
	} {
		isUnreachable, hasMoved = step.isUnreachable, false
		if step.hurries {
			b.hurry()
		}
		b.balance(g, []uint64{2, 1})
		if hasMoved != step.moves {
			t.Errorf("step %d: the group has moved: %v", i, hasMoved)
		}
	}
}
