package dynsec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/files"
)

// A large file is not rewritten for each request. The request is appended to a journal beside it,
// which is removed when the file has been written, seconds later. Whatever reads the file with this
// package also executes the journal.

// journalEntry is a line of the journal.
type journalEntry struct {
	// ChangeIndex is that of the content after the request. A file with it has the request already.
	ChangeIndex int64 `json:"changeIndex"`
	// Request is a sharedRequest with the commands that have changed something.
	Request json.RawMessage `json:"request"`
}

func (s *Security) journalPath() string { return s.options.Path + ".journal" }

// journal appends the changes of a request to the journal. The caller holds s.requests.
func (s *Security) journal(r *request, commands []*value) error {
	var changing []*value
	for i, a := range r.answers.Responses {
		if a.changed {
			changing = append(changing, commands[i])
		}
	}
	data, err := r.toShare(changing)
	if err != nil {
		return err
	}
	line, err := json.Marshal(journalEntry{ChangeIndex: s.content.changeIndex, Request: data})
	if err != nil {
		return err
	}
	s.hasJournal = true
	if err := files.AppendLines(s.journalPath(), append(line, '\n')); err != nil {
		return err
	}
	s.rewriter.Plan(int64(len(s.written)))
	return nil
}

// readJournal returns the journal, or nil if there is none.
func (s *Security) readJournal() ([]byte, error) {
	text, err := files.Read(s.journalPath(), files.MaxUsers)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("its last changes cannot be read: %w", err)
	}
	return append([]byte{}, text...), nil
}

// replay executes a journal on a content that was read from the file, and is not in force yet.
func (s *Security) replay(text []byte, c *content) {
	scratch, inFile := &Security{options: s.options}, c.changeIndex
	scratch.use(c)
	for line := range bytes.Lines(text) {
		var e journalEntry
		if json.Unmarshal(line, &e) != nil {
			continue // A crash has torn the line, so its request was not answered.
		}
		if e.ChangeIndex > inFile {
			r := &request{Security: scratch, client: &broker.Client{}, foreign: true, old: true}
			r.execute(e.Request)
			c.changeIndex = max(c.changeIndex, e.ChangeIndex)
		}
	}
}

// removeJournal is called when the file has all changes. The caller holds s.requests.
func (s *Security) removeJournal() error {
	if _, err := os.Lstat(s.journalPath()); err == nil {
		if err := files.Remove(s.journalPath()); err != nil {
			return err
		}
	}
	s.hasJournal = false
	return nil
}

// rewrite writes the file if it lacks what the journal has.
func (s *Security) rewrite() error {
	s.requests.Lock()
	defer s.requests.Unlock()
	if !s.hasJournal {
		return nil
	}
	err := s.writeUnlessEdited()
	if errors.Is(err, files.ErrChanged) {
		err = errors.New("somebody has edited it; run 'unio reload', which keeps both changes")
	}
	if err != nil {
		s.unwritable.Store(&err)
		s.options.Log.Warn("Dynamic security: the file could not be written, so its last changes " +
			"are only in " + s.journalPath() + ": " + err.Error())
	}
	return err
}

// writeUnlessEdited is write, but returns files.ErrChanged if the file is not as it was written.
func (s *Security) writeUnlessEdited() error {
	path := s.options.Path
	before, statErr := os.Stat(path)
	text, readErr := files.Read(path, files.MaxUsers)
	if statErr != nil || readErr != nil {
		return s.write()
	}
	if !bytes.Equal(text, s.written) {
		return files.ErrChanged
	}
	journal, err := s.readJournal()
	if err != nil {
		return err
	}
	data := s.Text()
	if err := files.ReplaceUnchanged(path, data, before); err != nil {
		return err
	}
	s.past.add(s.writtenIndex, text, journal)
	return s.noteWritten(data)
}

// Close writes the changes that are only in the journal. If that fails, the log says so.
func (s *Security) Close() {
	_ = s.rewriter.Close()
	s.requests.Lock()
	defer s.requests.Unlock()
	s.reviveForNextStart()
}
