package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store"
)

// The last of the logs is that of the meta group, which has the members of the cluster and the
// documents instead of shards. The key kindLoad marks a group as loading: the store lacks its
// complete shards. A group that has moved to other nodes is marked too, and is called dropped.

// Standing summarizes the logs of a stopped node. If most nodes of a cluster are lost for ever, it
// shows what a new cluster would have that Recover makes of this node.
type Standing struct {
	Members  []Member `json:"members"`
	Copies   int      `json:"copies"`   // groups whose data is here
	Old      int      `json:"old"`      // of these: not complete, or as of an earlier time
	Position uint64   `json:"position"` // sum of the entries that were committed
	// Missing are the shards without a copy here.
	Missing   []byte    `json:"-"`
	Positions Positions `json:"-"`
}

// ErrRunning means that a process uses the logs.
var ErrRunning = errors.New("the broker is running")

// offlineLogs has the logs of a node that does not run.
type offlineLogs struct {
	id      uint64
	db      *pebble.DB
	lock    *pebble.Lock
	logs    [Groups + 1]*groupLog
	loading [Groups + 1]bool
	dropped [Groups + 1]bool
	members members
}

// openOffline locks, checks and reads the logs of a stopped node. The error wraps ErrRunning if a
// process has them open. The caller must close the result.
func openOffline(dir string, id uint64, readOnly bool) (*offlineLogs, error) {
	lock, err := pebble.LockDirectory(dir, vfs.Default)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: stop it first (%w)", dir, ErrRunning, err)
	}
	if err := Check(dir); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	s := &offlineLogs{id: id, lock: lock, members: make(members)}
	s.db, err = pebble.Open(dir, &pebble.Options{
		Lock: lock, ReadOnly: readOnly, ErrorIfNotExists: true, Logger: integrity.Silent{},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), lock.Close())
	}
	if err := s.read(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), s.close())
	}
	return s, nil
}

func (s *offlineLogs) close() error { return errors.Join(s.db.Close(), s.lock.Close()) }

// read reads the logs of all groups, whether each group is loading or dropped, and the members of
// the cluster.
func (s *offlineLogs) read() (err error) {
	for n := range s.logs {
		// The empty origin creates no log.
		if s.logs[n], err = openLog(s.db, byte(n), new(origin)); err != nil {
			return fmt.Errorf("group %d: %w", n, err)
		}
		mark, closer, err := s.db.Get([]byte{byte(n), kindLoad})
		if err == nil {
			s.loading[n], s.dropped[n] = true, string(mark) == droppedMark
			err = closer.Close()
		}
		if err != nil && !errors.Is(err, pebble.ErrNotFound) {
			return err
		}
	}
	data, closer, err := s.db.Get([]byte{metaGroup, kindMembers})
	if err == nil {
		return errors.Join(s.members.decode(data), closer.Close())
	}
	if errors.Is(err, pebble.ErrNotFound) { // The node is the only one, or has got nothing yet.
		return nil
	}
	return err
}

// hasReplica reports whether the node has a copy of a group, or a part of one.
func (s *offlineLogs) hasReplica(group int) bool {
	return s.logs[group].hasMember(s.id) && !s.dropped[group]
}

// Survey returns of which groups a stopped node has a replica, and how far each one is. It changes
// nothing.
func Survey(dir string, id uint64) (Standing, error) {
	s, err := openOffline(dir, id, true) // The logs are only read.
	if err != nil {
		return Standing{}, err
	}
	standing := Standing{Members: s.members.list()}
	// Positions includes the meta group. The counts below are only about the groups with shards.
	for n, l := range s.logs {
		if s.hasReplica(n) && !s.loading[n] {
			standing.Positions[n] = l.position()
		}
	}
	for n, l := range s.logs[:Groups] {
		if !s.hasReplica(n) {
			standing.Missing = append(standing.Missing, Shards(byte(n))...)
			continue
		}
		standing.Copies++
		if s.loading[n] {
			standing.Old++
			continue
		}
		standing.Position += l.hard.GetCommit()
	}
	return standing, s.close()
}

// Recover makes a stopped node the only member of all groups, in a term that is far later than any
// that it knows. Everything that its logs have counts as committed. taken has the groups that it
// has copied from other nodes instead, and applied has the last entry of each shard in the store
// after that. Other groups in Standing.Missing begin without data, so the store must have nothing
// of them.
func Recover(dir string, self Member, taken map[byte]*Tail, applied *[store.Shards]uint64) error {
	s, err := openOffline(dir, self.ID, false)
	if err != nil {
		return err
	}
	if !s.logs[metaGroup].hasMember(self.ID) {
		return errors.Join(errors.New("this node has never received anything from its cluster"),
			s.close())
	}
	// This finds the latest known term. The new one is recoveryTermGap later, because the lost
	// nodes may have had later ones. The store's IDs follow from the term, and must not repeat.
	term := uint64(0)
	for _, l := range s.logs {
		last, _ := l.LastIndex()
		lastTerm, _ := l.Term(last)
		term = max(term, l.hard.GetTerm(), lastTerm)
	}
	for _, t := range taken {
		term = max(term, t.Term)
	}
	b := s.db.NewBatch()
	for n, l := range s.logs {
		g := group{number: byte(n)}
		stored := g.highestApplied(func(shard byte) uint64 { return applied[shard] })
		last, _ := l.LastIndex()
		switch t := taken[byte(n)]; {
		case err != nil: // An earlier group has failed, so nothing will be written.
		case t != nil && n == metaGroup:
			err = beginMetaFrom(b, t, term+recoveryTermGap, self)
		// The log is useless if the group comes from another node, is missing here, is older than
		// the store, or if nothing was fetched for it.
		case t != nil, !s.hasReplica(n), stored > last, s.loading[n] && stored == 0:
			// The new log continues after what the store has. No log begins before entry 1.
			err = beginEmptyLog(b, byte(n), max(1, stored), term+recoveryTermGap, s.id)
		default:
			err = s.continueAlone(b, l, byte(n), term+recoveryTermGap, self)
		}
	}
	if err == nil {
		err = s.db.Apply(b, pebble.Sync)
	}
	return errors.Join(err, s.close())
}

// beginEmptyLog replaces the log of a group by an empty one that begins after index, and has one
// member.
func beginEmptyLog(b *pebble.Batch, n byte, index, term, id uint64) error {
	o := &origin{index: index, term: term, members: []uint64{id}}
	return errors.Join(b.DeleteRange([]byte{n}, []byte{n + 1}, nil), o.write(b, n))
}

// beginMetaFrom begins the meta group anew, with the documents of another node.
func beginMetaFrom(b *pebble.Batch, t *Tail, term uint64, self Member) error {
	documents, err := t.documents()
	if err != nil {
		return fmt.Errorf("the documents of another node: %w", err)
	}
	alone, err := members{self.ID: self}.encode()
	return errors.Join(err, beginEmptyLog(b, metaGroup, t.last(), term, self.ID),
		b.Set([]byte{metaGroup, kindMembers}, alone, nil),
		b.Set([]byte{metaGroup, kindDocuments}, documents, nil))
}

// continueAlone keeps the log of a group, and makes this node its only member. The group no longer
// counts as loading, because there is nobody to fetch it from. In the meta group, all other nodes
// are also removed from the cluster.
func (s *offlineLogs) continueAlone(
	b *pebble.Batch, l *groupLog, n byte, term uint64, self Member,
) error {
	var extra [][]byte
	if n == metaGroup {
		var err error
		if extra, err = s.entriesToRemoveOthers(l, self); err != nil {
			return err
		}
		data, err := members{self.ID: self}.encode()
		if err = errors.Join(err, b.Set([]byte{metaGroup, kindMembers}, data, nil)); err != nil {
			return err
		}
	}
	return errors.Join(b.Delete([]byte{n, kindLoad}, nil), l.makeSoleMember(b, s.id, term, extra))
}

// entriesToRemoveOthers returns entries for the meta group that set this node, and remove all
// others. That includes the nodes that entries in the log add, because the next start may apply
// those again.
func (s *offlineLogs) entriesToRemoveOthers(
	l *groupLog, self Member,
) (entries [][]byte, err error) {
	others := maps.Clone(s.members)
	all, err := l.allEntries()
	if err != nil {
		return nil, err
	}
	for _, e := range all {
		// Entries about documents are not JSON, and so are skipped.
		var c memberChange
		if e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 &&
			json.Unmarshal(e.GetData(), &c) == nil && c.Set != nil {
			others[c.Set.ID] = *c.Set
		}
	}
	delete(others, self.ID)
	changes := []memberChange{{Set: &self}}
	for _, m := range others.list() {
		changes = append(changes, memberChange{Remove: m.ID})
	}
	for _, c := range changes {
		data, err := json.Marshal(c)
		if err != nil {
			return nil, err
		}
		entries = append(entries, data)
	}
	return entries, nil
}

// makeSoleMember adds to a batch what makes a node the only voter of the group, in a new term. It
// appends the extra entries, and marks the whole log as committed.
func (l *groupLog) makeSoleMember(b *pebble.Batch, id, term uint64, extra [][]byte) error {
	all, err := l.allEntries()
	if err != nil {
		return err
	}
	for _, e := range all {
		if e.GetType() == raftpb.EntryNormal {
			continue
		}
		// This change of members could bring other nodes back, so an empty entry replaces it.
		empty := &raftpb.Entry{
			Index: new(e.GetIndex()), Term: new(e.GetTerm()), Type: raftpb.EntryNormal.Enum(),
		}
		if err := setProto(b, entryKey(l.group, e.GetIndex()), empty); err != nil {
			return err
		}
	}
	last, _ := l.LastIndex()
	for _, data := range extra {
		last++
		e := &raftpb.Entry{
			Index: new(last), Term: new(term), Type: raftpb.EntryNormal.Enum(), Data: data,
		}
		if err := setProto(b, entryKey(l.group, last), e); err != nil {
			return err
		}
	}
	first, _ := l.FirstIndex()
	before, err := l.Term(first - 1)
	if err != nil {
		return err
	}
	// The log keeps its beginning, and the last change of members its index, because the next start
	// applies the entries after these. Only their members are replaced.
	alone := raftpb.EnsureConfState(&raftpb.ConfState{Voters: []uint64{id}})
	base := &raftpb.SnapshotMetadata{
		Index: new(first - 1), Term: new(before), ConfState: alone,
	}
	conf := &raftpb.SnapshotMetadata{
		Index: new(cmp.Or(l.conf.GetIndex(), first-1)), Term: new(uint64), ConfState: alone,
	}
	hard := &raftpb.HardState{Term: new(term), Commit: new(last)}
	return errors.Join(setProto(b, []byte{l.group, kindBase}, base),
		setProto(b, []byte{l.group, kindConf}, conf), setProto(b, []byte{l.group, kindHard}, hard))
}
