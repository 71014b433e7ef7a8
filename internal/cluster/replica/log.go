package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// The meta group has the members of the cluster and the documents instead of shards. Any other
// group is loading while the store lacks its shards, which are then fetched from the leader.

// A key in the database of the logs begins with the group, and then its kind.
const (
	kindBase    = 'B' // the entry before the first one that is kept, as raftpb.SnapshotMetadata
	kindEntry   = 'E' // index: a raftpb.Entry
	kindHard    = 'H' // raftpb.HardState
	kindConf    = 'C' // the members of the group, as of an index: raftpb.SnapshotMetadata
	kindMembers = 'M' // of the cluster, in the meta group
	// the documents of the cluster, in the meta group, as of the beginning of the log or later
	kindDocuments = 'D'
	kindLoad      = 'L' // the shards of the group come from another node, and are not complete
)

func entryKey(group byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{group, kindEntry}, index)
}

// groupLog is the log of a group, in memory and on the disk. In memory it is Raft's own storage.
type groupLog struct {
	*raft.MemoryStorage
	group byte
	conf  *raftpb.SnapshotMetadata // the members, and the index of the last change
	hard  *raftpb.HardState
	bytes int // This is the sum of entryCost over the entries.
	// currentSnapshot makes the snapshot for a follower that needs trimmed entries.
	currentSnapshot func() (*raftpb.Snapshot, error)
}

// entryOverhead is how many bytes of the heap an entry needs beside its data: the message, its
// three numbers, and its place in the log's slice.
const entryOverhead = 160

// entryCost returns how many bytes of the heap an entry occupies while the log has it.
func entryCost(e *raftpb.Entry) int { return entryOverhead + cap(e.GetData()) }

// InitialState implements raft.Storage.
func (l *groupLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return l.hard, raftpb.EnsureConfState(l.conf.GetConfState()), nil
}

// Snapshot implements raft.Storage. The snapshot of a group with shards only has an index: the
// other node fetches the shards themselves.
func (l *groupLog) Snapshot() (*raftpb.Snapshot, error) { return l.currentSnapshot() }

// origin is the first entry of a log, with the members of the group. All founders of a cluster
// begin with the same one. So a node that joins later gets the members together with the data.
type origin struct {
	index, term uint64
	members     []uint64 // none: the log comes from other nodes
}

// write adds the beginning of a log to a batch.
func (o *origin) write(b *pebble.Batch, group byte) error {
	base := &raftpb.SnapshotMetadata{
		Index: new(o.index), Term: new(o.term),
		ConfState: raftpb.EnsureConfState(&raftpb.ConfState{Voters: o.members}),
	}
	hard := &raftpb.HardState{Term: new(o.term), Commit: new(o.index)}
	return errors.Join(setProto(b, []byte{group, kindBase}, base),
		setProto(b, []byte{group, kindConf}, base), setProto(b, []byte{group, kindHard}, hard))
}

// openLog reads the log of a group into memory: where it begins, its members, its entries and its
// vote. If there is none, it creates one that begins at o, unless o has no members.
func openLog(db *pebble.DB, group byte, o *origin) (*groupLog, error) {
	l := &groupLog{MemoryStorage: raft.NewMemoryStorage(), group: group}
	var base raftpb.SnapshotMetadata
	found, err := readProto(db, []byte{group, kindBase}, &base)
	if err == nil && !found && len(o.members) > 0 {
		b := db.NewBatch()
		if err = errors.Join(o.write(b, group), db.Apply(b, pebble.Sync)); err == nil {
			_, err = readProto(db, []byte{group, kindBase}, &base)
		}
	}
	if err != nil {
		return nil, err
	}
	// The members are those at the beginning of the log, unless a later change is saved.
	l.conf = raftpb.EnsureSnapshotMetadata(proto.Clone(&base).(*raftpb.SnapshotMetadata))
	if base.GetIndex() > 0 { // The snapshot only tells the log in memory where it begins.
		if err := l.ApplySnapshot(&raftpb.Snapshot{Metadata: &base}); err != nil {
			return nil, err
		}
	}
	var conf raftpb.SnapshotMetadata
	if found, err = readProto(db, []byte{group, kindConf}, &conf); err != nil {
		return nil, err
	} else if found {
		l.conf = &conf
	}
	if err := l.readEntries(db); err != nil {
		return nil, err
	}
	hard := new(raftpb.HardState)
	if found, err = readProto(db, []byte{group, kindHard}, hard); err != nil {
		return nil, err
	} else if found {
		l.hard = hard
	}
	return l, nil
}

// readEntries reads all saved entries of the group into memory, and counts their size.
func (l *groupLog) readEntries(db *pebble.DB) error {
	it, err := db.NewIter(&pebble.IterOptions{
		LowerBound: []byte{l.group, kindEntry}, UpperBound: []byte{l.group, kindEntry + 1},
	})
	if err != nil {
		return err
	}
	var all []*raftpb.Entry
	for ok := it.First(); ok; ok = it.Next() {
		e := new(raftpb.Entry)
		if err := proto.Unmarshal(it.Value(), e); err != nil {
			return errors.Join(fmt.Errorf("entry %x: %w", it.Key(), err), it.Close())
		}
		all = append(all, e)
		l.bytes += entryCost(e)
	}
	if err := it.Close(); err != nil {
		return err
	}
	return l.Append(all)
}

// readProto decodes the value of a key, if there is one.
func readProto(db *pebble.DB, key []byte, to proto.Message) (found bool, err error) {
	v, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if err := proto.Unmarshal(v, to); err != nil {
		return false, errors.Join(fmt.Errorf("key %x: %w", key, err), closer.Close())
	}
	return true, closer.Close()
}

// setProto encodes a value in the memory of the batch.
func setProto(b *pebble.Batch, key []byte, value proto.Message) error {
	op := b.SetDeferred(len(key), proto.Size(value))
	copy(op.Key, key)
	_, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(op.Value[:0], value)
	return errors.Join(err, op.Finish())
}

// write adds to a batch what Raft wants saved: a snapshot, new entries, and the term and vote. A
// snapshot replaces the whole log. That of the meta group brings its data, and any other marks the
// group as loading, so that a restart fetches the shards.
func (l *groupLog) write(b *pebble.Batch, rd *raft.Ready) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		to := rd.Snapshot.GetMetadata()
		err := errors.Join(
			b.DeleteRange([]byte{l.group, kindEntry}, []byte{l.group, kindEntry + 1}, nil),
			setProto(b, []byte{l.group, kindBase}, to), setProto(b, []byte{l.group, kindConf}, to))
		if l.group == metaGroup {
			members, documents, splitErr := splitMeta(rd.Snapshot.GetData())
			err = errors.Join(err, splitErr, b.Set([]byte{metaGroup, kindMembers}, members, nil),
				b.Set([]byte{metaGroup, kindDocuments}, documents, nil))
		} else {
			err = errors.Join(err, b.Set([]byte{l.group, kindLoad}, nil, nil))
		}
		if err != nil {
			return err
		}
		last = 0 // No old entry is left.
	}
	if n := len(rd.Entries); n > 0 {
		if after := rd.Entries[n-1].GetIndex() + 1; after <= last {
			// A new leader replaces the end of the log. The new entries overwrite those with their
			// indexes, so only the old ones after them need to be deleted.
			if err := b.DeleteRange(
				entryKey(l.group, after),
				entryKey(l.group, last+1),
				nil,
			); err != nil {
				return err
			}
		}
	}
	for _, e := range rd.Entries {
		if err := setProto(b, entryKey(l.group, e.GetIndex()), e); err != nil {
			return err
		}
	}
	if raft.IsEmptyHardState(rd.HardState) {
		return nil
	}
	return setProto(b, []byte{l.group, kindHard}, rd.HardState)
}

// appendInMemory makes the snapshot, the entries and the vote that were just written visible to
// Raft.
func (l *groupLog) appendInMemory(rd *raft.Ready) error {
	if !raft.IsEmptySnap(rd.Snapshot) {
		if err := l.ApplySnapshot(rd.Snapshot); err != nil {
			return err
		}
		l.conf, l.bytes = rd.Snapshot.GetMetadata(), 0
	}
	for _, e := range rd.Entries {
		l.bytes += entryCost(e) // The loop trims the log when this sum is large.
	}
	if !raft.IsEmptyHardState(rd.HardState) {
		l.hard = rd.HardState
	}
	return l.Append(rd.Entries)
}

// saveConf records the members of the group after a change. The disk must know that the change is
// committed. So if this record is lost, Raft applies the change again before it asks for votes.
func (l *groupLog) saveConf(db *pebble.DB, index uint64, conf *raftpb.ConfState) error {
	l.conf = &raftpb.SnapshotMetadata{Index: new(index), Term: new(uint64), ConfState: conf}
	b := db.NewBatch()
	return errors.Join(setProto(b, []byte{l.group, kindConf}, l.conf), db.Apply(b, pebble.NoSync))
}

// trim removes the entries up to an index from memory, and adds their removal from the disk to a
// batch, with where the log now begins. The store must have their effects on the disk.
func (l *groupLog) trim(b *pebble.Batch, to uint64) error {
	term, err := l.Term(to)
	if err != nil {
		return err
	}
	base := &raftpb.SnapshotMetadata{
		Index:     new(to),
		Term:      new(term),
		ConfState: l.conf.GetConfState(),
	}
	err = errors.Join(setProto(b, []byte{l.group, kindBase}, base),
		b.DeleteRange([]byte{l.group, kindEntry}, entryKey(l.group, to+1), nil), l.Compact(to))
	if err != nil {
		return err
	}
	l.bytes = 0 // The size is counted anew from the entries that are left.
	left, err := l.allEntries()
	for _, e := range left {
		l.bytes += entryCost(e)
	}
	return err
}

// allEntries returns the entries that the log still has.
func (l *groupLog) allEntries() ([]*raftpb.Entry, error) {
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	if first > last {
		return nil, nil
	}
	return l.Entries(first, last+1, 1<<62)
}

// hasMember reports whether a node is a member of the group, as far as the log knows.
func (l *groupLog) hasMember(id uint64) bool {
	conf := l.conf.GetConfState()
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetLearners(), id)
}
