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

// Standing is what the logs of a stopped machine have. If most machines of a cluster are lost for
// ever, Recover makes a new one of it.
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

// stopped has the logs of a machine that does not run.
type stopped struct {
	id      uint64
	db      *pebble.DB
	lock    *pebble.Lock
	logs    [Groups + 1]*groupLog
	loading [Groups + 1]bool
	dropped [Groups + 1]bool
	members members
}

func openStopped(dir string, id uint64, readOnly bool) (*stopped, error) {
	lock, err := pebble.LockDirectory(dir, vfs.Default)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: stop it first (%w)", dir, ErrRunning, err)
	}
	if err := Check(dir); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	s := &stopped{id: id, lock: lock, members: make(members)}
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

func (s *stopped) close() error { return errors.Join(s.db.Close(), s.lock.Close()) }

func (s *stopped) read() (err error) {
	for n := range s.logs {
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
	data, closer, err := s.db.Get([]byte{meta, kindMembers})
	if err == nil {
		return errors.Join(s.members.decode(data), closer.Close())
	}
	if errors.Is(err, pebble.ErrNotFound) { // the machine is the only one, or has got nothing yet
		return nil
	}
	return err
}

// has reports whether the machine has a copy of a group, or a part of one.
func (s *stopped) has(group int) bool { return s.logs[group].has(s.id) && !s.dropped[group] }

// Survey returns what the logs of a stopped machine have. It changes nothing.
func Survey(dir string, id uint64) (Standing, error) {
	s, err := openStopped(dir, id, true)
	if err != nil {
		return Standing{}, err
	}
	at := Standing{Members: s.members.list()}
	for n, l := range s.logs {
		if s.has(n) && !s.loading[n] {
			at.Positions[n] = l.position()
		}
	}
	for n, l := range s.logs[:Groups] {
		if !s.has(n) {
			at.Missing = append(at.Missing, Shards(byte(n))...)
			continue
		}
		at.Copies++
		if s.loading[n] {
			at.Old++
			continue
		}
		at.Position += l.hard.GetCommit()
	}
	return at, s.close()
}

// Recover makes a stopped machine the only member of all groups. Everything that its logs have
// counts as committed. taken has the groups that it has from other machines instead, and applied is
// disk.AppliedIn after that. Other groups in Standing.Missing begin without data, so the store must
// have nothing of them.
func Recover(dir string, self Member, taken map[byte]*Tail, applied *[store.Shards]uint64) error {
	s, err := openStopped(dir, self.ID, false)
	if err != nil {
		return err
	}
	if !s.logs[meta].has(self.ID) {
		return errors.Join(errors.New("this node has never received anything from its cluster"),
			s.close())
	}
	term := uint64(0)
	for _, l := range s.logs {
		last, _ := l.LastIndex()
		at, _ := l.Term(last)
		term = max(term, l.hard.GetTerm(), at)
	}
	for _, t := range taken {
		term = max(term, t.Term)
	}
	b := s.db.NewBatch()
	for n, l := range s.logs {
		g := group{number: byte(n)}
		stored := g.stored(func(shard byte) uint64 { return applied[shard] })
		last, _ := l.LastIndex()
		switch t := taken[byte(n)]; {
		case err != nil:
		case t != nil && n == meta:
			err = takeMeta(b, t, term+newEra, self)
		case t != nil, !s.has(n), stored > last, s.loading[n] && stored == 0:
			err = beginAfter(b, byte(n), max(1, stored), term+newEra, s.id)
		default:
			err = s.keepAlone(b, l, byte(n), term+newEra, self)
		}
	}
	if err == nil {
		err = s.db.Apply(b, pebble.Sync)
	}
	return errors.Join(err, s.close())
}

// beginAfter replaces the log of a group by an empty one with one member.
func beginAfter(b *pebble.Batch, n byte, index, term, id uint64) error {
	o := &origin{index: index, term: term, members: []uint64{id}}
	return errors.Join(b.DeleteRange([]byte{n}, []byte{n + 1}, nil), o.write(b, n))
}

// takeMeta begins the group meta anew, with the documents of another machine.
func takeMeta(b *pebble.Batch, t *Tail, term uint64, self Member) error {
	documents, err := t.documents()
	if err != nil {
		return fmt.Errorf("the documents of another node: %w", err)
	}
	alone, err := members{self.ID: self}.encode()
	return errors.Join(err, beginAfter(b, meta, t.last(), term, self.ID),
		b.Set([]byte{meta, kindMembers}, alone, nil),
		b.Set([]byte{meta, kindDocuments}, documents, nil))
}

// keepAlone makes the machine the only member of a group.
func (s *stopped) keepAlone(
	b *pebble.Batch, l *groupLog, n byte, term uint64, self Member,
) error {
	var more [][]byte
	if n == meta {
		var err error
		if more, err = s.leaveMembers(l, self); err != nil {
			return err
		}
		data, err := members{self.ID: self}.encode()
		if err = errors.Join(err, b.Set([]byte{meta, kindMembers}, data, nil)); err != nil {
			return err
		}
	}
	return errors.Join(b.Delete([]byte{n, kindLoad}, nil), l.keepAlone(b, s.id, term, more))
}

// leaveMembers returns the entries that remove all other machines from the cluster.
func (s *stopped) leaveMembers(l *groupLog, self Member) (entries [][]byte, err error) {
	others := maps.Clone(s.members)
	all, err := l.all()
	if err != nil {
		return nil, err
	}
	for _, e := range all {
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

// keepAlone makes a machine the only member of the group, and adds entries to the log.
func (l *groupLog) keepAlone(b *pebble.Batch, id, term uint64, more [][]byte) error {
	all, err := l.all()
	if err != nil {
		return err
	}
	for _, e := range all {
		if e.GetType() == raftpb.EntryNormal {
			continue
		}
		// it would bring other machines back into the group
		none := &raftpb.Entry{
			Index: new(e.GetIndex()), Term: new(e.GetTerm()), Type: raftpb.EntryNormal.Enum(),
		}
		if err := set(b, entryKey(l.group, e.GetIndex()), none); err != nil {
			return err
		}
	}
	last, _ := l.LastIndex()
	for _, data := range more {
		last++
		e := &raftpb.Entry{
			Index: new(last), Term: new(term), Type: raftpb.EntryNormal.Enum(), Data: data,
		}
		if err := set(b, entryKey(l.group, last), e); err != nil {
			return err
		}
	}
	first, _ := l.FirstIndex()
	before, err := l.Term(first - 1)
	if err != nil {
		return err
	}
	alone := raftpb.EnsureConfState(&raftpb.ConfState{Voters: []uint64{id}})
	base := &raftpb.SnapshotMetadata{
		Index: new(first - 1), Term: new(before), ConfState: alone,
	}
	conf := &raftpb.SnapshotMetadata{
		Index: new(cmp.Or(l.conf.GetIndex(), first-1)), Term: new(uint64), ConfState: alone,
	}
	hard := &raftpb.HardState{Term: new(term), Commit: new(last)}
	return errors.Join(set(b, []byte{l.group, kindBase}, base),
		set(b, []byte{l.group, kindConf}, conf), set(b, []byte{l.group, kindHard}, hard))
}
