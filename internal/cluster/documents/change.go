package documents

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/sizes"
)

// Read implements files.Shared.
func (k *Keeper) Read(path string) (text []byte, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e := k.entries[path]; e != nil && e.hasText {
		return e.text, true
	}
	return nil, false
}

// Change implements files.Shared.
func (k *Keeper) Change(
	path string, change func(text []byte) ([]byte, error),
) (ok bool, err error) {
	ctx, cancel := context.WithTimeout(k.stop, changeTimeout)
	defer cancel()
	for retry := false; ; retry = true {
		k.mu.Lock()
		e := k.entries[path]
		if e == nil || k.changes == nil {
			k.mu.Unlock()
			return false, nil
		}
		file, d := e.File, k.documents[e.Name]
		k.mu.Unlock()
		text := d.Data
		if d.Version == 0 {
			text = k.textWithoutDocument(e)
		}
		next, refusal := change(text)
		if refusal == nil && (d.Version == 0 || !bytes.Equal(next, text)) {
			err = k.replaceDocument(ctx, &file, d.Version, next)
		} else if err = k.confirmVersion(ctx, file.Name, d.Version); err == nil {
			return true, refusal
		}
		if retry && errors.Is(err, replica.ErrTooFew) { // a quorum has just accepted another one
			return true, files.ErrBusy
		}
		if err != nil && !errors.Is(err, replica.ErrOutdated) {
			return true, sharedError(err)
		}
		inForce := k.await(ctx, func() bool {
			return k.entries[path] != e || e.version > d.Version
		})
		switch {
		case !inForce:
			return true, files.ErrUncertain
		case err == nil:
			return true, nil
		}
	}
}

// confirmVersion asks the cluster whether a version of a document is the newest one, and otherwise
// returns replica.ErrOutdated. What the copy of a node that lags refuses, or has already, may be a
// valid change.
func (k *Keeper) confirmVersion(ctx context.Context, name string, version uint64) error {
	if err := k.changes.Change(ctx, replica.Change{Kind: replica.Nothing}); err != nil {
		return err
	}
	newest := make(chan uint64, 1)
	k.work.Put(func() { newest <- k.documents[name].Version })
	select {
	case found := <-newest:
		if found != version {
			return replica.ErrOutdated
		}
		return nil
	case <-ctx.Done():
		return replica.ErrUncertain
	}
}

// textWithoutDocument returns what counts while there is no document.
func (k *Keeper) textWithoutDocument(e *entry) []byte {
	k.mu.Lock()
	text, has := e.text, e.hasText
	k.mu.Unlock()
	if !has && e.Path != "" {
		text, _ = files.Read(e.Path, files.MaxUsers) // without a file it is empty
	}
	return text
}

// sharedError says an error of the logs in the words of files.Shared.
func sharedError(err error) error {
	switch {
	case errors.Is(err, replica.ErrTooFew):
		return files.ErrTooFew
	case errors.Is(err, replica.ErrUncertain):
		return files.ErrUncertain
	}
	return err
}

// command is a command of this node that it has not executed yet.
type command struct {
	mine any
	done chan struct{}
}

// idSize is the size of the number before each command, which tells whose it is.
const idSize = 8

// Append implements files.Shared.
func (k *Keeper) Append(path string, data []byte, mine any) (ok bool, err error) {
	id, c := rand.Uint64(), &command{mine, make(chan struct{})}
	k.mu.Lock()
	e := k.entries[path]
	if e == nil || k.changes == nil {
		k.mu.Unlock()
		return false, nil
	}
	k.ownCommands[id] = c
	k.mu.Unlock()
	ctx, cancel := context.WithTimeout(k.stop, changeTimeout)
	defer cancel()
	err = k.changes.Change(ctx, replica.Change{
		Name: e.Name, Kind: replica.Append,
		Data: append(binary.BigEndian.AppendUint64(nil, id), data...),
	})
	if err == nil {
		select {
		case <-c.done:
			return true, nil
		case <-ctx.Done():
			err = replica.ErrUncertain
		}
	}
	if k.takeOwnCommand(id) == nil { // it is being executed
		<-c.done
		return true, nil
	}
	return true, sharedError(err)
}

// takeOwnCommand returns a command of this node, once.
func (k *Keeper) takeOwnCommand(id uint64) *command {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.ownCommands[id]
	delete(k.ownCommands, id)
	return c
}

// applyCommands makes an Executor follow its document.
func (k *Keeper) applyCommands(e *entry, executor Executor, d *document) {
	mine := false
	switch {
	case e.version == 0, e.version < d.Start:
		commands := make([][]byte, len(d.Commands))
		for i, c := range d.Commands {
			commands[i] = c[min(len(c), idSize):]
		}
		if err := executor.Load(d.Data, commands); err != nil {
			k.markUnusable(e, d, err)
			return
		}
	case e.version < d.Version:
		for _, c := range d.Commands[e.version-d.Start:] {
			mine = k.executeOne(executor, c) || mine
		}
	case e.start == d.Start:
		return
	case d.Start == d.Version && !bytes.Equal(executor.Text(), d.Data):
		// another version of Unio, perhaps, which understands a command in another way
		k.log.Warn(fmt.Sprintf("cluster: %s has diverged from the version on %s, and is copied "+
			"from there", e.Path, k.NameOf(d.by)))
		if err := executor.Load(d.Data, nil); err != nil {
			k.markUnusable(e, d, err)
			return
		}
	}
	first := !e.hasText || e.version == 0
	k.mutate(func() { e.version, e.start, e.refusal = d.Version, d.Start, nil })
	if first {
		k.saveResult(e)
	} else if !e.saveDue {
		k.mutate(func() { e.saveDue = true })
		time.AfterFunc(saveAfter, func() { k.work.Put(func() { k.saveResult(e) }) })
	}
	if mine {
		k.condense(e, executor, d)
	}
}

// executeOne executes a command, and reports whether this node has asked for it.
func (k *Keeper) executeOne(executor Executor, c []byte) (mine bool) {
	if len(c) < idSize {
		return false
	}
	own := k.takeOwnCommand(binary.BigEndian.Uint64(c))
	if own == nil {
		executor.Execute(c[idSize:], nil)
		return false
	}
	executor.Execute(c[idSize:], own.mine)
	close(own.done)
	return true
}

// saveResult writes what commands have made of a file. This takes longer than a command, so it is
// done after some time for many of them.
func (k *Keeper) saveResult(e *entry) {
	k.mutate(func() { e.saveDue = false })
	executor := k.kinds.executor(&e.File)
	if executor == nil || e.refusal != nil {
		return
	}
	text := k.documents[e.Name].Data
	if len(k.documents[e.Name].Commands) > 0 {
		text = executor.Text()
	}
	k.mutate(func() { e.text, e.hasText = text, true })
	k.saveCopy(e)
	k.reconcile(e, false)
}

// minCondenseSize is how many bytes of commands a document has at least before they are condensed.
func minCondenseSize() int { return sizes.Choose("commands of a document", 64<<10, 64) }

// condense replaces the commands of a document by their result, if they are much of it. The node
// that has asked for the last one does so.
func (k *Keeper) condense(e *entry, executor Executor, d *document) {
	size := 0
	for _, c := range d.Commands {
		size += len(c)
	}
	if e.isCondensing || size < max(minCondenseSize(), len(d.Data)/2) {
		return
	}
	k.mutate(func() { e.isCondensing = true })
	text := executor.Text()
	k.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(k.stop, changeTimeout)
		defer cancel()
		// if it fails, one of the next commands leads here again
		_ = k.changes.Change(ctx, replica.Change{
			Name: e.Name, Kind: replica.Condense, Version: d.Version, Data: text,
		})
		k.work.Put(func() { k.mutate(func() { e.isCondensing = false }) })
	})
}
