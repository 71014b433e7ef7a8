package trace

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
)

// A Format is a way to write a trace.
type Format string

// The formats.
const (
	Text   Format = "text"   // one line for each record
	JSON   Format = "json"   // one JSON object on each line
	PcapNG Format = "pcapng" // for Wireshark and tshark
)

// ErrFormat is the error for an unknown Format.
var ErrFormat = errors.New("the format is not text, json or pcapng")

// ContentType returns the media type of a format, or "" if there is no such format.
func (f Format) ContentType() string {
	switch f {
	case Text:
		return "text/plain; charset=utf-8"
	case JSON:
		return "application/x-ndjson"
	case PcapNG:
		return "application/x-pcapng"
	}
	return ""
}

// encoder returns a function that writes records to w.
func (f Format) encoder(w io.Writer) (func(*Record) error, error) {
	switch f {
	case Text:
		return func(r *Record) error {
			_, err := io.WriteString(w, r.Text()+"\n")
			return err
		}, nil
	case JSON:
		e := json.NewEncoder(w)
		e.SetEscapeHTML(false)
		return func(r *Record) error { return e.Encode(r) }, nil
	case PcapNG:
		p, err := newPcapng(w)
		if err != nil {
			return nil, err
		}
		return p.write, nil
	}
	return nil, ErrFormat
}

// Write writes a trace to w. With o.Follow it continues until the trace or ctx ends. If w has a
// method Flush, as [net/http.ResponseController] has, Write calls it each time before it waits for
// new records.
func (s *Traces) Write(ctx context.Context, w io.Writer, id int, f Format, o Reading) error {
	r, err := s.Read(id, o)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriter(w)
	encode, err := f.encoder(buffered)
	if err != nil {
		return err
	}
	for {
		if r.Waits() {
			if err := flush(buffered, w); err != nil {
				return err
			}
		}
		record, err := r.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = encode(record)
		}
		if err != nil {
			return err
		}
	}
}

func flush(buffered *bufio.Writer, w io.Writer) error {
	if err := buffered.Flush(); err != nil {
		return err
	}
	if f, ok := w.(interface{ Flush() error }); ok {
		return f.Flush()
	}
	return nil
}
