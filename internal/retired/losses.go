package retired

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// A Loss says that the messages of a retired mailbox were deleted.
type Loss struct {
	Mailbox
	Cause string    `json:"cause"`
	At    time.Time `json:"at"`
}

const (
	lossesFile    = "retired-losses.json"
	maxLossesFile = 16 << 20
)

// losses has those of the last hour. They are in a file beside the store, because they belong to
// this node, and because the store may be refusing writes when they happen.
type losses struct {
	path      string // It is empty without persistence.
	isUnsaved bool   // Keeper.changing guards it.

	mu  sync.Mutex
	all []Loss
}

// savedLosses is what the file has.
type savedLosses struct {
	Losses []Loss `json:"losses"`
}

// add notes a loss. It replaces that of an earlier attempt to delete the same mailbox.
func (l *losses) add(loss Loss) {
	l.isUnsaved = true
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all,
		func(earlier Loss) bool { return earlier.ID == loss.ID && earlier.Since == loss.Since })
	l.all = append(l.all, loss)
}

func (l *losses) recent() []Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all,
		func(loss Loss) bool { return clock.Now().Sub(loss.At).Abs() > time.Hour })
	return slices.Clone(l.all)
}

// load reads the losses of earlier runs.
func (l *losses) load() error {
	if l.path == "" {
		return nil
	}
	text, err := files.Read(l.path, maxLossesFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var saved savedLosses
	if err := format.RetiredLosses.Unmarshal(text, &saved); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = saved.Losses
	return nil
}

// save writes the file, if that lacks a loss.
func (l *losses) save() error {
	if l.path == "" || !l.isUnsaved {
		return nil
	}
	text, err := format.RetiredLosses.Marshal(savedLosses{l.recent()})
	if err == nil {
		err = files.Replace(l.path, text)
	}
	l.isUnsaved = err != nil
	return err
}
