package replica

import (
	"bytes"
	"math"
	"slices"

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

// reportLife is for how many ticks a report is valid. That is longer than an election takes.
func (r *Replica) reportLife() int { return 3 * r.o.ElectionTicks }

func (r *Replica) isCurrent(v groupReport) bool { return r.ticks-v.at <= r.reportLife() }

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
	h := r.health.Load()
	switch {
	case h == nil:
		return Health{}
	case r.leases.logsOverdue.Load(): // The loop cannot update the reports.
		return Health{Replicas: h.Replicas, Leaderless: Groups}
	}
	return *h
}

// updateHealth reports the groups that this node leads, and sums up all reports.
func (r *Replica) updateHealth() {
	reports := r.members.supports(clusterlevel.Reports)
	var led []byte
	for _, g := range r.groups {
		v, ok := groupReport{}, false
		if g.leads() {
			v, ok = assessQuorum(g.log.conf.GetConfState(), r.peers.hears, g.isPeerLoading)
			ok = ok && (g.leaseTerm != 0 || g.number == metaGroup) // until then it serves no sessions
			if ok && g.number != metaGroup {
				r.leases.renew(g.number)
			}
		} else if !reports {
			v, ok = r.estimateWithoutReports(g)
		}
		if ok {
			v.by, v.at = r.o.ID, r.ticks
			r.views[g.number] = v
			led = append(led, g.number, byte(v.spare), byte(min(v.copies, math.MaxUint8)))
		}
	}
	if reports && len(led) > 0 && (r.ticks%reportEvery == 0 || !bytes.Equal(led, r.report)) {
		for id := range r.members.byID {
			r.sendReport(id, led)
		}
	}
	r.report = led
	r.sumUp()
	r.publishShare()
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

func (r *Replica) sendReport(to uint64, led []byte) {
	if to == r.o.ID {
		return
	}
	led = slices.Clone(led)
	for i := 0; i < len(led); i += 3 {
		if !r.groups[led[i]].hasMember(to) {
			led[i] |= flagNotMember
		}
	}
	r.outbox.add(r.groups[metaGroup], []*raftpb.Message{{
		Type: msgReport.Enum(), From: new(r.o.ID), To: new(to), Context: led,
	}})
}

func (r *Replica) takeReport(m *raftpb.Message) {
	for b := range slices.Chunk(m.GetContext(), 3) {
		if n := b[0] &^ flagNotMember; len(b) == 3 && n <= metaGroup {
			r.views[n] = groupReport{m.GetFrom(), r.ticks, int(b[1]), int(b[2]), b[0]&flagNotMember != 0}
		}
	}
}

// sumUp makes the result of Health.
func (r *Replica) sumUp() {
	h := Health{Replicas: len(r.members.places[0]), Spare: math.MaxInt}
	var lost []uint64
	for id := range r.members.byID {
		if id != r.o.ID && !r.o.Linked(id) {
			lost = append(lost, id)
		}
	}
	for n, v := range r.views {
		led := r.isCurrent(v)
		if !led {
			v.spare = 0
		} else if v.by != 0 {
			r.discount(r.groups[n], &v, lost)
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
	r.health.Store(&h)
}

// discount takes the copies on lost nodes out of a report, which may be older than their loss.
func (r *Replica) discount(g *group, v *groupReport, lost []uint64) {
	isUp := func(id uint64) bool {
		return !slices.Contains(lost, id) && (id != v.by || r.peers.hears(id))
	}
	if !isUp(v.by) {
		v.copies, v.spare = v.copies-1, max(0, v.spare-max(1, len(lost)))
	}
	v.copies = min(v.copies, len(r.members.byID)-len(lost))
	// only a voter knows where the other copies are
	if conf := g.log.conf.GetConfState(); !v.excludesSelf && g.isCompleteVoter(r.o.ID) && !g.left {
		now, quorum := assessQuorum(conf, isUp, nil)
		if v.copies, v.spare = min(v.copies, now.copies), min(v.spare, now.spare); !quorum {
			v.spare = 0
		}
	}
}

// forgetReports makes Health say that this node is cut off.
func (r *Replica) forgetReports() {
	for n := range r.views {
		r.views[n] = groupReport{at: -r.reportLife() - 1}
	}
	r.sumUp()
	r.publishShare()
}
