package replica

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// Only the leader of a group knows how it is. So each node reports the groups that it leads to
// all others, while it hears most of their voters. A group that nobody reports has no quorum.

// msgReport is the type of the message with a report. Raft does not use it between nodes. Its
// Context has three bytes for each group: the number, the spare voters and the copies.
const msgReport = raftpb.MsgSnapStatus

// flagNotMember is a flag beside the number of a group in a report: the receiver is not in the
// group.
const flagNotMember = 0x80

// reportEvery is the number of ticks between two reports.
const reportEvery = 5

// Health is how the groups are, as one node sees them.
type Health struct {
	Quorum     bool // the node is with most others
	Replicas   int  // how many copies each group should have
	Leaderless int  // groups without a quorum
	Short      int  // other groups with too few complete copies on nodes that run
	Spare      int  // how many more nodes may fail, whichever they are
}

// groupReport is the last report of a group.
type groupReport struct {
	by           uint64 // 0: there is none since the start
	at           int    // the tick
	spare        int    // voters that it does not need
	copies       int
	excludesSelf bool
}

// Health returns how the groups are. It does not wait.
func (r *Replica) Health() Health {
	h := r.health.summary.Load()
	switch {
	case h == nil:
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

// update reports the groups that this node leads, and sums up all reports.
func (t *healthTracker) update() {
	reports := t.members.supports(clusterlevel.Reports)
	var led []byte
	for _, g := range t.groups {
		v, ok := groupReport{}, false
		if g.leads() {
			v, ok = assessQuorum(g.log.conf.GetConfState(), t.peers.hears, g.isPeerLoading)
			ok = ok && (g.leaseTerm != 0 || g.number == metaGroup) // until then it serves no sessions
			if ok && g.number != metaGroup {
				t.renewLease(g.number)
			}
		} else if !reports {
			v, ok = t.estimateWithoutReports(g)
		}
		if ok {
			v.by, v.at = t.self, t.peers.now()
			t.reports[g.number] = v
			led = append(led, g.number, byte(v.spare), byte(min(v.copies, math.MaxUint8)))
		}
	}
	if reports && len(led) > 0 && (t.peers.now()%reportEvery == 0 || !bytes.Equal(led, t.lastSent)) {
		for id := range t.members.byID {
			t.sendReport(id, led)
		}
	}
	t.lastSent = led
	t.summarize()
}

// assessQuorum returns how a group is, and whether it has a quorum.
func assessQuorum(conf *raftpb.ConfState, isUp func(uint64) bool, isLoading map[uint64]bool) (groupReport, bool) {
	complete := func(id uint64) bool { return isUp(id) && !isLoading[id] }
	v := groupReport{spare: math.MaxUint8, copies: count(conf.GetVoters(), complete)}
	for i, voters := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
		if i > 0 && len(voters) == 0 {
			break
		}
		quorum := len(voters)/2 + 1
		if count(voters, isUp) < quorum {
			return v, false
		}
		v.spare = min(v.spare, max(0, count(voters, complete)-quorum))
	}
	return v, true
}

func (t *healthTracker) sendReport(to uint64, led []byte) {
	if to == t.self {
		return
	}
	led = slices.Clone(led)
	for i := 0; i < len(led); i += 3 {
		if !t.groups[led[i]].hasMember(to) {
			led[i] |= flagNotMember
		}
	}
	t.send(t.groups[metaGroup], []*raftpb.Message{{
		Type: msgReport.Enum(), From: new(t.self), To: new(to), Context: led,
	}})
}

func (t *healthTracker) receive(m *raftpb.Message) {
	for b := range slices.Chunk(m.GetContext(), 3) {
		if n := b[0] &^ flagNotMember; len(b) == 3 && n <= metaGroup {
			t.reports[n] = groupReport{m.GetFrom(), t.peers.now(), int(b[1]), int(b[2]), b[0]&flagNotMember != 0}
		}
	}
}

// summarize makes the result of Health.
func (t *healthTracker) summarize() {
	h := Health{Replicas: len(t.members.places[0]), Spare: math.MaxInt}
	var lost []uint64
	for id := range t.members.byID {
		if id != t.self && !t.isLinked(id) {
			lost = append(lost, id)
		}
	}
	for n, v := range t.reports {
		led := t.hasQuorum(byte(n))
		if !led {
			v.spare = 0
		} else if v.by != 0 {
			t.discount(t.groups[n], &v, lost)
		}
		h.Spare = min(h.Spare, v.spare)
		switch {
		case n == metaGroup:
			h.Quorum = led
		case !led:
			h.Leaderless++
		case v.copies < h.Replicas:
			h.Short++
		}
	}
	t.summary.Store(&h)
}

// discount takes the copies on lost nodes out of a report, which may be older than their loss.
func (t *healthTracker) discount(g *group, v *groupReport, lost []uint64) {
	isUp := func(id uint64) bool {
		return !slices.Contains(lost, id) && (id != v.by || t.peers.hears(id))
	}
	if !isUp(v.by) {
		v.copies, v.spare = v.copies-1, max(0, v.spare-max(1, len(lost)))
	}
	v.copies = min(v.copies, len(t.members.byID)-len(lost))
	// only a voter knows where the other copies are
	if conf := g.log.conf.GetConfState(); !v.excludesSelf && g.isCompleteVoter(t.self) && !g.left {
		now, quorum := assessQuorum(conf, isUp, nil)
		if v.copies, v.spare = min(v.copies, now.copies), min(v.spare, now.spare); !quorum {
			v.spare = 0
		}
	}
}

// forget makes Health say that this node is cut off.
func (t *healthTracker) forget() {
	for n := range t.reports {
		t.reports[n] = groupReport{at: -t.reportLife - 1}
	}
	t.summarize()
}
