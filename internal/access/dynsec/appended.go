package dynsec

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/files"
)

// A large file is not rewritten for each request. The request is appended after the JSON:
//
//	//unio-change REQUEST
//
// REQUEST is a sharedRequest with the commands that have changed something. The file is rewritten
// without these lines seconds later, and load executes those that it finds. So each copy of the
// file has all changes that were answered before it was made. Mosquitto ignores what follows the
// JSON.
const changePrefix = "//unio-change "

// cutChanges splits a file into its JSON and the appended lines. No JSON has such a line.
func cutChanges(data []byte) (document, changes []byte) {
	end := bytes.Index(data, []byte("\n//"))
	if end < 0 {
		return data, nil
	}
	for line := range bytes.Lines(data[end+1:]) {
		text := bytes.TrimSpace(line)
		isTorn := bytes.HasPrefix([]byte(changePrefix), text)
		if !isTorn && !bytes.HasPrefix(text, []byte(changePrefix)) {
			return data, nil // The parser reports the line.
		}
	}
	return data[:end+1], data[end+1:]
}

func hasChanges(data []byte) bool {
	_, changes := cutChanges(data)
	return len(changes) > 0
}

// executeChanges applies the appended lines of a file to its content, which is not in force yet.
func executeChanges(changes []byte, c *content) {
	scratch := &Security{options: Options{Log: slog.New(slog.DiscardHandler)}}
	scratch.use(c)
	for line := range bytes.Lines(changes) {
		data := bytes.TrimPrefix(bytes.TrimSpace(line), []byte(changePrefix))
		if json.Valid(data) { // Otherwise a crash has torn the line, and it was not answered.
			r := &request{Security: scratch, client: &broker.Client{}, foreign: true, old: true}
			r.execute(data)
		}
	}
}

// appendChanges appends the changes of a request to the file. The caller holds s.requests.
func (s *Security) appendChanges(r *request, commands []*value) error {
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
	if _, err := os.Stat(s.options.Path); err != nil { // A line alone would be no file.
		return err
	}
	line := slices.Concat([]byte(changePrefix), data, []byte("\n"))
	if err := files.AppendLines(s.options.Path, line); err != nil {
		return err
	}
	if !bytes.HasSuffix(s.written, []byte("\n")) {
		s.written = append(s.written, '\n')
	}
	s.written, s.needsRewrite = append(s.written, line...), true
	s.rewriter.Plan(int64(len(s.written)))
	return nil
}

// rewrite writes the file again if it has appended changes.
func (s *Security) rewrite() error {
	s.requests.Lock()
	defer s.requests.Unlock()
	if !s.needsRewrite {
		return nil
	}
	err := s.writeUnlessEdited()
	if errors.Is(err, files.ErrChanged) {
		err = errors.New("somebody has edited it; run 'unio reload'")
	}
	if err != nil {
		s.unwritable.Store(&err)
		s.options.Log.Warn("Dynamic security: " + s.options.Path + " could not be rewritten, so " +
			"other programs do not see its last changes yet: " + err.Error())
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
	data := s.Text()
	if err := files.ReplaceUnchanged(path, data, before); err != nil {
		return err
	}
	s.noteWritten(data)
	return nil
}

// Close rewrites a file that has appended changes. If that fails, the log says so.
func (s *Security) Close() { _ = s.rewriter.Close() }
