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

// MaxDocument is the size of the largest document, in bytes.
const MaxDocument = 32 << 20

// A Document is a text that all machines of the cluster have, such as a file of users. The text is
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
	Version uint64 // see Kind
	Data    []byte
}

// Kind says what a Change does.
type Kind byte

const (
	// Nothing changes nothing. When it is done, this machine has all that was done before it.
	Nothing Kind = iota
	// Replace makes Data the text. The document must still have the Version.
	Replace
	// Append adds Data to the commands. There must be a document.
	Append
	// Condense says that Data is the text in a Version, so the commands up to that are not needed
	// any more. The document does not change by this.
	Condense
)

// documents are what the group meta has besides the members. Only the loop uses them.
type documents struct {
	all  map[string]Document
	last map[uint64]proposed // by machine
}

// proposed is what a machine has proposed last.
type proposed struct {
	number  uint64 // higher than all before it, so that copies of an entry can be ignored
	refused uint64 // a bit for each Change that had no effect
	begun   []byte // the first parts of a long Data
}

// part is a Change, or a part of one with a long Data.
type part struct {
	Change
	after uint64 // how many bytes have come in earlier parts
	more  bool   // others follow
}

// An entry of the group meta begins with its level (see wire.Newest), or it is JSON and about a
// member.
const documentsLevel = 1

// moreFlag is set in the kind of a part that others follow.
const moreFlag = 0x80

// entryOf returns an entry with changes of a machine.
func entryOf(machine, number uint64, parts []part) []byte {
	b := binary.AppendUvarint([]byte{documentsLevel}, machine)
	b = binary.AppendUvarint(b, number)
	for i := range parts {
		p := &parts[i]
		kind := byte(p.Kind)
		if p.more {
			kind |= moreFlag
		}
		b = wire.AppendText(append(b, kind), p.Name)
		b = binary.AppendUvarint(binary.AppendUvarint(b, p.Version), p.after)
		b = wire.AppendText(b, p.Data)
	}
	return b
}

// apply applies an entry. It calls changed for each document that has changed.
func (ds *documents) apply(
	entry []byte, changed func(name string, d Document, by uint64),
) error {
	d := wire.Decoder{P: entry}
	if err := wire.CheckLevel(int(d.Byte())); err != nil {
		return err
	}
	machine := d.Uint()
	last := proposed{number: d.Uint(), begun: ds.last[machine].begun}
	if d.Bad || last.number <= ds.last[machine].number {
		return d.Err()
	}
	for i := 0; len(d.P) > 0; i++ {
		kind := d.Byte()
		p := part{more: kind&moreFlag != 0}
		p.Kind, p.Name, p.Version, p.after = Kind(kind&^moreFlag), d.Text(), d.Uint(), d.Uint()
		p.Data = d.Bytes(d.Uint())
		if p.Kind > Condense {
			return &wire.UnknownError{Op: kind, Version: documentsLevel}
		}
		if d.Bad {
			return d.Err()
		}
		if !ds.take(&last, &p) {
			last.refused |= 1 << i
		} else if !p.more && p.Kind != Nothing {
			changed(p.Name, ds.all[p.Name], machine)
		}
	}
	ds.last[machine] = last
	return nil
}

// take takes one part, and returns false if it has no effect. The last part brings the Change.
func (ds *documents) take(last *proposed, p *part) bool {
	if p.after == 0 {
		last.begun = nil
	}
	if uint64(len(last.begun)) != p.after {
		return false
	}
	last.begun = append(last.begun, p.Data...)
	if p.more {
		return true
	}
	p.Data, last.begun = last.begun, nil
	return ds.change(&p.Change)
}

func (ds *documents) change(c *Change) bool {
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
		if d.Version == 0 || len(d.Data) > MaxDocument || d.size() > 2*MaxDocument {
			return false
		}
		d.Version++
		d.Commands = append(d.Commands, c.Data)
	case Condense:
		if c.Version <= d.Start || c.Version > d.Version {
			return false
		}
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

func (ds *documents) encode() []byte {
	b := binary.AppendUvarint(make([]byte, 0, ds.size()+1024), uint64(len(ds.all)))
	for name, d := range ds.all {
		b = wire.AppendText(b, name)
		b = binary.AppendUvarint(binary.AppendUvarint(b, d.Version), d.Start)
		b = wire.AppendText(b, d.Data)
		for _, c := range d.Commands {
			b = wire.AppendText(b, c)
		}
	}
	for machine, p := range ds.last {
		b = binary.AppendUvarint(binary.AppendUvarint(b, machine), p.number)
		b = wire.AppendText(binary.AppendUvarint(b, p.refused), p.begun)
	}
	return b
}

func (ds *documents) decode(data []byte) error {
	d := wire.Decoder{P: slices.Clone(data)}
	ds.all, ds.last = make(map[string]Document), make(map[uint64]proposed)
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		name := d.Text()
		doc := Document{Version: d.Uint(), Start: d.Uint(), Data: slices.Clip(d.Bytes(d.Uint()))}
		for v := doc.Start; v < doc.Version && !d.Bad; v++ {
			doc.Commands = append(doc.Commands, d.Bytes(d.Uint()))
		}
		ds.all[name] = doc
	}
	for len(d.P) > 0 {
		machine := d.Uint()
		// a copy, because more is appended to it
		p := proposed{number: d.Uint(), refused: d.Uint(), begun: []byte(d.Text())}
		ds.last[machine] = p
	}
	return d.Err()
}

// readDocuments sets r.documents to what they are after an entry of the log of the group meta.
func (r *Replica) readDocuments(log *groupLog, upTo uint64) error {
	r.documents = &documents{all: make(map[string]Document), last: make(map[uint64]proposed)}
	data, closer, err := r.db.Get([]byte{meta, kindDocuments})
	if err == nil {
		err = errors.Join(r.documents.decode(data), closer.Close())
	}
	if err != nil && !errors.Is(err, pebble.ErrNotFound) {
		return fmt.Errorf("the documents of the cluster: %w", err)
	}
	if first, _ := log.FirstIndex(); first <= upTo {
		all, err := log.Entries(first, upTo+1, 1<<62)
		if err != nil {
			return err
		}
		for _, e := range all {
			if e.GetType() != raftpb.EntryNormal || !aboutDocuments(e.GetData()) {
				continue
			}
			err := r.documents.apply(e.GetData(), func(string, Document, uint64) {})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func aboutDocuments(entry []byte) bool { return len(entry) > 0 && entry[0] != '{' }
