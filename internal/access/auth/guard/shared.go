package guard

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Document is the name under which the nodes of a cluster share their bans.
const Document = "bans"

// change changes the bans, and removes those that have ended.
func (l *List) change(change func([]entry) ([]entry, error)) error {
	return l.document.Change(func(text []byte) ([]byte, error) {
		all, err := entriesOf(text)
		if err != nil {
			return nil, err
		}
		now := time.Now()
		all = slices.DeleteFunc(all, func(e entry) bool { return e.over(now) })
		if all, err = change(all); err != nil {
			return nil, err
		}
		return textOf(all)
	})
}

// textOf returns the list that a cluster shares. It is an array, so each ban has the version.
func textOf(all []entry) (_ []byte, err error) {
	bans := make([]json.RawMessage, len(all))
	for i := range all {
		if bans[i], err = banVersion.Marshal(all[i].Imposed); err != nil {
			return nil, err
		}
	}
	return json.Marshal(bans)
}

// Use puts a text of the Document in force.
func (l *List) Use(text []byte) error {
	all, err := entriesOf(text)
	if err == nil {
		l.inForce.Store(&all)
	}
	return err
}

func entriesOf(text []byte) (all []entry, err error) {
	if len(text) == 0 {
		return nil, nil
	}
	var bans []json.RawMessage
	err = banVersion.Unmarshal(text, &bans)
	for i := 0; err == nil && i < len(bans); i++ {
		var b Imposed
		err = banVersion.Unmarshal(bans[i], &b)
		all = append(all, entryOf(b))
	}
	if err != nil {
		return nil, fmt.Errorf("the bans of the cluster: %w", err)
	}
	return all, nil
}
