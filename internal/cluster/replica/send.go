package replica

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// lane is a way to another node. Raft does not need an order between the two.
type lane struct {
	to     uint64
	urgent bool
}

// urgent reports whether a message must not wait behind entries. On a busy link, followers would
// otherwise take their leader for lost.
func urgent(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
		raftpb.MsgVote, raftpb.MsgVoteResp, msgReport:
		return true
	default:
		return false
	}
}

// maxReused is the size of the largest buffer that is kept for the next message.
const maxReused = 64 << 10

// outbox collects the Raft messages of all groups, so that one turn of the loop sends one frame on
// each lane. Only the Raft loop uses it.
type outbox struct {
	send       func(to uint64, frame []byte)
	sendUrgent func(to uint64, frame []byte) // If it is nil, send gets all frames.
	peers      *liveness
	log        *slog.Logger

	frames  map[lane][]byte
	encoded []byte // This is the buffer in which add encodes a message.
}

// add appends the messages of a group to the frames for their receivers. They leave with the next
// flush.
func (o *outbox) add(g *group, all []*raftpb.Message) {
	for _, m := range all {
		if m.GetType() == raftpb.MsgApp && o.isRepetition(g, m) {
			continue
		}
		data, err := proto.MarshalOptions{}.MarshalAppend(o.encoded[:0], m)
		if err != nil {
			o.log.Error(fmt.Sprintf("cluster: %v", err))
			continue
		}
		if cap(data) <= maxReused {
			o.encoded = data
		}
		l := lane{m.GetTo(), o.sendUrgent != nil && urgent(m)}
		o.frames[l] = g.appendPart(o.frames[l], data)
		// Raft pauses for a follower until its snapshot is reported as sent. That has no shards,
		// which the follower fetches itself, and leaves in a frame like any other message.
		if m.GetType() == raftpb.MsgSnap {
			g.node.ReportSnapshot(m.GetTo(), raft.SnapshotFinish)
		}
	}
}

// messagesToSend returns the messages of a leader, without those that only announce a commit of the
// store's entries. Followers learn that from the next entry or heartbeat, which saves half of all
// messages. An empty append that answers a follower is a probe, and must be sent.
func (g *group) messagesToSend(rd *raft.Ready) []*raftpb.Message {
	probed := g.probed
	g.probed = false
	// Nothing is left out unless this Ready commits entries, and all of them are the store's: the
	// meta group has members and documents instead, and an empty entry is a new leader's. probed
	// says that something other than an acknowledgement has come since the last call.
	if probed || g.number == metaGroup || len(rd.CommittedEntries) == 0 ||
		slices.ContainsFunc(rd.CommittedEntries, func(e *raftpb.Entry) bool {
			return e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0
		}) {
		return rd.Messages
	}
	return slices.DeleteFunc(slices.Clone(rd.Messages), func(m *raftpb.Message) bool {
		return m.GetType() == raftpb.MsgApp && len(m.GetEntries()) == 0
	})
}

// largeAppendSent is the last MsgApp to a follower, if that was a large one.
type largeAppendSent struct {
	term, index uint64
	at, wait    int // It was sent at this tick, and may be repeated wait ticks later.
}

const (
	largeAppend = 16 << 10 // bytes
	repeatLarge = 50       // ticks until the first repetition; the time doubles
)

// isRepetition reports whether a large MsgApp is probably still on its way. A leader that probes a
// follower sends it again after each heartbeat, which would fill a slow link.
func (o *outbox) isRepetition(g *group, m *raftpb.Message) bool {
	size, to := 0, m.GetTo()
	for _, e := range m.GetEntries() {
		size += len(e.GetData())
	}
	// A small append is cheap to repeat, and one to a silent follower was probably lost.
	if size < largeAppend || !o.peers.hears(to) {
		delete(g.largeAppends, to)
		return false
	}
	last := g.largeAppends[to]
	now := largeAppendSent{m.GetTerm(), m.GetIndex(), o.peers.now(), repeatLarge}
	// An append's index is that of the entry before its own, so this one begins as the last did.
	if last.term == now.term && last.index == now.index {
		if now.at-last.at < last.wait {
			return true
		}
		now.wait = 2 * last.wait
	}
	if g.largeAppends == nil {
		g.largeAppends = make(map[uint64]largeAppendSent)
	}
	g.largeAppends[to] = now
	return false
}

// flush sends one frame on each lane.
func (o *outbox) flush() {
	for l, frame := range o.frames {
		if l.urgent {
			o.sendUrgent(l.to, frame)
		} else {
			o.send(l.to, frame)
		}
		delete(o.frames, l)
	}
}

// flagLoading is a flag beside the number of a group in a frame. A node follows the log while it
// fetches the shards, so Raft alone would take its copy for complete.
const flagLoading = 0x80

// appendPart appends an encoded message to a frame, after the number of the group and its length.
func (g *group) appendPart(frame, data []byte) []byte {
	head := g.number
	if g.loading || g.retired { // Either way, this node must not be made the leader.
		head |= flagLoading
	}
	if needed := 1 + binary.MaxVarintLen32 + len(data); cap(frame)-len(frame) < needed {
		frame = slices.Grow(frame, max(needed, len(frame))) // append would grow it by a quarter.
	}
	return append(binary.AppendUvarint(append(frame, head), uint64(len(data))), data...)
}

// discard drops the frames that have not been sent.
func (o *outbox) discard() { clear(o.frames) }
