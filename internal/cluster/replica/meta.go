package replica

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/store/wire"
)

// metaState is what the entries of the meta group change: the members of the cluster, and the
// documents, which are texts that all nodes share. Only the Raft loop uses it.
type metaState struct {
	self       uint64
	db         *pebble.DB
	onDocument func(name string, d Document, by uint64)
	onOutcome  func(outcome) // It gets the result of this node's last change of documents.

	members   *membership
	documents *documents
}

// openDocuments reads the documents as of the entry g.applied, after which Raft continues, and
// announces all of them.
func (s *metaState) openDocuments(g *group) error {
	ds, err := readDocuments(s.db, g.log, g.applied)
	if err != nil {
		return err
	}
	s.documents = ds
	s.announceDocuments(nil)
	return nil
}

// apply applies a committed entry of the meta group. It either changes documents, or is a
// memberChange in JSON. The members are saved at once. The documents may be large, and are saved
// only when the log is trimmed, because a start applies the remaining entries to them again.
func (s *metaState) apply(log *groupLog, e *raftpb.Entry) error {
	switch {
	case len(e.GetData()) == 0: // Raft adds an empty entry for each new leader.
		return nil
	case aboutDocuments(e.GetData()):
		defer s.reportOutcome() // This wakes the proposer, if the entry is this node's own.
		if err := s.documents.apply(e.GetData(), s.onDocument); err != nil {
			return fmt.Errorf("entry %d of the cluster's documents: %w", e.GetIndex(), err)
		}
		return nil
	}
	var c memberChange
	if err := json.Unmarshal(e.GetData(), &c); err != nil {
		return fmt.Errorf("entry %d of the cluster's members: %w", e.GetIndex(), err)
	}
	changesLevel := s.members.changesLevel(c)
	s.members.apply(c)
	data, err := s.members.byID.encode()
	if err != nil {
		return err
	}
	b := s.db.NewBatch()
	defer func() { _ = b.Close() }() // It only frees memory.
	err = b.Set([]byte{metaGroup, kindMembers}, data, nil)
	// A start of any release applies the entries of the log again, to the members that were saved
	// last. An upgrade that was taken back would then count again, and could raise the cluster
	// level beside an old node. So such an entry leaves the log in the write that saves it.
	if changesLevel {
		err = errors.Join(err, s.saveDocuments(), log.trim(b, e.GetIndex()))
	}
	if err != nil {
		return err
	}
	// update places the groups anew, and publishes the members.
	return errors.Join(b.Commit(pebble.Sync), s.members.update())
}

// announceDocuments calls onDocument for each document that differs from its version in before.
func (s *metaState) announceDocuments(before map[string]Document) {
	for name, d := range s.documents.all {
		if old := before[name]; old.Version != d.Version || old.Start != d.Start {
			s.onDocument(name, d, 0)
		}
	}
	s.reportOutcome()
}

// load replaces the members and the documents by a snapshot that another node has made with encode,
// and announces what has changed. The Raft loop has saved the snapshot already.
func (s *metaState) load(data []byte) error {
	members, rest, err := splitMeta(data)
	if err == nil {
		err = s.members.byID.decode(members)
	}
	if err != nil {
		return fmt.Errorf("the members of the cluster: %w", err)
	}
	before := s.documents.all
	if err := s.documents.decode(rest); err != nil {
		return fmt.Errorf("the documents of the cluster: %w", err)
	}
	s.announceDocuments(before)
	return s.members.update() // This places the groups anew, and publishes the members.
}

// encode returns a snapshot: the length of the members, the members, and the documents.
func (s *metaState) encode() ([]byte, error) {
	members, err := s.members.byID.encode()
	return append(wire.AppendText(nil, members), s.documents.encode()...), err
}

func splitMeta(data []byte) (members, documents []byte, err error) {
	d := wire.Decoder{P: data}
	members = d.Bytes(d.Uint())
	return members, d.P, d.Err()
}

// reportOutcome passes on the result of this node's last applied entry.
func (s *metaState) reportOutcome() {
	last := s.documents.last[s.self]
	s.onOutcome(outcome{last.number, last.refused})
}

// saveDocuments writes the documents to the database, so that the log can be trimmed.
func (s *metaState) saveDocuments() error {
	return s.db.Set([]byte{metaGroup, kindDocuments}, s.documents.encode(), pebble.NoSync)
}
