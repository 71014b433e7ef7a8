package replica

import (
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/uniomq/unio/store"
)

// group is this node's part of one Raft group. Only the Raft loop uses it, except for number.
type group struct {
	number  byte
	node    *raft.RawNode
	log     *groupLog
	applied uint64 // This is the index of the last committed entry that Raft has delivered.
	reads   []*pendingRead

	// loading says that the store lacks the shards. The group then follows the log, but applies
	// nothing and must not lead.
	loading bool
	// isDistrusted says that the group is loading because the store has run without its cluster.
	isDistrusted bool
	// dropped says that the group counts as loading because it has moved to other nodes. Nothing is
	// fetched until a leader needs this node again.
	dropped       bool
	unneededTicks int  // For so long, the leader has reported that this replica is not needed.
	left          bool // The others have removed this node, although its own log may not say so.
	retired       bool // This node is about to stop, so it must not be given the leadership.

	// Each of these says that a goroutine is doing that for the group.
	transferring, trimming, checking, dropping bool

	// leaseTerm is the term in which this node was granted the lease, or zero.
	leaseTerm uint64
	earned    earnedLease

	// campaignIn is the number of ticks until this node asks for votes, because the leader has
	// disconnected. It is zero otherwise.
	campaignIn int
	// leaderHeard is the tick of the last message from a leader of the group.
	leaderHeard int
	// firstCommitSeen is the commit index in the first append or snapshot that has arrived.
	firstCommitSeen uint64
	// probed says that something other than an acknowledgement has come since this node last sent
	// as the leader.
	probed bool
	// isPeerLoading says for each node whether its last message had flagLoading.
	isPeerLoading map[uint64]bool
	largeAppends  map[uint64]largeAppendSent // The key is the follower.
}

func (g *group) leads() bool { return g.node.BasicStatus().RaftState == raft.StateLeader }

// shards returns the shards of a group.
func (g *group) shards() []byte { return shardsOf(g.number) }

func shardsOf(group byte) (all []byte) {
	if group == metaGroup {
		return nil
	}
	for shard := int(group); shard < store.Shards; shard += Groups {
		all = append(all, byte(shard))
	}
	return all
}

// hasMember reports whether a node belongs to a group.
func (g *group) hasMember(id uint64) bool {
	c := g.log.conf.GetConfState()
	return slices.Contains(c.GetVoters(), id) || slices.Contains(c.GetLearners(), id) ||
		slices.Contains(c.GetVotersOutgoing(), id)
}

// isCompleteVoter reports whether this node, whose ID is given, has the shards of the group and a
// vote in it.
func (g *group) isCompleteVoter(id uint64) bool {
	return !g.loading && slices.Contains(g.log.conf.GetConfState().GetVoters(), id)
}

// isBehind reports whether a follower lacks the shards, or more than 100 entries of the log. Only a
// leader knows that: on other nodes the result is true.
func (g *group) isBehind(id uint64) (behind bool) {
	behind = true
	last, _ := g.log.LastIndex()
	g.node.WithProgress(func(peer uint64, _ raft.ProgressType, pr tracker.Progress) {
		if peer == id && pr.State == tracker.StateReplicate && pr.Match+100 >= last {
			behind = g.isPeerLoading[id]
		}
	})
	return behind
}

// isSettled reports whether the voters of a group are exactly the wanted nodes, no change is under
// way, and leader is the first of them.
func (g *group) isSettled(leader uint64, wanted []uint64) bool {
	conf := g.log.conf.GetConfState()
	if len(wanted) == 0 || wanted[0] != leader || len(conf.GetVoters()) != len(wanted) ||
		len(conf.GetLearners())+len(conf.GetVotersOutgoing()) > 0 {
		return false
	}
	return !slices.ContainsFunc(wanted, func(id uint64) bool {
		return !slices.Contains(conf.GetVoters(), id)
	})
}

func isConfChange(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }

// applyConfChange gives Raft a committed change of the members of a group, in either of its two
// encodings, and saves the resulting members.
func (g *group) applyConfChange(db *pebble.DB, e *raftpb.Entry) error {
	var change raftpb.ConfChangeV2
	if e.GetType() == raftpb.EntryConfChange {
		var v1 raftpb.ConfChange
		if err := proto.Unmarshal(e.GetData(), &v1); err != nil {
			return err
		}
		change = *v1.AsV2()
	} else if err := proto.Unmarshal(e.GetData(), &change); err != nil {
		return err
	}
	return g.log.saveConf(db, e.GetIndex(), g.node.ApplyConfChange(&change))
}

// raftLogger ignores what Raft logs. It panics where Raft cannot go on.
type raftLogger struct{}

func (raftLogger) Debug(...any)              {}
func (raftLogger) Debugf(string, ...any)     {}
func (raftLogger) Info(...any)               {}
func (raftLogger) Infof(string, ...any)      {}
func (raftLogger) Warning(...any)            {}
func (raftLogger) Warningf(string, ...any)   {}
func (raftLogger) Error(...any)              {}
func (raftLogger) Errorf(string, ...any)     {}
func (raftLogger) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (raftLogger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (raftLogger) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (raftLogger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
