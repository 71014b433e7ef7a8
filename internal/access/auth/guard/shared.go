package guard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Document is the name under which the nodes of a cluster share their bans.
const Document = "bans"

// An edit returns the next bans. It may change the slice that it gets, but not the entries. Only
// the bans that it appends are encoded and stored, if it keeps the order of the others.
type edit func([]*entry) ([]*entry, error)

// change changes the bans, and removes those that have ended.
func (l *List) change(change edit) error {
	ok, err := l.document.ChangeShared(func(text []byte) ([]byte, error) {
		all, err := l.decode(text)
		if err != nil {
			return nil, err
		}
		if all, err = change(withoutEnded(all)); err != nil {
			return nil, err
		}
		return textOf(all), nil
	})
	if ok {
		return err
	}
	return l.rows.change(func(all []*entry) ([]*entry, error) { return change(withoutEnded(all)) })
}

func withoutEnded(all []*entry) []*entry {
	now := time.Now()
	return slices.DeleteFunc(all, func(e *entry) bool { return e.over(now) })
}

// textOf returns the list that a cluster shares. It is an array, so each ban has the version.
func textOf(all []*entry) []byte {
	size := len("[]")
	for _, e := range all {
		size += len(e.encoded) + len(",")
	}
	text := append(make([]byte, 0, size), '[')
	for i, e := range all {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, e.encoded...)
	}
	return append(text, ']')
}

// Use puts a text of the Document in force.
func (l *List) Use(text []byte) error {
	all, err := l.decode(text)
	if err == nil {
		l.inForce.Store(&all)
		l.decoded.Store(&all)
	}
	return err
}

func (l *List) decode(text []byte) ([]*entry, error) {
	if known := l.decoded.Load(); known != nil {
		return entriesOf(text, *known)
	}
	return entriesOf(text, nil)
}

// entriesOf returns the bans in a text of the Document. It does not decode those with which the
// text begins, as far as known has them in the same order.
func entriesOf(text []byte, known []*entry) ([]*entry, error) {
	if len(text) == 0 {
		return nil, nil
	}
	all, rest := cutKnown(text, known)
	var bans []json.RawMessage
	if err := banVersion.Unmarshal(rest, &bans); err != nil {
		return nil, fmt.Errorf("the bans of the cluster: %w", err)
	}
	for _, data := range bans {
		e, err := decodeEntry(data)
		if err != nil {
			return nil, fmt.Errorf("the bans of the cluster: %w", err)
		}
		all = append(all, e)
	}
	return all, nil
}

// cutKnown returns the known bans with which an array begins, and the array without them. The last
// ban always stays in the array, so damage at its end is found when that is decoded.
func cutKnown(array []byte, known []*entry) (found []*entry, rest []byte) {
	elements, ok := bytes.CutPrefix(array, []byte("["))
	if !ok {
		return nil, array
	}
	found = make([]*entry, 0, len(known)+1)
	for _, e := range known {
		after, ok := bytes.CutPrefix(elements, e.encoded)
		if ok && bytes.HasPrefix(after, []byte(",{")) {
			found = append(found, e)
			elements = after[len(","):]
		}
	}
	return found, append([]byte("["), elements...)
}
