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

// A document is the text that the cluster has agreed on for a shared file, and k.changes proposes
// its changes to the Raft logs. k.documents has the latest versions that these have delivered. An
// entry has what is in force of one on this node: e.version, or an older text if e.refusal says why
// that version is unusable. An Executor holds the content of a document that changes by commands.
//
// One goroutine of the Keeper changes entries and documents, and k.work queues functions for it. It
// makes each change in k.mutate, which holds k.mu for other readers, and wakes k.await.

// Read implements files.Shared. It returns the text that is in force for a shared file. ok is false
// if the file itself counts.
func (k *Keeper) Read(path string) (text []byte, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e := k.entries[path]; e != nil && e.hasText {
		return e.text, true
	}
	return nil, false
}

// Change implements files.Shared. It calls change with the current text of a document, proposes the
// result to the cluster, and waits until that is in force here. If another change was faster, it
// begins again with the new text. If change fails or changes nothing, that counts only once the
// cluster has confirmed that the text was current. ok is false if the file is not shared.
func (k *Keeper) Change(
	path string, change func(text []byte) ([]byte, error),
) (ok bool, err error) {
	ctx, cancel := context.WithTimeout(k.stop, changeTimeout)
	defer cancel()
	for retry := false; ; retry = true {
		k.mu.Lock()
		e := k.entries[path]
		// The file is not shared, or the Keeper has not started.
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
		// Version 0 means that the cluster has no document, so even an unchanged text is proposed.
		// The proposal fails with ErrOutdated if the document no longer has d.Version.
		if refusal == nil && (d.Version == 0 || !bytes.Equal(next, text)) {
			err = k.replaceDocument(ctx, &file, d.Version, next)
		} else if err = k.confirmVersion(ctx, file.Name, d.Version); err == nil {
			return true, refusal
		}
		// In a retry, a quorum has just accepted another change, so the cluster is only busy.
		if retry && errors.Is(err, replica.ErrTooFew) {
			return true, files.ErrBusy
		}
		if err != nil && !errors.Is(err, replica.ErrOutdated) {
			return true, sharedError(err)
		}
		// Whether this change has won or another one, wait until the newer version is in force. If
		// a reload has replaced the entry, the old one gets no more versions, so that ends the wait
		// too.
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

// confirmVersion returns replica.ErrOutdated unless a version of a document is the newest one in
// the cluster. It commits an empty change, after which this node has all earlier ones.
func (k *Keeper) confirmVersion(ctx context.Context, name string, version uint64) error {
	if err := k.changes.Change(ctx, replica.Change{Kind: replica.Nothing}); err != nil {
		return err
	}
	newest := make(chan uint64, 1)
	// The goroutine runs this after the versions that Document has queued. After Close, ctx has
	// ended.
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

// textWithoutDocument returns the text of an entry while the cluster has no document for it: the
// copy from the last run, or else the file.
func (k *Keeper) textWithoutDocument(e *entry) []byte {
	k.mu.Lock()
	text, has := e.text, e.hasText
	k.mu.Unlock()
	if !has && e.Path != "" {
		text, _ = files.Read(e.Path, files.MaxUsers) // Without a file it is empty.
	}
	return text
}

// sharedError translates an error of the Raft logs into that of files.Shared.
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

// idSize is the size of the number before each command, by which its sender recognizes it.
const idSize = 8

// Append implements files.Shared. It proposes a command for a document, which all nodes execute,
// and waits until this one has. Only this node's Executor gets mine with the command. ok is false
// if the file is not shared.
func (k *Keeper) Append(path string, data []byte, mine any) (ok bool, err error) {
	id, c := rand.Uint64(), &command{mine, make(chan struct{})}
	k.mu.Lock()
	e := k.entries[path]
	// The file is not shared, or the Keeper has not started.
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
	// This withdraws the waiter. If it is gone, executeOne has taken it, so the command has been
	// accepted after all.
	if k.takeOwnCommand(id) == nil {
		<-c.done
		return true, nil
	}
	return true, sharedError(err)
}

// takeOwnCommand removes and returns a waiting command of this node. It is nil for that of another
// node, and for one that was taken before.
func (k *Keeper) takeOwnCommand(id uint64) *command {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.ownCommands[id]
	delete(k.ownCommands, id)
	return c
}

// applyCommands brings an Executor up to the version of a document, which is a text at version
// d.Start and one command for each later version. It executes the new commands, or loads all anew
// if it is too far behind. If that fails, the previous content stays in force. The result is saved
// at once the first time, and later after a delay.
func (k *Keeper) applyCommands(e *entry, executor Executor, d *document) {
	mine := false
	switch {
	case e.version == 0, e.version < d.Start: // The missing commands are not there one by one.
		commands := make([][]byte, len(d.Commands))
		for i, c := range d.Commands {
			// The Executor gets the command without its ID.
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
	case e.start == d.Start: // Nothing is new.
		return
	case d.Start == d.Version && !bytes.Equal(executor.Text(), d.Data):
		// The commands were condensed into another text than this node has. The other node may run
		// a release that understands a command in another way.
		k.log.Warn(fmt.Sprintf("cluster: %s has diverged from the version on %s, and is copied "+
			"from there", e.Path, k.NameOf(d.by)))
		if err := executor.Load(d.Data, nil); err != nil {
			k.markUnusable(e, d, err)
			return
		}
	}
	// e.version is 0 until a version has been in force in this run.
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

// executeOne executes a command, which begins with its ID. If this node has proposed it, it wakes
// the caller of Append, and reports true.
func (k *Keeper) executeOne(executor Executor, c []byte) (mine bool) {
	// Append makes no such command, so it is skipped as malformed.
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

// saveResult stores the text that results from the commands of a document, as the Keeper's copy and
// in the file. This takes longer than a command, so it is done after some time for many of them.
func (k *Keeper) saveResult(e *entry) {
	k.mutate(func() { e.saveDue = false })
	executor := k.kinds.executor(&e.File)
	// Nobody has the content on this node, or it is not that of the current version.
	if executor == nil || e.refusal != nil {
		return
	}
	text := k.documents[e.Name].Data
	if len(k.documents[e.Name].Commands) > 0 {
		text = executor.Text()
	}
	k.mutate(func() { e.text, e.hasText = text, true })
	// The copy is for the next start. reconcile writes the file, unless somebody has edited it.
	k.saveCopy(e)
	k.reconcile(e, false)
}

// minCondenseSize is how many bytes of commands a document has at least before they are condensed.
func minCondenseSize() int { return sizes.Choose("commands of a document", 64<<10, 64) }

// condense proposes to replace the commands of a document by their result, once they are large, and
// at least half the size of its text. Only the node that has proposed the last command calls it.
// The proposal carries the whole text, so the second limit keeps its cost in proportion to that of
// the commands.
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
		// If it fails, one of the next commands leads here again.
		_ = k.changes.Change(ctx, replica.Change{
			Name: e.Name, Kind: replica.Condense, Version: d.Version, Data: text,
		})
		k.work.Put(func() { k.mutate(func() { e.isCondensing = false }) })
	})
}

// replaceDocument proposes a new text for a document, which takes effect only if that still has the
// given version.
func (k *Keeper) replaceDocument(ctx context.Context, f *File, version uint64, text []byte) error {
	return k.changes.Change(ctx, replica.Change{
		Name: f.Name, Kind: replica.Replace, Version: version, Data: text,
	})
}
