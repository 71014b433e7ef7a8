package dynsec

import (
	"bytes"
	"encoding/json"
	"log/slog"

	"github.com/uniomq/unio/broker"
)

// Release 0.5.0 appended each request after the JSON of a large file:
//
//	//unio-change REQUEST
//
// REQUEST is a sharedRequest with the commands that have changed something. load executes the lines
// that it finds, and the file is then rewritten without them.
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

// foldChanges rewrites a file that has appended changes. The caller holds s.requests, or has the
// only reference to s.
func (s *Security) foldChanges() {
	if !hasChanges(s.written) {
		return
	}
	if err := s.write(); err != nil {
		s.options.Log.Warn("Dynamic security: " + s.options.Path + " could not be rewritten, so " +
			"other programs do not see its last changes: " + err.Error())
	}
}
