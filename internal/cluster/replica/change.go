package replica

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store/wire"
)

// Member is a machine of the cluster.
type Member struct {
	ID      uint64 `json:"id"`
	Name    string `json:"name"`
	Address string `json:"address"` // of its cluster_listener
	// Leaving says that other machines get its data, and Over within which time its clients go.
	Leaving bool          `json:"leaving,omitempty"`
	Over    time.Duration `json:"over,omitempty"`
	// Front says that it only takes clients, and gets no data.
	Front bool `json:"front,omitempty"`
	// Level is the highest level of the format that its program knows: see wire.Newest.
	Level int `json:"level,omitempty"`
	// Replicas is its cluster_replicas, and Grows says that its cluster was begun at level 2 or
	// later: see Replicas.
	Replicas int  `json:"replicas,omitempty"`
	Grows    bool `json:"grows,omitempty"`
	// Zone is its cluster_zone. It is set from clusterlevel.Zones on.
	Zone string `json:"zone,omitempty"`
}

// Hosts reports whether the member should have data.
func (m *Member) Hosts() bool { return !m.Leaving && !m.Front }

// members are the machines of the cluster, by ID. The group meta has them.
type members map[uint64]Member

func (ms members) encode() ([]byte, error) { return json.Marshal(ms.list()) }

func (ms members) decode(data []byte) error {
	var all []Member
	if err := json.Unmarshal(data, &all); err != nil {
		return err
	}
	clear(ms)
	for _, m := range all {
		ms[m.ID] = m
	}
	return nil
}

func (ms members) list() []Member {
	return slices.SortedFunc(
		maps.Values(ms),
		func(a, b Member) int { return cmp.Compare(a.ID, b.ID) },
	)
}

// level returns the highest level of the format that all members know.
func (ms members) level() int {
	least := math.MaxInt
	for _, m := range ms {
		least = min(least, m.Level)
	}
	if len(ms) == 0 {
		return 1
	}
	return max(1, least) // a member without a level is that of a test
}

// clearZones gives the members the form in which nodes of an earlier level store them. Otherwise
// the nodes would disagree about the zones after an upgrade.
func (ms members) clearZones() {
	for id, m := range ms {
		m.Zone = ""
		ms[id] = m
	}
}

// memberChange is an entry of the group meta.
type memberChange struct {
	Set    *Member `json:"set,omitempty"`
	Remove uint64  `json:"remove,omitempty"`
}

// openMembers reads the members of the cluster, as of the beginning of the log.
func (r *Replica) openMembers(g *group) error {
	r.members = make(members)
	data, closer, err := r.db.Get([]byte{meta, kindMembers})
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		for _, m := range r.o.Founders {
			r.members[m.ID] = m
		}
	case err != nil:
		return err
	default:
		if err := errors.Join(r.members.decode(data), closer.Close()); err != nil {
			return err
		}
	}
	return r.replaceMembers()
}

// applyMeta applies an entry of the group meta.
func (r *Replica) applyMeta(e *raftpb.Entry) error {
	switch {
	case len(e.GetData()) == 0:
		return nil
	case aboutDocuments(e.GetData()):
		defer r.settle()
		if err := r.documents.apply(e.GetData(), r.o.Document); err != nil {
			return fmt.Errorf("entry %d of the cluster's documents: %w", e.GetIndex(), err)
		}
		return nil
	}
	var c memberChange
	if err := json.Unmarshal(e.GetData(), &c); err != nil {
		return fmt.Errorf("entry %d of the cluster's members: %w", e.GetIndex(), err)
	}
	// what is in the logs stays readable for all
	if c.Set != nil && max(1, c.Set.Level) >= r.members.level() {
		r.members[c.Set.ID] = *c.Set
	}
	delete(r.members, c.Remove)
	if r.members.level() < clusterlevel.Zones {
		r.members.clearZones()
	}
	data, err := r.members.encode()
	if err != nil {
		return err
	}
	return errors.Join(r.db.Set([]byte{meta, kindMembers}, data, nil), r.replaceMembers())
}

// change proposes a change of the members. If it gets lost, the caller must try again: see Members.
func (r *Replica) change(c memberChange) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	r.post(func(in *inbox) { in.proposals = append(in.proposals, proposal{meta, data}) })
	return nil
}

// Set adds a member to the cluster, or changes it. It does not wait for that.
func (r *Replica) Set(m Member) error { return r.change(memberChange{Set: &m}) }

// Remove removes a member that has left, or will not come back. Its groups get others instead.
func (r *Replica) Remove(id uint64) error { return r.change(memberChange{Remove: id}) }

// Replace is Remove and Set in one step.
func (r *Replica) Replace(old uint64, m Member) error {
	return r.change(memberChange{Set: &m, Remove: old})
}

// Members returns the members of the cluster.
func (r *Replica) Members() []Member { return slices.Clone(*r.memberList.Load()) }

// Lacks reports whether a machine is certainly no member. It asks the leader, because this machine
// may not know of a new one yet.
func (r *Replica) Lacks(id uint64) bool {
	lacks := func() bool {
		return !slices.ContainsFunc(r.Members(), func(m Member) bool { return m.ID == id })
	}
	if !lacks() || !r.led.Load() {
		return false
	}
	_, err := r.current(r.groups[meta])
	return err == nil && lacks()
}

// Level returns the level of the format that the cluster uses: see wire.Newest.
func (r *Replica) Level() int {
	all := make(members)
	for _, m := range r.Members() {
		all[m.ID] = m
	}
	return all.level()
}

// replaceMembers notes that the members of the cluster have changed. It fails if they all know a
// level of the format that this program does not know: then it was replaced by an earlier version.
func (r *Replica) replaceMembers() error {
	level := r.members.level()
	if err := wire.CheckLevel(level); err != nil {
		return err
	}
	r.store.SetLevel(level)
	all := r.members.list()
	r.hosts, r.zones = nil, make(zones)
	for _, m := range all {
		if m.Zone != "" && !m.Front {
			r.zones[m.ID] = m.Zone
		}
		if m.Hosts() {
			r.hosts = append(r.hosts, m.ID)
		}
	}
	r.places = place(r.hosts, r.zones, Replicas(all))
	r.memberList.Store(new(slices.Clone(all)))
	r.o.Changed(all)
	return nil
}

// wanted returns the machines that should have a group, first the one that should lead it.
func (r *Replica) wanted(g *group) []uint64 {
	if g.number == meta {
		return byWeight(r.hosts, meta)
	}
	return r.places[g.number]
}

// watching returns the machines that should learn what a group has, without a vote. Machines
// without data may come and go in any number, so the group meta must not need them. One that leaves
// learns there that it does.
func (r *Replica) watching(g *group) (all []uint64) {
	if g.number != meta || len(r.hosts) == 0 {
		return nil
	}
	for id, m := range r.members {
		if m.Front || m.Leaving {
			all = append(all, id)
		}
	}
	return all
}

// changeMembers brings the members of a group nearer to the wanted ones. Only the leader calls it,
// and raft allows one change at a time.
func (r *Replica) changeMembers(g *group) {
	conf := g.log.conf.GetConfState()
	wanted, watching := r.wanted(g), r.watching(g)
	if len(wanted) == 0 {
		return
	}
	change := new(raftpb.ConfChangeV2)
	if len(conf.GetVotersOutgoing()) > 0 {
		// An empty change leaves the joint configuration. Raft drops its own during a transfer.
		_ = g.node.ProposeConfChange(change)
		return
	}
	add := func(kind raftpb.ConfChangeType, id uint64) {
		change.Changes = append(
			change.Changes,
			&raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)},
		)
	}
	for _, id := range watching {
		if !slices.Contains(conf.GetLearners(), id) {
			add(raftpb.ConfChangeAddLearnerNode, id) // this also takes its vote
		}
	}
	ready := r.majority(wanted) // otherwise the change would cost the group its quorum
	for _, id := range wanted {
		switch {
		case g.loads[id] && g.has(id):
			ready = false
		case slices.Contains(conf.GetVoters(), id):
		case !slices.Contains(conf.GetLearners(), id):
			add(raftpb.ConfChangeAddLearnerNode, id) // it gets the data before it has a vote
			ready = false
		case g.behind(id):
			ready = false
		default:
			add(raftpb.ConfChangeAddNode, id)
		}
	}
	if !ready { // only new learners
		change.Changes = slices.DeleteFunc(change.Changes, func(c *raftpb.ConfChangeSingle) bool {
			return g.has(c.GetNodeId())
		})
	} else {
		for _, id := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
			stays := id == r.o.ID && g.number != meta // it hands over its clients first
			if !stays && !slices.Contains(wanted, id) && !slices.Contains(watching, id) {
				add(raftpb.ConfChangeRemoveNode, id)
			}
		}
	}
	if len(change.Changes) > 0 {
		_ = g.node.ProposeConfChange(change) // care tries again
		return
	}
	if !ready || slices.Contains(wanted, r.o.ID) {
		r.balance(g, wanted)
		return
	}
	for _, id := range wanted { // the next leader removes this machine
		if r.hears(id) && !g.behind(id) {
			r.transfer(g, id)
			return
		}
	}
}

// silentTicks is after how many ticks without a message a leader does not count on a machine.
func (r *Replica) silentTicks() int { return r.o.ElectionTicks * 3 / 2 }

// hears reports whether a machine has sent something lately, or is this one.
func (r *Replica) hears(id uint64) bool {
	at, ok := r.heard[id]
	return id == r.o.ID || ok && r.ticks-at <= r.silentTicks()
}

// majority reports whether this machine hears most of some.
func (r *Replica) majority(ids []uint64) bool { return 2*count(ids, r.hears) > len(ids) }

func count(ids []uint64, is func(uint64) bool) (n int) {
	for _, id := range ids {
		if is(id) {
			n++
		}
	}
	return n
}

// behind reports whether a machine lacks the shards, or more than a little of the log.
func (g *group) behind(id uint64) (behind bool) {
	behind = true
	last, _ := g.log.LastIndex()
	g.node.WithProgress(func(at uint64, _ raft.ProgressType, pr tracker.Progress) {
		if at == id && pr.State == tracker.StateReplicate && pr.Match+100 >= last {
			behind = g.loads[id]
		}
	})
	return behind
}

// balance gives a group to the machine that should lead it, so that each leads about as many. It
// does that only when the other machine has been there for some time, because a move delays
// clients.
func (r *Replica) balance(g *group, wanted []uint64) {
	to := wanted[0]
	if to == r.o.ID || g.behind(to) || r.o.Unreachable(to) {
		g.patience = 0
		return
	}
	if g.patience += r.o.CareEvery; g.patience > balanceAfter || r.ticks < r.hurry {
		g.patience = 0
		r.transfer(g, to)
	}
}

// balanceAfter is for how many ticks care must find that another machine should lead.
const balanceAfter = 100

// hurryTicks is for how long Balance has an effect.
const hurryTicks = 600

// Balance makes groups that this machine leads move at once to the machines that should lead them.
func (r *Replica) Balance() {
	r.post(func(in *inbox) {
		in.calls = append(in.calls, func() { r.hurry = r.ticks + hurryTicks })
	})
}

// settled reports whether a group has the wanted members, and the first one of them leads it.
func (g *group) settled(leader uint64, wanted []uint64) bool {
	conf := g.log.conf.GetConfState()
	if len(wanted) == 0 || wanted[0] != leader || len(conf.GetVoters()) != len(wanted) ||
		len(conf.GetLearners())+len(conf.GetVotersOutgoing()) > 0 {
		return false
	}
	return !slices.ContainsFunc(wanted, func(id uint64) bool {
		return !slices.Contains(conf.GetVoters(), id)
	})
}

func isChange(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }

// applyChange applies a change of the members of a group.
func (r *Replica) applyChange(g *group, e *raftpb.Entry) error {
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
	return g.log.keepConf(r.db, e.GetIndex(), g.node.ApplyConfChange(&change))
}

// senderLoads is a flag beside the number of a group in a frame. A machine follows the log while it
// fetches the shards, so raft alone would take its copy for complete.
const senderLoads = 0x80

// appendPart appends a message of a group to a frame.
func (g *group) appendPart(frame, data []byte) []byte {
	head := g.number
	if g.loading || g.retired { // either way it must not be given the group
		head |= senderLoads
	}
	if room := 1 + binary.MaxVarintLen32 + len(data); cap(frame)-len(frame) < room {
		frame = slices.Grow(frame, max(room, len(frame))) // append would grow it by a quarter.
	}
	return append(binary.AppendUvarint(append(frame, head), uint64(len(data))), data...)
}

// step gives the messages of a frame to their groups.
func (r *Replica) step(frame []byte) {
	for len(frame) > 1 {
		group, loads := frame[0]&^senderLoads, frame[0]&senderLoads != 0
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
		g.loads[m.GetFrom()], r.idle[g.number] = loads, false
		g.probed = g.probed || m.GetType() != raftpb.MsgAppResp || m.GetReject()
		if m.GetType() == raftpb.MsgApp && g.firstCommitSeen == 0 {
			g.firstCommitSeen = m.GetCommit()
		}
		if m.GetType() != raftpb.MsgPreVote { // that is what a machine sends that hears nobody
			r.heard[m.GetFrom()] = r.ticks
		}
		switch {
		case m.GetType() == checked:
			r.compare(g, m)
		case m.GetType() == reported:
			r.takeReport(m)
		case m.GetType() == diverged:
			r.o.Diverged(m.GetFrom())
		case g.isContradictedBy(m):
			r.stopDiverged()
		case !r.dismissed(g, m) && (!g.loading || m.GetType() != raftpb.MsgTimeoutNow):
			r.receive(g, m)
		}
	}
}

// A machine that leaves a group may not hear of that: raft drops it when the others know, and says
// nothing to it from then on. So it goes on to ask for votes. One that has a leader then answers
// with goodbye, which raft does not use between machines.
const goodbye = raftpb.MsgUnreachable

// dismissed takes part in this. It reports whether the message is not for raft.
func (r *Replica) dismissed(g *group, m *raftpb.Message) bool {
	led := g.node.BasicStatus().Lead != raft.None
	switch m.GetType() {
	case goodbye:
		g.left = !led
		return true
	case raftpb.MsgPreVote:
		if led && !g.has(m.GetFrom()) {
			r.send(g, []*raftpb.Message{{
				Type: goodbye.Enum(), From: new(r.o.ID), To: new(m.GetFrom()),
			}})
		}
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		g.left, g.leaderHeard = false, r.ticks
		r.takeBack(g)
	default:
	}
	return false
}

// has reports whether a machine belongs to a group.
func (g *group) has(id uint64) bool {
	c := g.log.conf.GetConfState()
	return slices.Contains(c.GetVoters(), id) || slices.Contains(c.GetLearners(), id) ||
		slices.Contains(c.GetVotersOutgoing(), id)
}
