package awsiot

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// digest stands for the name of an object in sets, which must stay small for millions of objects.
type digest [12]byte

func digestOf(kind, name string) digest {
	sum := sha256.Sum256([]byte(kind + "/" + name))
	return digest(sum[:])
}

// journalHeader is the first line of a journal. Each further line is the digest of an object that
// has been copied.
type journalHeader struct {
	// Run describes the sides and the options. Only a run with the same ones resumes.
	Run string `json:"run"`
	// Began is when the first attempt at the run began.
	Began time.Time `json:"began"`
}

// journal is the file in which a run notes its progress, so that it can resume. A nil *journal
// notes nothing.
type journal struct {
	file *os.File
	// earlier has the objects that an interrupted attempt has copied.
	earlier map[digest]struct{}
	// began is when that attempt began.
	began time.Time
}

// journalPath returns the path of the journal of a run. Different runs in one folder have different
// files.
func journalPath(folder, run string) string {
	d := digestOf("run", run)
	return filepath.Join(folder, fmt.Sprintf("unio-migrate-aws-%x.progress", d[:4]))
}

// openJournal opens the journal of a run, or begins one.
func openJournal(path, run string) (*journal, error) {
	j := &journal{earlier: make(map[digest]struct{})}
	if err := j.read(path, run); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w; delete the file to start from the beginning", path, err)
	}
	if len(j.earlier) == 0 {
		header, err := format.MigrationJournal.Marshal(journalHeader{run, clock.Now().UTC()})
		if err != nil {
			return nil, err
		}
		if err := files.Replace(path, header); err != nil {
			return nil, fmt.Errorf("the progress cannot be saved; run the command in a folder that "+
				"you can write to: %w", err)
		}
	}
	var err error
	j.file, _, err = files.Append(path, 0o600)
	if err != nil {
		return nil, err
	}
	// This ends the header, or a line within which an attempt has ended.
	_, err = j.file.WriteString("\n")
	return j, err
}

// read reads the objects of a journal, unless it is that of another run.
func (j *journal) read(path, run string) error {
	file, err := files.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // It was only read.
	lines := bufio.NewScanner(file)
	if !lines.Scan() {
		return lines.Err()
	}
	var header journalHeader
	if !json.Valid(lines.Bytes()) {
		return errors.New("expected the progress of unio migrate")
	}
	if err := format.MigrationJournal.Unmarshal(lines.Bytes(), &header); err != nil {
		return err
	}
	j.began = header.Began
	for header.Run == run && lines.Scan() {
		// A line that is not whole only makes its object be copied again.
		if d, _ := hex.DecodeString(lines.Text()); len(d) == len(digest{}) {
			j.earlier[digest(d)] = struct{}{}
		}
	}
	return lines.Err()
}

// has reports whether an earlier attempt has copied an object.
func (j *journal) has(d digest) bool {
	if j == nil {
		return false
	}
	_, found := j.earlier[d]
	return found
}

// add notes that an object has been copied. It may be called concurrently.
func (j *journal) add(d digest) error {
	if j == nil {
		return nil
	}
	_, err := j.file.Write(append(hex.AppendEncode(nil, d[:]), '\n'))
	return err
}

// close closes the journal, and removes it if the run is complete.
func (j *journal) close(isComplete bool) error {
	if j == nil {
		return nil
	}
	if err := j.file.Close(); err != nil || !isComplete {
		return err
	}
	// The same command may have run at the same time.
	if err := os.Remove(j.file.Name()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
