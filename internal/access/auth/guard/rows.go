package guard

import (
	"errors"
	"fmt"
	"sync"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// rows is the state.Local of a List. The store has a value for each ban.
type rows struct {
	list *List

	mu    sync.Mutex // held while the store is written
	store store.Store
}

func (r *rows) open(s store.Store) (all []entry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var wrong error
	err = s.Scan(store.Range{Table: imposedTable}, func(key string, data []byte) bool {
		var b Imposed
		if err := banVersion.Unmarshal(data, &b); err != nil {
			wrong = fmt.Errorf("ban %s: %w", key, err)
			return false
		}
		all = append(all, entryOf(b))
		return true
	})
	if err = errors.Join(err, wrong); err == nil {
		r.store = s
	}
	return all, err
}

// Import replaces the bans in a store by those in a text of the Document.
func Import(s store.Store, text []byte) error {
	l := NewList(nil)
	if err := l.Load(s); err != nil {
		return err
	}
	return l.rows.Save(text)
}

// Load implements state.Local. The bans have the dates of the present clock.
func (r *rows) Load() ([]byte, error) {
	var all []entry
	for _, e := range r.list.current() {
		all = append(all, entry{Imposed: e.dated()})
	}
	return textOf(all)
}

// Save implements state.Local. It writes only what differs from the bans in force.
func (r *rows) Save(text []byte) error {
	next, err := entriesOf(text)
	if err != nil {
		return err
	}
	old := make(map[string]Imposed)
	for _, e := range r.list.current() {
		old[e.ID] = e.Imposed
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	err = state.Commit(r.store, func(tx *store.Tx) error {
		for _, e := range next {
			was := old[e.ID]
			if delete(old, e.ID); was != e.Imposed {
				if err := put(tx, e.Imposed); err != nil {
					return err
				}
			}
		}
		for id := range old {
			tx.Delete(imposedTable, id)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("store the bans: %w", err)
	}
	return nil
}

func put(tx *store.Tx, b Imposed) error {
	data, err := banVersion.Marshal(b)
	if err != nil {
		return err
	}
	return tx.Put(imposedTable, b.ID, data)
}

// redate writes the dates of the present clock. It does not wait.
func (r *rows) redate() {
	if !r.mu.TryLock() {
		return // the store gets the dates at the next change or jump
	}
	defer r.mu.Unlock()
	tx := &store.Tx{Wait: true, Done: func(error) {}} // a store that fails says so itself
	for _, e := range r.list.current() {
		if !e.ends.IsZero() {
			_ = put(tx, e.dated()) // Save has put the same key
		}
	}
	if r.store != nil && len(tx.Commands) > 0 {
		r.store.Commit(tx)
	}
}
