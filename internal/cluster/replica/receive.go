package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A group is loading on a node while that fetches its shards. Groups is the highest number of a
// group: that of the meta group, which has the members of the cluster instead of shards.

// stepFrame decodes the messages in a frame from another node, and dispatches them. Each one is a
// byte with the group and flagLoading, then its length as a uvarint, and then a raftpb.Message.
func (r *Replica) stepFrame(frame []byte) {
	for len(frame) > 1 {
		group, isLoading := frame[0]&^flagLoading, frame[0]&flagLoading != 0
		size, n := binary.Uvarint(frame[1:])
		if int(group) > Groups || n <= 0 || size > uint64(len(frame)-1-n) {
			r.o.Log.Warn("cluster: ignoring a damaged frame from another node")
			return
		}
		m := new(raftpb.Message)
		data := frame[1+n : 1+n+int(size)]
		frame = frame[1+n+int(size):]
		if err := proto.Unmarshal(data, m); err != nil {
			r.o.Log.Warn(
				fmt.Sprintf("cluster: ignoring a damaged message from another node: %v", err),
			)
			continue
		}
		g := r.groups[group]
		// A sender that is loading is not made a voter or the leader, and does not count as a copy.
		// A group that is not idle is asked for its new work in this turn of the loop.
		g.isPeerLoading[m.GetFrom()], r.idle[g.number] = isLoading, false
		r.dispatch(g, m)
	}
}

// dispatch notes what a message reveals about its sender, and passes it on. Hashes, health reports,
// notices of divergence and goodbyes are this package's own messages. All others are for Raft.
func (r *Replica) dispatch(g *group, m *raftpb.Message) {
	// A leader usually leaves out the empty appends that only announce a commit. After anything but
	// an acknowledgement, one of them may be Raft's probe of a follower, so all must be sent.
	g.probed = g.probed || m.GetType() != raftpb.MsgAppResp || m.GetReject()
	if g.firstCommitSeen == 0 {
		g.firstCommitSeen = leaderCommit(m) // This node has caught up when it has applied that.
	}
	if m.GetType() != raftpb.MsgPreVote { // A node that hears nobody sends those, so it is not up.
		r.peers.noteMessage(m.GetFrom()) // The sender counts as up for a while.
	}
	switch {
	case m.GetType() == msgHash: // The sender has hashed its replica of a shard.
		r.checks.compare(g.number, m)
	case m.GetType() == msgReport: // The sender reports on the groups that it leads.
		r.health.receive(m)
	case m.GetType() == msgDiverged: // The sender stops, because it has entries that others lost.
		r.o.Diverged(m.GetFrom())
	case g.isContradictedBy(m): // The leader has another entry than one that is applied here.
		r.stopDiverged() // This informs the other members, and makes this node fail.
	case r.handleDismissal(g, m): // It was a goodbye, which is handled now.
	case g.loading && m.GetType() == raftpb.MsgTimeoutNow: // It must not lead without its shards.
	default:
		r.stepMessage(g, m)
	}
}

// leaderCommit returns the leader's commit index as a message shows it, or 0 if it shows none. A
// heartbeat does not count, because its index is limited to what the follower has already.
func leaderCommit(m *raftpb.Message) uint64 {
	switch m.GetType() {
	case raftpb.MsgApp:
		return m.GetCommit()
	case raftpb.MsgSnap:
		return m.GetSnapshot().GetMetadata().GetIndex()
	default:
		return 0
	}
}

// stepMessage gives a message to Raft. Raft panics if the leader knows that this node had more
// entries than it has now. That panic becomes a failure of the logs, with a remedy for the
// operator.
func (r *Replica) stepMessage(g *group, m *raftpb.Message) {
	defer func() {
		// The text of that panic begins with "tocommit(". Any other panic goes on.
		if p := recover(); p != nil && !strings.HasPrefix(fmt.Sprint(p), "tocommit(") {
			panic(p)
		} else if p != nil {
			r.logs.fail(errors.New("they lack entries that this node has acknowledged, as in " +
				"an older copy; " + IfLost))
		}
	}()
	_ = g.node.Step(m) // It fails for messages of former members, which are ignored.
}

// msgGoodbye tells a node that it is no longer in a group. Raft does not use this type between
// nodes.
const msgGoodbye = raftpb.MsgUnreachable

// handleDismissal lets a removed node find out that it has left a group. Raft stops sending to such
// a node, perhaps before it has seen its removal, so it goes on to ask for votes. A node that has a
// leader answers that with msgGoodbye. Any message from a leader shows that the node is a member
// after all. The result is true for a goodbye, which Raft must not see.
func (r *Replica) handleDismissal(g *group, m *raftpb.Message) bool {
	hasLeader := g.node.BasicStatus().Lead != raft.None
	switch m.GetType() {
	case msgGoodbye:
		// A node that still has a leader ignores the goodbye. A group that it has left no longer
		// counts among its copies.
		g.left = !hasLeader
		return true
	case raftpb.MsgPreVote:
		if hasLeader && !g.hasMember(m.GetFrom()) {
			r.outbox.add(g, []*raftpb.Message{{
				Type: msgGoodbye.Enum(), From: new(r.o.ID), To: new(m.GetFrom()),
			}})
		}
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		g.left, g.leaderHeard = false, r.ticks
		r.refetchDropped(g) // If this node has dropped its replica, it fetches it again.
	default:
	}
	return false
}
