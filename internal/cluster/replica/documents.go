package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/store/wire"
)

// The meta group is the Raft group that has no shards, and that all nodes follow. Its entries
// change the members of the cluster, or the documents.
//
// In the encodings here, wire.AppendText writes a length and then the bytes. A wire.Decoder has its
// remaining input in P, and sets Bad when that is too short or malformed.

// MaxDocument is the size of the largest document, in bytes.
const MaxDocument = 32 << 20

// A Document is a text that all nodes of the cluster have, such as a file of users. The text is
// Data, changed by Commands, one after the other. Only who uses the document knows what a command
// does. Nobody changes the slices any more.
type Document struct {
	Version  uint64   // counts the changes; 0: there is no document
	Data     []byte   // the text in the version Start
	Start    uint64   // at most Version
	Commands [][]byte // each leads to the next version
}

// size returns how many bytes a document needs.
func (d *Document) size() (n int) {
	for _, c := range d.Commands {
		n += len(c)
	}
	return n + len(d.Data)
}

// A Change changes a document.
type Change struct {
	Name    string
	Kind    Kind
	Version uint64 // Each Kind says what it means.
	Data    []byte
}

// Kind says what a Change does.
type Kind byte

const (
	// Nothing changes nothing. When it is done, this node has all that was done before it.
	Nothing Kind = iota
	// Replace makes Data the text. The document must still have the Version.
	Replace
	// Append adds Data to the commands. There must be a document.
	Append
	// Condense says that Data is the text in a Version, so the commands up to that are not needed
	// any more. The document does not change by this.
	Condense
)

// documents are what the meta group has besides the members. Only the loop uses them.
type documents struct {
	all  map[string]Document
	last map[uint64]lastProposal // by node
}

// lastProposal is what a node has proposed last.
type lastProposal struct {
	number  uint64 // higher than all before it, so that copies of an entry can be ignored
	refused uint64 // a bit for each Change that had no effect
	partial []byte // the first parts of a long Data
}

// changePart is a Change, or a part of one with a long Data.
type changePart struct {
	Change
	offset uint64 // how many bytes have come in earlier parts
	more   bool   // others follow
}

// An entry of the meta group begins with its cluster level, or it is JSON and about a
// member.
const documentsLevel = 1

// moreFlag is set in the kind of a part that others follow.
const moreFlag = 0x80

// entryOf encodes an entry of the meta group with changes of documents. It has the level, the
// proposing node and that node's number for the entry. Then come the kind, name, version, offset
// and data of each part.
func entryOf(node, number uint64, parts []changePart) []byte {
	b := binary.AppendUvarint([]byte{documentsLevel}, node)
	b = binary.AppendUvarint(b, number)
	for i := range parts {
		p := &parts[i]
		kind := byte(p.Kind)
		if p.more {
			kind |= moreFlag
		}
		b = wire.AppendText(append(b, kind), p.Name)
		b = binary.AppendUvarint(binary.AppendUvarint(b, p.Version), p.offset)
		b = wire.AppendText(b, p.Data)
	}
	return b
}

// apply applies an entry that entryOf has encoded, and calls changed for each document that it
// changes. It ignores a repetition, whose number is not above the last one of its node. It records
// which parts had no effect, for the proposer. An entry has at most 64 parts, so each has a bit.
func (ds *documents) apply(
	entry []byte, changed func(name string, d Document, by uint64),
) error {
	d := wire.Decoder{P: entry}
	if err := wire.CheckLevel(int(d.Byte())); err != nil { // It fails for a newer format.
		return err
	}
	node := d.Uint()
	last := lastProposal{number: d.Uint(), partial: ds.last[node].partial}
	if d.Bad || last.number <= ds.last[node].number {
		return d.Err()
	}
	for i := 0; len(d.P) > 0; i++ {
		kind := d.Byte()
		p := changePart{more: kind&moreFlag != 0}
		p.Kind, p.Name, p.Version, p.offset = Kind(kind&^moreFlag), d.Text(), d.Uint(), d.Uint()
		p.Data = d.Bytes(d.Uint())
		if p.Kind > Condense { // A later release has written this kind.
			return &wire.UnknownError{Op: kind, Version: documentsLevel}
		}
		if d.Bad {
			return d.Err()
		}
		if !ds.applyPart(&last, &p) {
			last.refused |= 1 << i
		} else if !p.more && p.Kind != Nothing {
			changed(p.Name, ds.all[p.Name], node)
		}
	}
	ds.last[node] = last
	return nil
}

// applyPart adds the data of a part to what its node has sent before, and applies the Change when
// it is complete. It returns false if an earlier part is missing, or the Change is refused.
func (ds *documents) applyPart(last *lastProposal, p *changePart) bool {
	if p.offset == 0 { // A new Change begins, so the parts of an abandoned one are dropped.
		last.partial = nil
	}
	if uint64(len(last.partial)) != p.offset {
		return false
	}
	last.partial = append(last.partial, p.Data...)
	if p.more {
		return true
	}
	p.Data, last.partial = last.partial, nil
	return ds.applyChange(&p.Change)
}

// applyChange applies a complete Change. It returns false if the document has the wrong version for
// a Replace or a Condense, or if it is missing or too large for an Append.
func (ds *documents) applyChange(c *Change) bool {
	d := ds.all[c.Name]
	switch c.Kind {
	case Nothing:
		return true
	case Replace:
		if c.Version != d.Version {
			return false
		}
		d = Document{Version: c.Version + 1, Start: c.Version + 1, Data: c.Data}
	case Append:
		// The text itself exceeds MaxDocument only after a Condense. The second limit bounds the
		// commands that are not condensed yet.
		if d.Version == 0 || len(d.Data) > MaxDocument || d.size() > 2*MaxDocument {
			return false
		}
		d.Version++
		d.Commands = append(d.Commands, c.Data)
	case Condense:
		// The text must be newer than the present one, and of a version that exists.
		if c.Version <= d.Start || c.Version > d.Version {
			return false
		}
		// The copy lets the memory of the condensed commands be freed.
		d.Commands = slices.Clone(d.Commands[c.Version-d.Start:])
		d.Data, d.Start = c.Data, c.Version
	}
	ds.all[c.Name] = d
	return true
}

func (ds *documents) size() (n int) {
	for _, d := range ds.all {
		n += d.size()
	}
	return n
}

// encode returns the number of documents, each document, and then the last proposal of each node.
// The number of commands follows from the versions.
func (ds *documents) encode() []byte {
	// The extra capacity is a guess for the names and numbers.
	b := binary.AppendUvarint(make([]byte, 0, ds.size()+1024), uint64(len(ds.all)))
	for name, d := range ds.all {
		b = wire.AppendText(b, name)
		b = binary.AppendUvarint(binary.AppendUvarint(b, d.Version), d.Start)
		b = wire.AppendText(b, d.Data)
		for _, c := range d.Commands {
			b = wire.AppendText(b, c)
		}
	}
	for node, p := range ds.last {
		b = binary.AppendUvarint(binary.AppendUvarint(b, node), p.number)
		b = wire.AppendText(binary.AppendUvarint(b, p.refused), p.partial)
	}
	return b
}

// decode replaces all documents and proposals by those that encode has written.
func (ds *documents) decode(data []byte) error {
	d := wire.Decoder{P: slices.Clone(data)} // The documents keep slices of this copy.
	ds.all, ds.last = make(map[string]Document), make(map[uint64]lastProposal)
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		name := d.Text()
		// Clip keeps an append to Data from overwriting what follows it in the copy.
		doc := Document{Version: d.Uint(), Start: d.Uint(), Data: slices.Clip(d.Bytes(d.Uint()))}
		for v := doc.Start; v < doc.Version && !d.Bad; v++ {
			doc.Commands = append(doc.Commands, d.Bytes(d.Uint()))
		}
		ds.all[name] = doc
	}
	for len(d.P) > 0 {
		node := d.Uint()
		// partial is a copy, because more is appended to it.
		p := lastProposal{number: d.Uint(), refused: d.Uint(), partial: []byte(d.Text())}
		ds.last[node] = p
	}
	return d.Err()
}

// readDocuments returns the documents as they are after the entry upTo of the meta group's log. It
// starts from the saved documents, and applies the log. Entries that they have already are ignored.
func readDocuments(db *pebble.DB, log *groupLog, upTo uint64) (*documents, error) {
	ds := &documents{all: make(map[string]Document), last: make(map[uint64]lastProposal)}
	// The documents are saved before the log is trimmed, so a young log may have none saved.
	data, closer, err := db.Get([]byte{metaGroup, kindDocuments})
	if err == nil {
		err = errors.Join(ds.decode(data), closer.Close())
	}
	if err != nil && !errors.Is(err, pebble.ErrNotFound) {
		return nil, fmt.Errorf("the documents of the cluster: %w", err)
	}
	first, _ := log.FirstIndex()
	if first > upTo { // The log has no entry to apply.
		return ds, nil
	}
	entries, err := log.Entries(first, upTo+1, 1<<62) // The size is not limited.
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.GetType() != raftpb.EntryNormal || !aboutDocuments(e.GetData()) {
			continue
		}
		if err := ds.apply(e.GetData(), func(string, Document, uint64) {}); err != nil {
			return nil, err
		}
	}
	return ds, nil
}

// aboutDocuments reports whether an entry of the meta group changes documents. The others are JSON,
// and change members.
func aboutDocuments(entry []byte) bool { return len(entry) > 0 && entry[0] != '{' }
