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

// compare makes the file of this machine and the document equal. asked says that an operator means
// what is in the file now: the broker starts, or was told to read its files again. Otherwise
// somebody may be writing it.
func (k *Keeper) compare(e *entry, asked bool) {
	if e.busy > 0 {
		return
	}
	if k.isReplaying(e) {
		if asked {
			k.compareLater(e)
		}
		return
	}
	k.match(e, asked)
	if asked && e.busy == 0 { // there was nothing to propose
		k.set(func() { e.pending = "" })
	}
}

func (k *Keeper) match(e *entry, asked bool) {
	d := k.documents[e.Name]
	switch {
	case e.refusal != nil:
		return
	case e.Path == "":
		if d.Version == 0 && e.has { // the machine has begun a new cluster
			k.propose(e, e.text, 0)
		}
		return
	}
	own, err := files.Read(e.Path, files.MaxUsers)
	// An empty file that nobody has shared yet was made so that the broker may write it.
	missing := errors.Is(err, fs.ErrNotExist) || err == nil && len(own) == 0 && e.Version == 0
	if err != nil && !missing {
		k.tell(e, fmt.Sprintf("%v; changes to this file on this node are ignored", err))
		return
	}
	switch {
	case d.Version == 0 && e.has && len(e.Sums) > 0 && (missing || e.knows(own)):
		// The machine has begun a new cluster. What it had in force may be newer than the file,
		// which it may never have been able to write.
		k.propose(e, e.text, 0)
	case d.Version == 0 && missing:
		k.create(e)
	case d.Version == 0:
		k.propose(e, own, 0)
	case !missing && bytes.Equal(own, e.text):
		k.noteInFile(e, own, e.version)
	case missing || e.isUnedited(own):
		k.write(e)
	case !asked:
	case e.Version == d.Version:
		k.propose(e, own, d.Version)
	default:
		k.setAside(e, own)
	}
}

// tell logs a warning about a file, but not again and again.
func (k *Keeper) tell(e *entry, text string) {
	if e.told != text {
		k.log.Warn("cluster: " + text)
	}
	k.set(func() { e.told = text })
}

// create makes the first file of dynamic security, after the broker has started without one. No
// machine has any.
func (k *Keeper) create(e *entry) {
	if e.Option != DynamicSecurity || !e.has {
		return
	}
	x := k.kinds.executor(&e.File)
	if x == nil {
		return
	}
	if err := x.Create(); err != nil {
		k.log.Error(fmt.Sprintf("cluster: %v", err))
		return
	}
	k.propose(e, x.Text(), 0)
}

// propose makes the file of this machine the next version of the document.
func (k *Keeper) propose(e *entry, own []byte, after uint64) {
	if err := k.kinds.check(&e.File, own); err != nil {
		k.log.Error(fmt.Sprintf("cluster: %s was changed, but has errors, so the previous "+
			"version stays active: %v", e.key(), err))
		return
	}
	k.set(func() {
		e.busy++
		if e.Path != "" {
			e.pending = e.key() + " was changed, and takes effect once a quorum has accepted it"
		}
	})
	k.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(k.stop, changeTime)
		defer cancel()
		err := k.replaceDocument(ctx, &e.File, after, own)
		k.work.Put(func() { k.proposed(e, own, after, err) })
	})
}

// proposed continues after propose. If the document has changed, update was called before.
func (k *Keeper) proposed(e *entry, own []byte, after uint64, err error) {
	defer k.set(func() { e.busy-- }) // at the end, because Settle waits for that
	switch {
	case err == nil:
		// The text need not be from the file, so match must find out what that has.
		k.set(func() { e.told, e.pending, e.inFile = "", "", "" })
		k.note(e, own, after+1)
		k.match(e, false)
	case k.stop.Err() != nil:
	case errors.Is(err, replica.ErrOutdated):
		k.set(func() { e.pending = "" })
		k.match(e, true)
	case errors.Is(err, files.ErrOlder):
		k.tell(e, fmt.Sprintf("%s was changed. The change takes effect once all nodes are "+
			"upgraded, because one could not use it", e.key()))
		k.set(func() { e.pending = e.told })
		k.compareLater(e)
	case errors.Is(err, replica.ErrTooLarge):
		k.tell(e, fmt.Sprintf("%s is not shared: %v. Other nodes do not get it", e.key(), err))
		k.set(func() { e.pending = e.told })
	default:
		k.tell(e, fmt.Sprintf("%s was changed. The change takes effect once there is a quorum",
			e.key()))
		k.compareLater(e)
	}
}

func (k *Keeper) compareLater(e *entry) {
	time.AfterFunc(retry, func() { k.work.Put(func() { k.compare(e, true) }) })
}

// setAside keeps a changed file under another name, because the document has changed, too.
func (k *Keeper) setAside(e *entry, own []byte) {
	beside := e.Path + ".before-cluster"
	if files.Replace(beside, own) != nil { // the broker may not write there
		beside = filepath.Join(k.folder, e.Name+".before-cluster")
		if err := files.Replace(beside, own); err != nil {
			k.tell(e, fmt.Sprintf("%s differs from the version on the other nodes, and cannot be "+
				"kept under another name: %v", e.Path, err))
			return
		}
	}
	k.log.Warn(fmt.Sprintf("cluster: %s differs from the version on the other nodes, which is "+
		"newer and active. The local content is now in %s: edit %[1]s again if something is "+
		"missing",
		e.Path, beside))
	k.noteInFile(e, own, e.Version)
	k.write(e)
}

// write writes the document into the file of this machine.
func (k *Keeper) write(e *entry) {
	k.note(e, e.text, e.Version) // first, so that after a crash it is not taken for a change
	if err := files.Replace(e.Path, e.text); err != nil {
		k.tell(e, fmt.Sprintf("%s is unchanged, because the broker may not write it. %s is "+
			"active, as on all nodes: %v", e.Path, filepath.Join(k.folder, e.Name), err))
		return
	}
	k.noteInFile(e, e.text, e.version)
}
