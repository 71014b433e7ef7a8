package documents

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
)

// These functions serve a node that goes on without its cluster, and so by its files alone. In the
// cluster, a document in the Raft logs was in force instead of each shared file. The folder of the
// Keeper has a copy of each document, and a record with the checksums of the texts that the Keeper
// has seen in the file or written there. Any other text in the file is somebody's edit.

// Final returns the texts of the documents that the logs of a stopped node have. Only a running
// node can execute commands, so such a document is taken from its copy.
func Final(cfg *config.Config, all map[string]replica.Document) (map[string][]byte, error) {
	texts, err := Saved(cfg)
	if err != nil {
		return nil, err
	}
	// Without readable records, the versions of the copies are unknown, and the copies are trusted.
	records, _ := readRecords(FolderOf(cfg))
	for name, d := range all {
		// Kept is the version of the saved copy, or 0 if that is unknown.
		kept := records[name].Kept
		switch {
		case len(d.Commands) == 0:
			texts[name] = d.Data
		case kept != 0 && kept < d.Version:
			return nil, fmt.Errorf("the last changes of %s are only in the logs: start this node "+
				"once more with cluster_name, and stop it", name)
		}
	}
	return texts, nil
}

// compareFile returns whether a shared file lacks a text, and if so, whether somebody has edited
// it.
func compareFile(f *File, text []byte, r record) (lacks, isEdited bool) {
	local, err := files.Read(f.Path, files.MaxUsers)
	if err == nil && bytes.Equal(local, text) {
		return false, false
	}
	return true, !errors.Is(err, fs.ErrNotExist) && len(local) > 0 && !r.hasSumOf(local)
}

// WriteFiles gives the shared files of a stopped node their texts. It leaves those alone that
// somebody has edited, and returns their paths.
func WriteFiles(cfg *config.Config, texts map[string][]byte) (edited []string, _ error) {
	// Without readable records, each file with other content counts as edited, and stays.
	records, _ := readRecords(FolderOf(cfg))
	for _, f := range FilesOf(cfg) {
		text, isShared := texts[f.Name]
		switch lacks, isEdited := compareFile(&f, text, records[f.Name]); {
		case !isShared || !lacks:
		case isEdited:
			edited = append(edited, f.Path)
		default:
			if err := files.Replace(f.Path, text); err != nil {
				return nil, fmt.Errorf("%w. Make it writable, or replace it by %s", err,
					filepath.Join(FolderOf(cfg), f.Name))
			}
		}
	}
	return edited, nil
}

// Stale returns the names of the documents that a former node lacks while it runs alone: it has a
// copy from its cluster, which is in no file, or which an unedited file does not have.
func Stale(cfg *config.Config) []string {
	// Copies that cannot be read are not named. Without records, other content counts as an edit.
	texts, _ := Saved(cfg)
	records, _ := readRecords(FolderOf(cfg))
	for _, f := range FilesOf(cfg) {
		if lacks, isEdited := compareFile(&f, texts[f.Name], records[f.Name]); !lacks || isEdited {
			delete(texts, f.Name)
		}
	}
	maps.DeleteFunc(texts, func(_ string, text []byte) bool { return len(text) == 0 })
	return slices.Sorted(maps.Keys(texts))
}
