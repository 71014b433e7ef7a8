// Package state keeps what operators change at run time, such as bans, flows and accounts. Its user
// has one code path, whether or not the broker is in a cluster.
package state

import (
	"errors"
	"sync"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store"
)

// Local has the text of a Document that no cluster shares.
type Local interface {
	// Load returns nothing if there is no text yet.
	Load() ([]byte, error)
	// Save returns when the text is durable.
	Save(text []byte) error
}

// Document is a text that all nodes of a cluster share, and that a single broker keeps locally.
// Until a cluster has one, the local text counts: the broker may have been alone before.
type Document struct {
	shared files.Shared
	name   func() string
	local  Local
	use    func(text []byte) error

	mu sync.Mutex // held during a local change
}

// New returns a Document. name returns what shared knows it by. use puts a text in force; give the
// cluster the same function, in a documents.Kind. With a nil shared the broker is alone.
func New(shared files.Shared, name func() string, l Local, use func([]byte) error) *Document {
	if shared == nil {
		shared = files.Alone{}
	}
	return &Document{shared: shared, name: name, local: l, use: use}
}

// Named returns the name function for a Document that is in no file.
func Named(name string) func() string { return func() string { return name } }

// Shared reports whether a cluster has the text.
func (d *Document) Shared() bool {
	_, ok := d.shared.Read(d.name())
	return ok
}

// Read returns the present text. The caller must not change it.
func (d *Document) Read() ([]byte, error) {
	if text, ok := d.shared.Read(d.name()); ok {
		return text, nil
	}
	return d.local.Load()
}

// Change replaces the text by what change makes of it, and puts that in force. It calls change once
// more if another node was faster.
func (d *Document) Change(change func(text []byte) ([]byte, error)) error {
	if ok, err := d.ChangeShared(change); ok {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	text, err := d.local.Load()
	if err == nil {
		text, err = change(text)
	}
	if err == nil {
		err = d.local.Save(text)
	}
	if err != nil {
		return err
	}
	return d.use(text)
}

// ChangeShared is Change in a cluster. For a single broker it does nothing, and ok is false. It is
// for a caller that can change its local state without the whole text.
func (d *Document) ChangeShared(change func(text []byte) ([]byte, error)) (ok bool, err error) {
	return d.shared.Change(d.name(), func(text []byte) ([]byte, error) {
		text, err := d.orLocal(text)
		if err != nil {
			return nil, err
		}
		return change(text)
	})
}

// CatchUp returns when this node has all changes that its cluster has made to any document so far.
// A single broker does nothing.
func (d *Document) CatchUp() error {
	errLookedAt := errors.New("the text is only looked at")
	_, err := d.shared.Change(d.name(), func([]byte) ([]byte, error) { return nil, errLookedAt })
	if errors.Is(err, errLookedAt) {
		return nil
	}
	return err
}

// Share gives the local text to a cluster that has none yet. A single broker does nothing.
func (d *Document) Share() error {
	if text, _ := d.shared.Read(d.name()); len(text) > 0 {
		return nil
	}
	_, err := d.shared.Change(d.name(), d.orLocal)
	return err
}

func (d *Document) orLocal(text []byte) ([]byte, error) {
	if len(text) == 0 {
		return d.local.Load()
	}
	return text, nil
}

// Value is a Local in the broker's store.
type Value struct {
	Store      func() store.Store // returns nil before the broker has started
	Table, Key string
}

// ErrNotStarted is the error of a change before the store is open.
var ErrNotStarted = errors.New("the broker has not started")

// Load implements Local.
func (v Value) Load() ([]byte, error) {
	s := v.Store()
	if s == nil {
		return nil, ErrNotStarted
	}
	text, _, err := s.Get(v.Table, v.Key)
	return text, err
}

// Save implements Local.
func (v Value) Save(text []byte) error {
	return Commit(v.Store(), func(tx *store.Tx) error { return tx.Put(v.Table, v.Key, text) })
}

// Commit commits what fill stages, and waits until that is durable.
func Commit(s store.Store, fill func(tx *store.Tx) error) error {
	if s == nil {
		return ErrNotStarted
	}
	done := make(chan error, 1)
	tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
	if err := fill(tx); err != nil {
		return err
	}
	s.Commit(tx)
	return <-done
}
