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

// A document is the text that the cluster has agreed on for a shared file. It is in force, and the
// file only follows it or proposes its next version. An entry is this node's state of one file:
// e.text is what is in force if e.hasText is set. k.kinds has the broker's checks for each text.
//
// The goroutine of the Keeper owns the entries, and runs all functions of this file. It reads an
// entry without a lock, but changes it in k.mutate, which holds the lock for other readers, and
// wakes those who wait for a change. Timers and proposals get back to that goroutine by k.work.Put,
// which queues a function for it.

// reconcile makes the file of an entry and its document equal, unless a proposal of the file is
// under way, or the logs are still replaying old versions. mayPropose is set if an operator means
// what is in the file now: the broker starts, or reloads. Otherwise somebody may be writing it, and
// an edit is left alone.
func (k *Keeper) reconcile(e *entry, mayPropose bool) {
	if e.proposals > 0 {
		return
	}
	if k.isReplaying(e) {
		// The operator's edit is not dropped, but tried again after retryInterval.
		if mayPropose {
			k.reconcileLater(e)
		}
		return
	}
	k.reconcileNow(e, mayPropose)
	if mayPropose && e.proposals == 0 { // There was nothing to propose.
		// Operators no longer see the file among the changes that wait for the cluster.
		k.mutate(func() { e.pending = "" })
	}
}

// reconcileNow compares the file of an entry with its document, which has version 0 while the
// cluster has none. A file that nobody has edited is overwritten. An edit is proposed to the
// cluster if mayPropose is set, or is set aside if the document has changed too. Without a
// document, what this node has becomes the first one.
//
// Three versions take part: d.Version is the cluster's, e.version is in force here, and e.Version
// is the one that the file last had. e.Sums are the checksums of the texts that the Keeper has
// recently seen in the file or written there. hasSumOf accepts each of those texts. isUnedited
// accepts only the last one, except at the start, because a return to an earlier text is an edit.
func (k *Keeper) reconcileNow(e *entry, mayPropose bool) {
	d := k.documents[e.Name]
	switch {
	// This node cannot use the document, so the file is neither overwritten nor proposed.
	case e.refusal != nil:
		return
	case e.Path == "": // The document is in no file.
		if d.Version == 0 && e.hasText { // The node has begun a new cluster.
			k.propose(e, e.text, 0)
		}
		return
	}
	local, err := files.Read(e.Path, files.MaxUsers) // The limit is in bytes.
	// An empty file that nobody has shared yet was made so that the broker may write it.
	missing := errors.Is(err, fs.ErrNotExist) || err == nil && len(local) == 0 && e.Version == 0
	if err != nil && !missing {
		k.warnOnce(e, fmt.Sprintf("%v; changes to this file on this node are ignored", err))
		return
	}
	switch {
	case d.Version == 0 && e.hasText && len(e.Sums) > 0 && (missing || e.hasSumOf(local)):
		// The node has begun a new cluster. What it had in force may be newer than the file,
		// which it may never have been able to write. Without Sums the Keeper has never had the
		// file, so the file counts.
		k.propose(e, e.text, 0)
	case d.Version == 0 && missing:
		k.createFirstDocument(e)
	case d.Version == 0:
		k.propose(e, local, 0)
	case !missing && bytes.Equal(local, e.text):
		// The file is current, so a later edit counts as based on this version.
		k.recordInFile(e, local, e.version)
	case missing || e.isUnedited(local):
		k.writeFile(e)
	case !mayPropose: // The file is edited, but its editor may not have finished.
	case e.Version == d.Version: // The edit is based on the current document.
		k.propose(e, local, d.Version)
	default: // Both the file and the document have changed.
		k.setAside(e, local)
	}
}

// warnOnce logs a warning about a file, unless it is the same as the last one.
func (k *Keeper) warnOnce(e *entry, text string) {
	if e.lastWarning != text {
		k.log.Warn("cluster: " + text)
	}
	k.mutate(func() { e.lastWarning = text })
}

// createFirstDocument creates and proposes the first content of dynamic security, if the broker has
// started without a file and no node has one. It does nothing for other files. Without hasText the
// broker has not started from an empty placeholder, and uses the file itself. The Executor is the
// part of the broker that holds the content, and is nil if this node has none.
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

// propose checks a text, and proposes it in the background as the version of the document that
// follows the version after. finishProposal gets the result.
func (k *Keeper) propose(e *entry, local []byte, after uint64) {
	if err := k.kinds.check(&e.File, local); err != nil {
		k.log.Error(fmt.Sprintf("cluster: %s was changed, but has errors, so the previous "+
			"version stays active: %v", e.key(), err))
		return
	}
	k.mutate(func() {
		// While a proposal is open, Settle waits and reconcile leaves the entry alone. Operators
		// see pending.
		e.proposals++
		if e.Path != "" {
			e.pending = e.key() + " was changed, and takes effect once a quorum has accepted it"
		}
	})
	k.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(k.stop, changeTimeout)
		defer cancel()
		// This waits for a quorum, and meanwhile the Keeper's goroutine must be free to apply new
		// versions. It fails with ErrOutdated if the document no longer has the version after.
		err := k.replaceDocument(ctx, &e.File, after, local)
		k.work.Put(func() { k.finishProposal(e, local, after, err) })
	})
}

// finishProposal handles the result of proposing a text as the successor of the version after. If
// another change was faster, the file is compared again at once. If a quorum is missing, that
// happens later. A new version of the document has been applied before this call.
func (k *Keeper) finishProposal(e *entry, local []byte, after uint64, err error) {
	defer k.mutate(func() { e.proposals-- }) // It is last, because Settle waits for it.
	switch {
	case err == nil:
		// The text need not be from the file, so inFile, the checksum of what that has, is cleared
		// until reconcileNow has read it.
		k.mutate(func() { e.lastWarning, e.pending, e.inFile = "", "", "" })
		// The text is now the next version, so a file that has it no longer counts as edited.
		k.recordSum(e, local, after+1)
		k.reconcileNow(e, false)
	// The Keeper is closing, and the next start compares the file again.
	case k.stop.Err() != nil:
	case errors.Is(err, replica.ErrOutdated):
		k.mutate(func() { e.pending = "" })
		k.reconcileNow(e, true)
	// A retry would fail too, so the file waits for the next reload.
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

// setAside saves an edited file under another name, and overwrites it with the document, which has
// changed too and wins.
func (k *Keeper) setAside(e *entry, local []byte) {
	backup := e.Path + ".before-cluster"
	if files.Replace(backup, local) != nil { // The broker may not write there.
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
	// The saved content no longer counts as an edit, so it is not set aside again if the write
	// fails.
	k.recordInFile(e, local, e.Version)
	k.writeFile(e)
}

// writeFile writes the text that is in force into the file of this node. It only warns if it may
// not.
func (k *Keeper) writeFile(e *entry) {
	// The sum is recorded first, so that after a crash the text is not taken for an edit.
	k.recordSum(e, e.text, e.Version)
	if err := files.Replace(e.Path, e.text); err != nil {
		k.warnOnce(e, fmt.Sprintf("%s is unchanged, because the broker may not write it. %s is "+
			"active, as on all nodes: %v", e.Path, filepath.Join(k.folder, e.Name), err))
		return
	}
	k.recordInFile(e, e.text, e.version)
}
