package guard

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// rows is the state.Local of a List. The store has a value for each ban.
type rows struct {
	list       *List
	datesStale atomic.Bool // the clock was set, and the store has the dates from before

	mu    sync.Mutex // held while the store is written
	store store.Store
}

func (r *rows) open(s store.Store) (all []*entry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var wrong error
	err = s.Scan(store.Range{Table: imposedTable}, func(key string, data []byte) bool {
		e, err := decodeEntry(data)
		if err != nil {
			wrong = fmt.Errorf("ban %s: %w", key, err)
			return false
		}
		all = append(all, e)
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
	var all []*entry
	for _, e := range r.list.current() {
		dated, err := entryOf(e.dated())
		if err != nil {
			return nil, err
		}
		all = append(all, dated)
	}
	return textOf(all), nil
}

// Save implements state.Local.
func (r *rows) Save(text []byte) error {
	return r.change(func([]*entry) ([]*entry, error) { return entriesOf(text, nil) })
}

// change stores what an edit changes, and then puts it in force.
func (r *rows) change(change edit) error {
	defer r.storeDates() // the clock may be set meanwhile
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.list.current()
	next, err := change(append(make([]*entry, 0, len(old)+1), old...))
	if err != nil {
		return err
	}
	err = state.Commit(r.store, func(tx *store.Tx) error { return putChanges(tx, old, next) })
	if err != nil {
		return fmt.Errorf("store the bans: %w", err)
	}
	r.list.inForce.Store(&next)
	return nil
}

// putChanges deletes the old bans with which next does not begin, and puts the rest of next.
func putChanges(tx *store.Tx, old, next []*entry) error {
	for _, e := range old {
		if len(next) > 0 && next[0] == e {
			next = next[1:]
		} else {
			tx.Delete(imposedTable, e.ID)
		}
	}
	for _, e := range next {
		if err := tx.Put(imposedTable, e.ID, e.encoded); err != nil {
			return err
		}
	}
	return nil
}

// redate writes the dates of the present clock. It does not wait.
func (r *rows) redate() {
	r.datesStale.Store(true)
	r.storeDates()
}

// storeDates writes the dates if they are stale. During a change it leaves them to the end of that.
func (r *rows) storeDates() {
	if !r.datesStale.Load() || !r.mu.TryLock() {
		return
	}
	defer r.mu.Unlock()
	r.datesStale.Store(false)
	tx := &store.Tx{Wait: true, Done: func(error) {}} // a store that fails says so itself
	for _, e := range r.list.current() {
		if e.ends.IsZero() {
			continue
		}
		if data, err := banVersion.Marshal(e.dated()); err == nil {
			_ = tx.Put(imposedTable, e.ID, data) // change has put the same key
		}
	}
	if r.store != nil && len(tx.Commands) > 0 {
		r.store.Commit(tx)
	}
}
