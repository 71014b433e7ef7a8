package replica

import (
	"encoding/json"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store/wire"
)

// openDocuments reads the documents, and applies what the log has after them. Raft gives us only
// the entries after g.applied.
func (r *Replica) openDocuments(g *group) error {
	ds, err := readDocuments(r.logs.db, g.log, g.applied)
	if err != nil {
		return err
	}
	r.documents = ds
	r.showDocuments(nil)
	return nil
}

// applyMeta applies an entry of the meta group.
func (r *Replica) applyMeta(e *raftpb.Entry) error {
	switch {
	case len(e.GetData()) == 0:
		return nil
	case aboutDocuments(e.GetData()):
		defer r.reportOutcome()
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
	return errors.Join(r.logs.db.Set([]byte{metaGroup, kindMembers}, data, nil), r.replaceMembers())
}

// showDocuments reports all documents that differ from those before.
func (r *Replica) showDocuments(before map[string]Document) {
	for name, d := range r.documents.all {
		if old := before[name]; old.Version != d.Version || old.Start != d.Start {
			r.o.Document(name, d, 0)
		}
	}
	r.reportOutcome()
}

// loadMeta takes what another node knows of the cluster.
func (r *Replica) loadMeta(data []byte) error {
	members, rest, err := splitMeta(data)
	if err == nil {
		err = r.members.decode(members)
	}
	if err != nil {
		return fmt.Errorf("the members of the cluster: %w", err)
	}
	before := r.documents.all
	if err := r.documents.decode(rest); err != nil {
		return fmt.Errorf("the documents of the cluster: %w", err)
	}
	r.showDocuments(before)
	return r.replaceMembers()
}

// encodeMeta returns all that the meta group has, for loadMeta of another node.
func (r *Replica) encodeMeta() ([]byte, error) {
	members, err := r.members.encode()
	return append(wire.AppendText(nil, members), r.documents.encode()...), err
}

func splitMeta(data []byte) (members, documents []byte, err error) {
	d := wire.Decoder{P: data}
	members = d.Bytes(d.Uint())
	return members, d.P, d.Err()
}

// reportOutcome passes on the result of this node's last applied entry.
func (r *Replica) reportOutcome() {
	last := r.documents.last[r.o.ID]
	r.proposer.noteOutcome(outcome{last.number, last.refused})
}
