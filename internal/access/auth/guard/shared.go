package guard

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// sharedName is the name under which the machines of a cluster share their bans.
const sharedName = "bans"

// join makes the bans those of the cluster, and returns false if the broker is alone. The cluster
// takes over those of the store if it has none yet.
func (l *List) join(stored []entry) (bool, error) {
	if l.Shared == nil {
		return false, nil
	}
	if text, ok := l.Shared.Read(sharedName); ok {
		all, err := entriesOf(text)
		if err == nil {
			l.inForce.CompareAndSwap(nil, &all) // Use may have been called already
		}
		return err == nil, err
	}
	if len(stored) == 0 {
		return false, nil
	}
	shared, err := l.share(func(all []entry) ([]entry, error) {
		if len(all) > 0 {
			return all, nil
		}
		return stored, nil
	})
	return shared && err == nil, nil
}

// share changes the bans of all machines. shared is false if the broker is alone.
func (l *List) share(change func([]entry) ([]entry, error)) (shared bool, err error) {
	if l.Shared == nil {
		return false, nil
	}
	return l.Shared.Change(sharedName, func(text []byte) ([]byte, error) {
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

// Use puts the bans of the cluster in force.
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
