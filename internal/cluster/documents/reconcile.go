package documents

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
)

// reconcile makes the file of this node and the document equal. asked says that an operator means
// what is in the file now: the broker starts, or was told to read its files again. Otherwise
// somebody may be writing it.
func (k *Keeper) reconcile(e *entry, mayPropose bool) {
	if e.proposals > 0 {
		return
	}
	if k.isReplaying(e) {
		if mayPropose {
			k.reconcileLater(e)
		}
		return
	}
	k.reconcileNow(e, mayPropose)
	if mayPropose && e.proposals == 0 { // there was nothing to propose
		k.mutate(func() { e.pending = "" })
	}
}

func (k *Keeper) reconcileNow(e *entry, mayPropose bool) {
	d := k.documents[e.Name]
	switch {
	case e.refusal != nil:
		return
	case e.Path == "":
		if d.Version == 0 && e.hasText { // the node has begun a new cluster
			k.propose(e, e.text, 0)
		}
		return
	}
	local, err := files.Read(e.Path, files.MaxUsers)
	// An empty file that nobody has shared yet was made so that the broker may write it.
	missing := errors.Is(err, fs.ErrNotExist) || err == nil && len(local) == 0 && e.Version == 0
	if err != nil && !missing {
		k.warnOnce(e, fmt.Sprintf("%v; changes to this file on this node are ignored", err))
		return
	}
	switch {
	case d.Version == 0 && e.hasText && len(e.Sums) > 0 && (missing || e.hasSumOf(local)):
		// The node has begun a new cluster. What it had in force may be newer than the file,
		// which it may never have been able to write.
		k.propose(e, e.text, 0)
	case d.Version == 0 && missing:
		k.createFirstDocument(e)
	case d.Version == 0:
		k.propose(e, local, 0)
	case !missing && bytes.Equal(local, e.text):
		k.recordInFile(e, local, e.version)
	case missing || e.isUnedited(local):
		k.writeFile(e)
	case !mayPropose:
	case e.Version == d.Version:
		k.propose(e, local, d.Version)
	default:
		k.setAside(e, local)
	}
}

// warnOnce logs a warning about a file, but not again and again.
func (k *Keeper) warnOnce(e *entry, text string) {
	if e.lastWarning != text {
		k.log.Warn("cluster: " + text)
	}
	k.mutate(func() { e.lastWarning = text })
}

// createFirstDocument makes the first file of dynamic security, after the broker has started
// without one. No node has any.
func (k *Keeper) createFirstDocument(e *entry) {
	if e.Option != DynamicSecurity || !e.hasText {
		return
	}
	executor := k.kinds.executor(&e.File)
	if executor == nil {
		return
	}
	if err := executor.Create(); err != nil {
		k.log.Error(fmt.Sprintf("cluster: %v", err))
		return
	}
	k.propose(e, executor.Text(), 0)
}

// propose makes the file of this node the next version of the document.
func (k *Keeper) propose(e *entry, local []byte, after uint64) {
	if err := k.kinds.check(&e.File, local); err != nil {
		k.log.Error(fmt.Sprintf("cluster: %s was changed, but has errors, so the previous "+
			"version stays active: %v", e.key(), err))
		return
	}
	k.mutate(func() {
		e.proposals++
		if e.Path != "" {
			e.pending = e.key() + " was changed, and takes effect once a quorum has accepted it"
		}
	})
	k.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(k.stop, changeTimeout)
		defer cancel()
		err := k.replaceDocument(ctx, &e.File, after, local)
		k.work.Put(func() { k.finishProposal(e, local, after, err) })
	})
}

// finishProposal continues after propose. If the document has changed, update was called before.
func (k *Keeper) finishProposal(e *entry, local []byte, after uint64, err error) {
	defer k.mutate(func() { e.proposals-- }) // at the end, because Settle waits for that
	switch {
	case err == nil:
		// The text need not be from the file, so match must find out what that has.
		k.mutate(func() { e.lastWarning, e.pending, e.inFile = "", "", "" })
		k.recordSum(e, local, after+1)
		k.reconcileNow(e, false)
	case k.stop.Err() != nil:
	case errors.Is(err, replica.ErrOutdated):
		k.mutate(func() { e.pending = "" })
		k.reconcileNow(e, true)
	case errors.Is(err, files.ErrOlder):
		k.warnOnce(e, fmt.Sprintf("%s was changed. The change takes effect once all nodes are "+
			"upgraded, because one could not use it", e.key()))
		k.mutate(func() { e.pending = e.lastWarning })
		k.reconcileLater(e)
	case errors.Is(err, replica.ErrTooLarge):
		k.warnOnce(e, fmt.Sprintf("%s is not shared: %v. Other nodes do not get it", e.key(), err))
		k.mutate(func() { e.pending = e.lastWarning })
	default:
		k.warnOnce(e, fmt.Sprintf("%s was changed. The change takes effect once there is a quorum",
			e.key()))
		k.reconcileLater(e)
	}
}

func (k *Keeper) reconcileLater(e *entry) {
	time.AfterFunc(retryInterval, func() { k.work.Put(func() { k.reconcile(e, true) }) })
}

// setAside keeps a changed file under another name, because the document has changed, too.
func (k *Keeper) setAside(e *entry, local []byte) {
	backup := e.Path + ".before-cluster"
	if files.Replace(backup, local) != nil { // the broker may not write there
		backup = filepath.Join(k.folder, e.Name+".before-cluster")
		if err := files.Replace(backup, local); err != nil {
			k.warnOnce(e, fmt.Sprintf("%s differs from the version on the other nodes, and cannot be "+
				"kept under another name: %v", e.Path, err))
			return
		}
	}
	k.log.Warn(fmt.Sprintf("cluster: %s differs from the version on the other nodes, which is "+
		"newer and active. The local content is now in %s: edit %[1]s again if something is "+
		"missing",
		e.Path, backup))
	k.recordInFile(e, local, e.Version)
	k.writeFile(e)
}

// writeFile writes the document into the file of this node.
func (k *Keeper) writeFile(e *entry) {
	k.recordSum(e, e.text, e.Version) // first, so that after a crash it is not taken for a change
	if err := files.Replace(e.Path, e.text); err != nil {
		k.warnOnce(e, fmt.Sprintf("%s is unchanged, because the broker may not write it. %s is "+
			"active, as on all nodes: %v", e.Path, filepath.Join(k.folder, e.Name), err))
		return
	}
	k.recordInFile(e, e.text, e.version)
}
