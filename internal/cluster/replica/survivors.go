package replica

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/store/disk"
)

// A stopped node that recovers a cluster takes each group from the survivor with the best copy.
// The others run, but are frozen first: what they acknowledged later would be lost. ADR 86.

// Position is how far the copy of a group is on one node.
type Position struct {
	Term     uint64   `json:"term,omitempty"`  // of the last entry
	Index    uint64   `json:"index,omitempty"` // of the last entry; 0: there is no complete copy
	Voters   []uint64 `json:"voters,omitempty"`
	Outgoing []uint64 `json:"outgoing,omitempty"` // the other voters during a change
}

// Positions has those of all groups. The last one is that of the members and the documents.
type Positions [Groups + 1]Position

func (l *groupLog) position() Position {
	last, _ := l.LastIndex()
	term, _ := l.Term(last)
	conf := l.conf.GetConfState()
	return Position{term, last, conf.GetVoters(), conf.GetVotersOutgoing()}
}

// ErrFrozen is the result of Stalled after a recovery has begun.
var ErrFrozen = errors.New("'unio cluster recover' on another node has taken this one's data. " +
	"When that has finished, stop this node and rejoin it with 'unio cluster join --force'. If " +
	"the recovery was abandoned, remove the file cluster/halted, and restart this node")

// Positions returns how far each complete replica of this node is, for a recovery on another node.
// With freeze they stay so, because the node takes no further part in the groups. It fails while a
// disk does not respond, because the Raft loop might never answer.
func (r *Replica) Positions(freeze bool) (all Positions, err error) {
	// A disk that is only full is no obstacle, because the loop then still answers calls.
	if err := cmp.Or(r.leases.overdue(), r.store.Stalled()); isOverdue(err) {
		return all, fmt.Errorf("%w. To recover without that node, take it off the network", err)
	}
	if !r.inbox.call(func() {
		// A frozen node counts as stalled, so the loop steps down and then only answers calls.
		if freeze && !r.frozen.Swap(true) {
			r.o.Log.Error("cluster: " + ErrFrozen.Error())
		}
		for n, g := range r.groups {
			// A loading group has the log, but is still without its shards.
			if !g.loading && g.log.hasMember(r.o.ID) {
				all[n] = g.log.position()
			}
		}
	}) {
		err = r.stop.Err()
	}
	return all, err
}

// Best returns for each group the node with the best replica, or 0 if none has one. As in Raft's
// elections, that is the one with the latest term, and then the longest log. self wins a tie. stuck
// says that these nodes are no majority of the voters of some group.
func Best(of map[uint64]*Positions, self uint64) (from [Groups + 1]uint64, stuck bool) {
	for n := range from {
		best := &of[self][n]
		if best.Index > 0 {
			from[n] = self
		}
		for id, all := range of {
			at := &all[n]
			if cmp.Or(cmp.Compare(at.Term, best.Term), cmp.Compare(at.Index, best.Index)) > 0 {
				best, from[n] = at, id
			}
		}
		// ok says that most voters of the best replica are among the nodes in of.
		_, ok := assessQuorum(&raftpb.ConfState{Voters: best.Voters, VotersOutgoing: best.Outgoing},
			func(id uint64) bool { return of[id] != nil }, nil)
		stuck = stuck || !ok
	}
	return from, stuck
}

// Tail is the end of a log, which Export leaves out. A leader may have acknowledged these entries
// without telling this node.
type Tail struct {
	Term      uint64   `json:"term"`    // that the node knows
	After     uint64   `json:"after"`   // the index before the first entry
	Entries   [][]byte `json:"entries"` // empty ones change nothing
	Documents []byte   `json:"documents,omitempty"`
}

// Tail returns the entries of a group that a frozen node has not applied. The meta group has the
// members and the documents instead of shards, so its Tail also has the documents before those
// entries. Changes of the group's members become empty entries, so that the indexes stay.
func (r *Replica) Tail(group byte) (t Tail, err error) {
	if group > metaGroup || !r.frozen.Load() {
		return t, fmt.Errorf("group %d is not frozen, so the node has restarted", group)
	}
	if !r.inbox.call(func() {
		g := r.groups[group]
		t.Term, t.After = g.log.hard.GetTerm(), g.applied
		if group == metaGroup {
			t.Documents = r.meta.documents.encode()
		}
		var all []*raftpb.Entry
		all, err = g.log.allEntries()
		for _, e := range all {
			if e.GetIndex() > t.After && e.GetType() == raftpb.EntryNormal {
				t.Entries = append(t.Entries, e.GetData())
			} else if e.GetIndex() > t.After {
				t.Entries = append(t.Entries, nil)
			}
		}
	}) {
		err = r.stop.Err()
	}
	return t, err
}

func (t *Tail) last() uint64 { return t.After + uint64(len(t.Entries)) }

// Apply gives the entries to a store that has imported the shards of the group.
func (t *Tail) Apply(s *disk.Store, group byte) {
	for i, data := range t.Entries {
		if len(data) > 0 {
			s.Apply(data[0], t.After+uint64(i)+1, data[1:])
		}
	}
	for _, shard := range Shards(group) {
		s.Apply(shard, t.last(), nil) // An empty entry moves the shard up to the last index.
	}
}

// documents returns the documents as of the last entry.
func (t *Tail) documents() ([]byte, error) {
	ds := new(documents)
	err := ds.decode(t.Documents)
	for _, data := range t.Entries {
		if err == nil && aboutDocuments(data) {
			err = ds.apply(data, func(string, Document, uint64) {})
		}
	}
	return ds.encode(), err
}

// Shards returns the shards of a group.
func Shards(n byte) []byte { return (&group{number: n}).shards() }

func isOverdue(err error) bool {
	return errors.Is(err, errLogsOverdue) || errors.Is(err, os.ErrDeadlineExceeded)
}
