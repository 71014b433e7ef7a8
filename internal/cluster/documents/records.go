package documents

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// record is what a node keeps about one of its files. So it knows later whether somebody has
// changed the file.
type record struct {
	Version uint64   `json:"version"` // of the document that the file has; 0: none
	Sums    []string `json:"sums"`    // of what the Keeper has last seen in the file, or written
	// Kept is the version of the copy in the folder of the Keeper. Releases up to 0.5.0 do not set
	// it.
	Kept uint64 `json:"kept,omitempty"`
}

// maxSums is more than what can be in a file after a crash.
const maxSums = 4

func sumOf(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// hasSumOf reports whether a text is one that the Keeper has recently seen in the file or written
// there, and so no edit.
func (r *record) hasSumOf(text []byte) bool { return slices.Contains(r.Sums, sumOf(text)) }

// isUnedited reports whether the text in a file is one that the Keeper has left there. Any recent
// version may be that at a start, because a write may have failed or been undone. Later, a return
// to an earlier version is an edit, such as the removal of the user that was added last.
func (e *entry) isUnedited(local []byte) bool {
	return e.hasSumOf(local) && (e.inFile == "" || e.inFile == sumOf(local))
}

// recordsFile has the records of all files, by name.
const recordsFile = "records.json"

// recordsVersion is that of recordsFile. Version 1 has no field for it, because its readers take
// each field for a record.
const recordsVersion format.Version = 1

// readRecords returns the records in the folder of a Keeper, by the names of their documents. There
// are none if the file is missing.
func readRecords(folder string) (all map[string]record, err error) {
	path := filepath.Join(folder, recordsFile)
	text, err := files.Read(path, files.MaxText)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		// This decodes JSON, and refuses the format of a later release.
		err = recordsVersion.Unmarshal(text, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return all, nil
}

// CheckRecords returns an error if this node cannot read what it has noted about its shared files.
// Without the notes it would set aside the files that were changed while it was off.
func CheckRecords(cfg *config.Config) error {
	_, err := readRecords(FolderOf(cfg))
	if err != nil && !errors.Is(err, format.ErrNewer) {
		err = fmt.Errorf("%w, or remove it: shared files that were changed on this node while it "+
			"was offline are then set aside", err)
	}
	return err
}

// recordInFile records that the file of an entry is known to have a text, which is that of a
// version.
func (k *Keeper) recordInFile(e *entry, text []byte, version uint64) {
	k.mutate(func() { e.inFile = sumOf(text) })
	k.recordSum(e, text, version)
}

// recordSum records on disk that the file of an entry has, or is about to get, the text of a
// version. It keeps the sums of the last few texts, by which an edit is recognized later.
func (k *Keeper) recordSum(e *entry, text []byte, version uint64) {
	sum := sumOf(text)
	if n := len(e.Sums); n > 0 && e.Sums[n-1] == sum && e.Version == version {
		return
	}
	sums := slices.DeleteFunc(slices.Clone(e.Sums), func(s string) bool { return s == sum })
	sums = append(sums, sum)
	k.mutate(func() { e.Version, e.Sums = version, sums[max(0, len(sums)-maxSums):] })
	k.saveRecords()
}

// saveRecords writes the records of all entries to disk, and logs a failure.
func (k *Keeper) saveRecords() {
	all := make(map[string]record)
	for _, e := range k.allEntries() {
		all[e.Name] = e.record
	}
	data, err := json.Marshal(all)
	if err == nil {
		err = k.writeToFolder(recordsFile, data)
	}
	k.logSaveError(err)
}

// saveCopy writes the text that is in force into the folder of the Keeper, for the next start.
func (k *Keeper) saveCopy(e *entry) {
	if err := k.writeToFolder(e.Name, e.text); err != nil {
		k.logSaveError(err)
		return
	}
	k.mutate(func() { e.Kept = e.version })
	k.saveRecords()
}

// isReplaying reports whether the logs have only an earlier version of a document so far than the
// last run has had. They apply their entries again after a start, and a full disk stops that.
func (k *Keeper) isReplaying(e *entry) bool {
	return !k.hasAgreed && k.documents[e.Name].Version < e.Kept
}

func (k *Keeper) writeToFolder(name string, data []byte) error {
	if err := os.MkdirAll(k.folder, 0o700); err != nil {
		return err
	}
	return files.Replace(filepath.Join(k.folder, name), data)
}

func (k *Keeper) logSaveError(err error) {
	if err != nil {
		k.log.Error(fmt.Sprintf("cluster: the shared state is active, but was not saved for the "+
			"next start: %v", files.Explain(err)))
	}
}
