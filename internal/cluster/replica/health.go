package replica

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
)

// Only the leader of a group knows its health. So each node reports the groups that it leads to all
// others, while it hears most of their voters. A group that nobody reports has no quorum.
//
// A node is heard if it has sent a message lately, and loading while it fetches the shards of a
// group. A leader serves its shards only while it holds a lease, which ends unless it is renewed.
// The meta group has no shards. All data nodes vote in it, so its quorum is that of the cluster.

// msgReport is the type of the message with a report. Raft does not use it between nodes. Its
// Context has three bytes for each group: the number, the spare voters and the copies.
const msgReport = raftpb.MsgSnapStatus

// flagNotMember is a flag beside the number of a group in a report: the receiver is not in the
// group.
const flagNotMember = 0x80

// reportEvery is the number of ticks between two reports.
const reportEvery = 5

// Health is the state of all groups, as one node sees it.
type Health struct {
	Quorum     bool // The node reaches a majority of the cluster.
	Replicas   int  // Each group should have so many replicas.
	Leaderless int  // So many groups have no quorum.
	Short      int  // So many others have too few complete replicas on nodes that are up.
	Spare      int  // So many more nodes may fail, whichever they are.
}

// groupReport is the last report of a group.
type groupReport struct {
	by           uint64 // This is the leader. It is 0 if none has reported since the start.
	at           int    // This is the tick at which the report came.
	spare        int    // The group keeps its quorum without so many voters.
	copies       int    // So many voters are up and have the shards.
	excludesSelf bool   // This node is no member of the group.
}

// Health returns this node's view of the groups as of the last tick. It does not wait. While the
// disk of the logs hangs, all groups count as leaderless.
func (r *Replica) Health() Health {
	h := r.health.summary.Load()
	switch {
	case h == nil: // Start has not published a summary yet.
		return Health{}
	case r.leases.logsOverdue.Load(): // The loop cannot update the reports.
		return Health{Replicas: h.Replicas, Leaderless: Groups}
	}
	return *h
}

// healthTracker reports the groups that this node leads to the other nodes, and sums up the reports
// of all leaders. Only the Raft loop uses it, except for summary.
type healthTracker struct {
	self uint64
	// reportLife is for how many ticks a report is valid. That is longer than an election takes.
	reportLife int
	groups     *[Groups + 1]*group
	members    *membership
	peers      *liveness
	isLinked   func(id uint64) bool
	send       func(*group, []*raftpb.Message)
	renewLease func(group byte)

	reports  [Groups + 1]groupReport
	lastSent []byte // This is this node's own report of the last tick.
	summary  atomic.Pointer[Health]
}

// hasQuorum reports whether a leader has reported a group lately.
func (t *healthTracker) hasQuorum(group byte) bool {
	return t.peers.now()-t.reports[group].at <= t.reportLife
}

// update is called at each tick. It assesses the groups that this node leads, and renews the lease
// of each one that has a quorum. It sends these results to all members when they have changed, and
// every reportEvery ticks. Then it publishes a new summary.
func (t *healthTracker) update() {
	now := t.peers.now()
	var encoded []byte
	for _, g := range t.groups {
		if !g.leads() {
			continue
		}
		report, ok := assessQuorum(g.log.conf.GetConfState(), t.peers.hears, g.isPeerLoading)
		// A leader serves no sessions before it has the lease. The meta group has no lease.
		if !ok || g.leaseTerm == 0 && g.number != metaGroup {
			continue
		}
		if g.number != metaGroup {
			t.renewLease(g.number)
		}
		report.by, report.at = t.self, now
		t.reports[g.number] = report
		encoded = append(encoded,
			g.number, byte(report.spare), byte(min(report.copies, math.MaxUint8)))
	}
	isDue := now%reportEvery == 0 || !bytes.Equal(encoded, t.lastSent)
	if len(encoded) > 0 && isDue {
		for id := range t.members.byID {
			t.sendReport(id, encoded)
		}
	}
	t.lastSent = encoded
	t.summarize()
}

// assessQuorum counts the voters of a group that are up and have its shards, and how many of them
// it could lose. The result is false if no majority of the voters is up. During a change of
// members, the old voters need a majority too.
func assessQuorum(
	conf *raftpb.ConfState, isUp func(uint64) bool, isLoading map[uint64]bool,
) (groupReport, bool) {
	complete := func(id uint64) bool { return isUp(id) && !isLoading[id] }
	report := groupReport{spare: math.MaxUint8, copies: count(conf.GetVoters(), complete)}
	for i, voters := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
		if i > 0 && len(voters) == 0 { // No change of members is under way.
			break
		}
		quorum := len(voters)/2 + 1
		if count(voters, isUp) < quorum {
			return report, false
		}
		report.spare = min(report.spare, max(0, count(voters, complete)-quorum))
	}
	return report, true
}

// sendReport sends this node's report to another one, and flags the groups of which that node is no
// member. The report has three bytes for each group, of which the first is its number.
func (t *healthTracker) sendReport(to uint64, encoded []byte) {
	if to == t.self {
		return
	}
	encoded = slices.Clone(encoded) // The flags differ for each receiver.
	for i := 0; i < len(encoded); i += 3 {
		if !t.groups[encoded[i]].hasMember(to) {
			encoded[i] |= flagNotMember
		}
	}
	// Each message travels under a group. A report uses the one that all nodes have.
	t.send(t.groups[metaGroup], []*raftpb.Message{{
		Type: msgReport.Enum(), From: new(t.self), To: new(to), Context: encoded,
	}})
}

// receive notes what a leader reports about its groups.
func (t *healthTracker) receive(m *raftpb.Message) {
	for b := range slices.Chunk(m.GetContext(), 3) {
		if n := b[0] &^ flagNotMember; len(b) == 3 && n <= metaGroup {
			t.reports[n] = groupReport{
				by: m.GetFrom(), at: t.peers.now(), spare: int(b[1]), copies: int(b[2]),
				excludesSelf: b[0]&flagNotMember != 0,
			}
		}
	}
}

// summarize computes Health from the latest report of each group, and publishes it. A group without
// a recent report has no quorum.
func (t *healthTracker) summarize() {
	// All groups should have as many replicas as the first one.
	h := Health{Replicas: len(t.members.places[0]), Spare: math.MaxInt}
	var lost []uint64
	for id := range t.members.byID {
		if id != t.self && !t.isLinked(id) {
			lost = append(lost, id)
		}
	}
	for n, report := range t.reports {
		hasQuorum := t.hasQuorum(byte(n))
		if !hasQuorum {
			report.spare = 0
		} else if report.by != 0 { // Just after the start, there is no report to correct.
			t.discount(t.groups[n], &report, lost)
		}
		h.Spare = min(h.Spare, report.spare)
		switch {
		case n == metaGroup:
			h.Quorum = hasQuorum
		case !hasQuorum:
			h.Leaderless++
		case report.copies < h.Replicas:
			h.Short++
		}
	}
	t.summary.Store(&h)
}

// discount takes the replicas on disconnected nodes out of a report, which may be older than their
// loss. It only lowers the numbers.
func (t *healthTracker) discount(g *group, report *groupReport, lost []uint64) {
	// The leader must also be heard, because it reports at intervals. Another node may have nothing
	// to send, so only its connection counts.
	isUp := func(id uint64) bool {
		return !slices.Contains(lost, id) && (id != report.by || t.peers.hears(id))
	}
	if !isUp(report.by) { // No newer report will come, so any lost node may have been a voter.
		// The leader counts as one loss even if it is still connected.
		report.copies, report.spare = report.copies-1, max(0, report.spare-max(1, len(lost)))
	}
	// There cannot be more copies than connected members.
	report.copies = min(report.copies, len(t.members.byID)-len(lost))
	// With g.left, the others have removed this node, although its log may not say so.
	if report.excludesSelf || !g.isCompleteVoter(t.self) || g.left {
		return // Only a voter knows where the other replicas are.
	}
	now, hasQuorum := assessQuorum(g.log.conf.GetConfState(), isUp, nil)
	report.copies, report.spare = min(report.copies, now.copies), min(report.spare, now.spare)
	if !hasQuorum {
		report.spare = 0
	}
}

// forget makes all reports too old, so that Health shows this node as cut off.
func (t *healthTracker) forget() {
	for n := range t.reports {
		t.reports[n] = groupReport{at: -t.reportLife - 1}
	}
	t.summarize()
}
