package jsonout

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"github.com/uniomq/unio/internal/lib/terminal"
)

// recordWriter writes JSON values as lines, or as the items of an array with one item per line. It
// holds only one value at a time.
type recordWriter struct {
	out     *bufio.Writer
	asArray bool
	count   int // The number of records that were written.
}

func newRecordWriter(w io.Writer, asArray bool) *recordWriter {
	return &recordWriter{out: bufio.NewWriter(terminal.Escaping(w)), asArray: asArray}
}

// copyFrom writes each JSON value in r as a record. Keys keep their order, and numbers their
// digits.
func (w *recordWriter) copyFrom(r io.Reader) error {
	values := json.NewDecoder(flushingReader{r, w.out})
	var value json.RawMessage
	var record bytes.Buffer
	for {
		err := values.Decode(&value)
		if errors.Is(err, io.EOF) {
			return w.out.Flush()
		}
		if err != nil {
			return err
		}
		record.Reset()
		switch {
		case w.asArray && w.count == 0:
			record.WriteString("[\n")
		case w.asArray:
			record.WriteString(",\n")
		}
		if err := json.Compact(&record, value); err != nil {
			return err
		}
		if !w.asArray {
			record.WriteByte('\n')
		}
		w.count++
		if _, err := record.WriteTo(w.out); err != nil {
			return err
		}
	}
}

// finish ends the array, and writes what is still buffered.
func (w *recordWriter) finish() error {
	end := ""
	switch {
	case w.asArray && w.count == 0:
		end = "[]\n"
	case w.asArray:
		end = "\n]\n"
	}
	if _, err := w.out.WriteString(end); err != nil {
		return err
	}
	return w.out.Flush()
}

// flushingReader flushes an output before each read. So a record is shown at once, also if the
// command then waits for the next one.
type flushingReader struct {
	in  io.Reader
	out *bufio.Writer
}

// Read implements io.Reader.
func (r flushingReader) Read(p []byte) (int, error) {
	if err := r.out.Flush(); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}
