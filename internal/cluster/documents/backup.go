package documents

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// A document is the text that the cluster has agreed on for a shared file, or for state that is in
// no file. That of dynamic security is a text and the commands since, of which only its Executor
// has the result. The folder of the Keeper has a copy of each document, and records with the
// checksums by which an edit of a file is recognized. files.MaxUsers limits the bytes of a read.

var errStopping = errors.New("the broker is shutting down")

// Texts returns the texts of all documents by name, for a backup. They have each change that the
// Raft logs have delivered to the Keeper before the call.
func (k *Keeper) Texts() (map[string][]byte, error) {
	all, done := make(map[string][]byte), make(chan error, 1)
	// The goroutine of the Keeper runs this after the changes that are queued. Put fails after
	// Close.
	if !k.work.Put(func() { done <- k.collectTexts(all) }) {
		return nil, errStopping
	}
	select {
	case err := <-done:
		return all, err
	case <-k.stop.Done():
		return nil, errStopping
	}
}

// collectTexts adds the text of each document to texts. One with commands gets its text from its
// Executor, and it is an error if this node has none in force. Only the goroutine of the Keeper
// calls it.
func (k *Keeper) collectTexts(texts map[string][]byte) error {
	entries := k.allEntries()
	for name, d := range k.documents {
		texts[name] = d.Data
		if len(d.Commands) == 0 {
			continue
		}
		var executor Executor
		for _, e := range entries {
			// With a refusal, this node could not use the document, so its Executor is outdated.
			if e.Name == name && e.refusal == nil {
				executor = k.kinds.executor(&e.File)
			}
		}
		if executor == nil {
			return fmt.Errorf("%s is not active on this node: use a node where it is", name)
		}
		texts[name] = executor.Text()
	}
	return nil
}

// Saved returns the texts of all documents by name, from the copies of a stopped node.
func Saved(cfg *config.Config) (map[string][]byte, error) {
	names, err := savedNames(cfg)
	if err != nil {
		return nil, err
	}
	all := make(map[string][]byte)
	// withNames yields only documents, and not the records or the other files of the folder. A
	// shared file may have no copy yet.
	for _, f := range withNames(cfg, slices.Values(names)) {
		text, err := files.Read(filepath.Join(FolderOf(cfg), f.Name), files.MaxUsers)
		if err == nil {
			all[f.Name] = text
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return all, nil
}

// savedNames returns the names of the files in the folder of the Keeper.
func savedNames(cfg *config.Config) (names []string, err error) {
	all, err := os.ReadDir(FolderOf(cfg))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range all {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Restore makes a stopped node begin its next cluster with texts, by replacing its copies of the
// documents. The content of a file that they will replace is kept in the folder of the Keeper. It
// returns the names that the configuration has no use for.
func Restore(cfg *config.Config, texts map[string][]byte) (unused []string, err error) {
	k, remaining := &Keeper{folder: FolderOf(cfg)}, maps.Clone(texts)
	names, err := savedNames(cfg)
	if err != nil {
		return nil, err
	}
	names = slices.AppendSeq(names, maps.Keys(texts))
	records := make(map[string]record)
	for _, f := range withNames(cfg, slices.Values(names)) {
		text, ok := texts[f.Name]
		delete(remaining, f.Name)
		if !ok {
			// The backup lacks this document, so an old copy must not come into the new cluster.
			if err := os.RemoveAll(filepath.Join(k.folder, f.Name)); err != nil {
				return nil, err
			}
			continue
		}
		if err := k.writeToFolder(f.Name, text); err != nil {
			return nil, err
		}
		// The document is in no file.
		if f.Path == "" {
			continue
		}
		local, _ := files.Read(f.Path, files.MaxUsers) // The broker reports an error.
		if len(local) > 0 && !bytes.Equal(local, text) {
			if err := k.writeToFolder(f.Name+".before-restore", local); err != nil {
				return nil, err
			}
		}
		// With its sum in the record, the file does not count as an edit, and is overwritten. The
		// copy will be version 1 of the document in the new cluster.
		records[f.Name] = record{Version: 1, Sums: []string{sumOf(local)}}
	}
	data, err := json.Marshal(records)
	if err == nil {
		err = k.writeToFolder(recordsFile, data)
	}
	return slices.Sorted(maps.Keys(remaining)), err
}
