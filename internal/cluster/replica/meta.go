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
// documents. Only the Raft loop uses it.
type metaState struct {
	self       uint64
	db         *pebble.DB
	onDocument func(name string, d Document, by uint64)
	onOutcome  func(outcome) // It gets the result of this node's last change of documents.

	members   *membership
	documents *documents
}

// openDocuments reads the documents, and applies what the log has after them. Raft gives us only
// the entries after g.applied.
func (s *metaState) openDocuments(g *group) error {
	ds, err := readDocuments(s.db, g.log, g.applied)
	if err != nil {
		return err
	}
	s.documents = ds
	s.announceDocuments(nil)
	return nil
}

// apply applies an entry of the meta group.
func (s *metaState) apply(e *raftpb.Entry) error {
	switch {
	case len(e.GetData()) == 0:
		return nil
	case aboutDocuments(e.GetData()):
		defer s.reportOutcome()
		if err := s.documents.apply(e.GetData(), s.onDocument); err != nil {
			return fmt.Errorf("entry %d of the cluster's documents: %w", e.GetIndex(), err)
		}
		return nil
	}
	var c memberChange
	if err := json.Unmarshal(e.GetData(), &c); err != nil {
		return fmt.Errorf("entry %d of the cluster's members: %w", e.GetIndex(), err)
	}
	s.members.apply(c)
	data, err := s.members.byID.encode()
	if err != nil {
		return err
	}
	return errors.Join(s.db.Set([]byte{metaGroup, kindMembers}, data, nil), s.members.update())
}

// announceDocuments reports all documents that differ from those before.
func (s *metaState) announceDocuments(before map[string]Document) {
	for name, d := range s.documents.all {
		if old := before[name]; old.Version != d.Version || old.Start != d.Start {
			s.onDocument(name, d, 0)
		}
	}
	s.reportOutcome()
}

// load takes what another node knows of the cluster.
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
	return s.members.update()
}

// encode returns all that the meta group has, for loadMeta of another node.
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
