// Package documents keeps the files that say who may do what the same on all nodes of a cluster.
//
// Each such file has a document in the logs (replica.Document), and what is in force is the
// document. A [Keeper] makes a document of a file that somebody has changed, and writes documents
// into the files of the other nodes. It also has a copy of each document in a folder of its own.
// So a node has them at its next start, even if it may not write the file.
//
// Most documents are replaced as a whole, and a writer that is too late begins again with the new
// text. Dynamic security changes often, and the change is small. So its document has the commands,
// which all nodes execute in the same order.
//
// One goroutine of the Keeper does everything with files and documents. It ends with Close.
package documents

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/pipe"
)

// Log changes documents on all nodes. It is a *replica.Replica.
type Log interface {
	Change(ctx context.Context, c replica.Change) error
}

// Executor has the content of a file that commands change. It comes to the same text on all
// nodes.
type Executor interface {
	// Load replaces the content by a text, and executes the commands that came after it. They are
	// not new.
	Load(text []byte, commands [][]byte) error
	// Execute executes a command. mine is as for files.Shared.
	Execute(command []byte, mine any)
	Text() []byte
	// Create makes the first content, because no node has any.
	Create() error
}

// Keeper keeps the files of one node. It implements files.Shared.
type Keeper struct {
	// NameOf returns the name of a node for operators. Set it before Start.
	NameOf func(id uint64) string

	log     *slog.Logger
	kinds   kinds  // They check texts, and give them to the parts that use them.
	folder  string // of copies and records
	changes Log    // nil before Start
	self    uint64
	work    pipe.Pipe[func()] // The goroutine runs these in order. Put never waits.
	stop    context.Context
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	// hasAgreed is set once Agree has caught up with the cluster. Until then, a document that is
	// older than the saved copy is taken for a replay of the logs, and ignored. Only the goroutine
	// uses it.
	hasAgreed bool

	mu          sync.Mutex          // guards the rest, which only the goroutine changes after Start
	entries     map[string]*entry   // by path, or by name for a document in no file
	documents   map[string]document // by name
	changed     chan struct{}       // closed and replaced when an entry has changed
	ownCommands map[uint64]*command // by ID, those that are not executed yet
}

var _ files.Shared = (*Keeper)(nil)

// document is the last version of a document.
type document struct {
	replica.Document
	by uint64 // the node that has changed it; 0: unknown
}

// entry is a File with what is in force of it. Its record is saved across restarts: the version
// that the file last had, the checksums of the texts that the Keeper has seen or written there, and
// the version of the copy.
type entry struct {
	File
	record
	text        []byte
	hasText     bool   // text is in force; otherwise the file itself is
	version     uint64 // of the document in force; 0: not known since the start
	start       uint64 // the version at which the commands of that document begin
	refusal     error  // why this node cannot use the document, and goes on with text
	proposals   int    // proposals of this node's file that have not ended
	lastWarning string // the last warning about the file
	pending     string // why a change of this node's file is not in force yet
	// inFile is the sum of the last version that this run has found in the file, or has written
	// there. It is empty while that is not known.
	inFile string

	saveDue      bool // The result of commands is still to be saved.
	isCondensing bool // A proposal to condense the commands is under way.
}

// New returns a Keeper without any files.
func New(log *slog.Logger) *Keeper {
	k := &Keeper{
		log: log, kinds: make(kinds), entries: make(map[string]*entry),
		documents: make(map[string]document), changed: make(chan struct{}),
		ownCommands: make(map[uint64]*command),
		NameOf:      func(uint64) string { return "another node" },
	}
	k.work.Init()
	k.stop, k.cancel = context.WithCancel(context.Background())
	return k
}

// FolderOf returns the folder with the copies that a node has of what is in force.
func FolderOf(cfg *config.Config) string { return filepath.Join(cfg.ClusterFolder(), "access") }

// Recall loads the copies of the documents that this node had when it last stopped, so that Read
// returns them. Call it before anything else. If the node joins a cluster, files that it lacks
// count as empty until Agree. kinds say how the broker checks and uses each document.
func (k *Keeper) Recall(cfg *config.Config, joins bool, kinds []Kind) {
	k.folder = FolderOf(cfg)
	for _, kind := range kinds {
		k.kinds[kind.Name] = kind
	}
	// These are the shared files, and the documents that are in no file.
	all := withNames(cfg, maps.Keys(k.kinds))
	if len(all) == 0 {
		return
	}
	records, _ := readRecords(k.folder) // CheckRecords refuses the start after an error.
	for _, f := range all {
		e := &entry{File: f, record: records[f.Name]}
		// files.MaxUsers limits the bytes that are read.
		text, err := files.Read(filepath.Join(k.folder, f.Name), files.MaxUsers)
		e.text, e.hasText = text, err == nil
		// Without a copy the file itself counts. If that is missing too, an empty text lets the
		// broker start until the cluster's document arrives.
		if err != nil && joins {
			if _, missing := os.Stat(f.Path); errors.Is(missing, fs.ErrNotExist) {
				e.text, e.hasText = f.placeholder()
			}
		}
		k.entries[f.key()] = e
	}
}

// Start starts the goroutine of the Keeper. changes proposes changes to all nodes, and id is the ID
// of this one. When the goroutine ends, it saves the results of commands that are still unsaved.
func (k *Keeper) Start(changes Log, id uint64) {
	k.changes, k.self = changes, id
	k.tasks.Go(func() {
		for do, ok := k.work.One(); ok; do, ok = k.work.One() {
			do()
		}
		for _, e := range k.allEntries() {
			if e.saveDue {
				k.saveResult(e)
			}
		}
	})
}

// Close ends the Keeper.
func (k *Keeper) Close() {
	k.cancel()
	k.work.Close()
	k.tasks.Wait()
}

// mutate changes what mu guards, and wakes those who wait for a change.
func (k *Keeper) mutate(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	close(k.changed)
	k.changed = make(chan struct{})
}

func (k *Keeper) allEntries() (all []*entry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.entries {
		all = append(all, e)
	}
	return all
}

// Document receives a new version of a document from the Raft logs. by is the ID of the node that
// has changed it, or 0.
func (k *Keeper) Document(name string, d replica.Document, by uint64) {
	k.work.Put(func() {
		k.mutate(func() { k.documents[name] = document{d, by} })
		for _, e := range k.allEntries() {
			if e.Name == name {
				k.applyDocument(e)
			}
		}
	})
}

// applyDocument puts the latest version of an entry's document in force on this node, saves a copy,
// and updates the file. If this node cannot use that version, the previous text stays in force.
// Versions older than the saved copy, which the logs replay at a start, are skipped.
func (k *Keeper) applyDocument(e *entry) {
	d := k.documents[e.Name]
	// Version 0 means that there is no document yet.
	if d.Version == 0 || k.isReplaying(e) || k.stop.Err() != nil {
		return
	}
	// This document has commands instead of whole texts. Without an Executor, nothing on this node
	// uses it.
	if e.Option == DynamicSecurity {
		if executor := k.kinds.executor(&e.File); executor != nil {
			k.applyCommands(e, executor, &d)
		}
		return
	}
	if d.Version == e.version {
		return
	}
	here := d.by == k.self
	if !e.hasText || !bytes.Equal(e.text, d.Data) {
		old, had := e.text, e.hasText
		// This comes first, so that a broker that reads its files now does not undo the change.
		k.mutate(func() { e.text, e.hasText = d.Data, true })
		// use gives the text to the part of the broker that works with it.
		if err := k.kinds.use(&e.File, d.Data, here); err != nil {
			k.mutate(func() { e.text, e.hasText = old, had })
			k.markUnusable(e, &d, err)
			return
		}
		if !here && d.by != 0 {
			k.log.Info(fmt.Sprintf("cluster: %s was changed on %s, and is active here.",
				e.Name, k.NameOf(d.by)))
		}
	}
	k.mutate(func() { e.version, e.refusal = d.Version, nil })
	// The copy is for the next start. reconcile writes the file, unless somebody has edited it.
	k.saveCopy(e)
	k.reconcile(e, false)
}

// markUnusable records and logs that this node cannot use a version of a document.
func (k *Keeper) markUnusable(e *entry, d *document, err error) {
	if k.stop.Err() != nil {
		return // The document is not at fault.
	}
	k.mutate(func() { e.version, e.refusal = d.Version, err })
	k.log.Error(fmt.Sprintf("cluster: node %s cannot use %s as it was changed on %s, and keeps "+
		"the previous version: %v", k.NameOf(k.self), e.Name, k.NameOf(d.by), err))
}

// Agree brings this node up to date with the cluster at its start. It commits an empty change,
// after which it has all earlier ones, and then makes files and documents equal. It returns an
// error if the configuration needs a file that no node has. If there is no quorum until ctx ends,
// the node goes on with what it had before.
func (k *Keeper) Agree(ctx context.Context) error {
	if len(k.allEntries()) == 0 {
		return nil
	}
	if err := k.changes.Change(ctx, replica.Change{Kind: replica.Nothing}); err != nil {
		// The server is stopping or has failed, which is no lack of a quorum. The caller has the
		// cause.
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil
		}
		k.log.Warn("cluster: no quorum. Until more nodes are up, this node keeps its last known " +
			"users, rules and bans, and they cannot be changed.")
		return nil
	}
	// This runs after all versions that the logs have delivered. From then on a document counts
	// even if it is older than the saved copy, because a recovery may have lost the last versions.
	k.work.Put(func() { k.hasAgreed = true })
	k.Settle(ctx)
	return k.checkMissingFiles()
}

// checkMissingFiles returns an error if there are files that the broker needs, but no node has.
func (k *Keeper) checkMissingFiles() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var all []error
	for _, e := range k.entries {
		// Only a file that the broker cannot do without has a placeholder. With a version, the
		// cluster has its document.
		if _, needed := e.placeholder(); !needed || e.version > 0 {
			continue
		}
		if _, err := os.Stat(e.Path); errors.Is(err, fs.ErrNotExist) {
			all = append(all,
				fmt.Errorf("%s: %w, and no node of the cluster has it", e.Option, err))
		}
	}
	return errors.Join(all...)
}

// Settle makes files and documents equal, after somebody may have changed files. It waits until the
// proposals of edited files have been accepted or have failed, or until ctx ends. It does nothing
// before Start and after Close.
func (k *Keeper) Settle(ctx context.Context) {
	compared := make(chan struct{})
	if k.changes == nil || !k.work.Put(func() {
		for _, e := range k.allEntries() {
			// The entry may lack a version that was skipped as a replay, or be new since a reload.
			// With true, reconcile proposes an edited file to the cluster.
			k.applyDocument(e)
			k.reconcile(e, true)
		}
		close(compared)
	}) {
		return
	}
	select {
	case <-compared:
	case <-ctx.Done():
		return
	}
	k.await(ctx, func() bool {
		for _, e := range k.entries {
			if e.proposals > 0 {
				return false
			}
		}
		return true
	})
}

// Pending describes the changed files of this node that the cluster has not accepted yet.
func (k *Keeper) Pending() (all []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.entries {
		if e.pending != "" {
			all = append(all, e.pending)
		}
	}
	slices.Sort(all)
	return all
}

// Problems describes the documents whose latest version this node cannot use.
func (k *Keeper) Problems() (all []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.entries {
		if e.refusal != nil {
			all = append(all, fmt.Sprintf("this node cannot use the cluster's version of %s, and "+
				"keeps an earlier one: %v", e.Name, e.refusal))
		}
	}
	slices.Sort(all)
	return all
}

// await waits until done returns true. It calls done with mu held.
func (k *Keeper) await(ctx context.Context, done func() bool) bool {
	for {
		k.mu.Lock()
		ok, changed := done(), k.changed
		k.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// Prepare checks the shared files that somebody has edited on this node, and returns their errors.
// Only Settle puts them in force.
func (k *Keeper) Prepare(cfg *config.Config) error {
	var mistakes config.Errors
	for _, f := range FilesOf(cfg) {
		k.mu.Lock()
		e := k.entries[f.key()]
		shared := e != nil && e.hasText && f.Path != ""
		k.mu.Unlock()
		if !shared {
			continue // The part that uses the file has checked it.
		}
		local, err := files.Read(f.Path, files.MaxUsers)
		if err != nil {
			continue // The document is in force, and Settle will log what is wrong.
		}
		k.mu.Lock()
		// A text that the Keeper has recently seen or written, or that is in force, is no edit.
		known := e.hasSumOf(local) || bytes.Equal(local, e.text)
		k.mu.Unlock()
		if !known {
			// A mistake without a line of its own is reported at the option that names the file. -1
			// asks for the setting of the broker, and not of a listener.
			at := cfg.Origin(f.Option, -1)
			mistakes = mistakes.Add(k.kinds.check(&f, local), at.File, at.Line, f.Option)
		}
	}
	if len(mistakes) > 0 {
		return mistakes
	}
	return nil
}

// Follow switches to the shared files of a reloaded configuration. It does nothing before Start.
func (k *Keeper) Follow(cfg *config.Config) {
	if k.changes == nil {
		return
	}
	all := withNames(cfg, maps.Keys(k.kinds))
	k.work.Put(func() {
		next := make(map[string]*entry)
		for _, f := range all {
			next[f.key()] = k.entryOf(f)
		}
		k.mutate(func() { k.entries = next })
	})
}

// entryOf returns the entry for a file of a reloaded configuration: the existing one, a copy with
// the new path if the document has moved to another file, or a new one.
func (k *Keeper) entryOf(f File) *entry {
	for _, e := range k.entries {
		switch {
		case e.File == f:
			return e
		case e.Name == f.Name: // The path has changed, so the content counts as an edit.
			// A record without sums, at the current version, makes reconcile propose the new file.
			// Work that is under way ends on the old entry, so the copy must not wait for it.
			moved := *e
			moved.File, moved.record, moved.lastWarning = f, record{Version: e.version}, ""
			moved.proposals, moved.saveDue, moved.isCondensing = 0, false, false
			return &moved
		}
	}
	return &entry{File: f}
}

// The times of the Keeper.
const (
	changeTimeout = 5 * time.Second // within which most nodes must agree
	retryInterval = 5 * time.Second // until a file is proposed again
	saveAfter     = time.Second     // until the result of commands is written
)
