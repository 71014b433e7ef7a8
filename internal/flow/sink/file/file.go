// Package file appends results to a file, one in each line.
package file

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/files"
)

type connector struct {
	path string

	mu sync.Mutex
	f  *os.File // nil: not open
}

// New makes a connector to a file.
func New(t sink.Table) sink.Connector {
	var o struct {
		Path string `toml:"path"`
	}
	if !t.Decode(&o) {
		return nil
	}
	if o.Path == "" {
		t.Wrong("path", "expected the path of a file")
	}
	if t.Reach().Confined {
		t.Wrong("path", sink.NoFiles)
	}
	return &connector{path: o.Path}
}

// Close implements sink.Connector.
func (c *connector) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.close()
}

func (c *connector) close() {
	if c.f != nil {
		_ = c.f.Close() // all of it was synced
		c.f = nil
	}
}

type action struct {
	*connector
	line *lang.Template // nil: the result as JSON
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	var o struct {
		Line string `toml:"line"`
	}
	if !t.Decode(&o) {
		return nil
	}
	a := &action{connector: c}
	if o.Line != "" {
		a.line = t.Template("line", o.Line).As(escape.ForFile(c.path))
	}
	return a
}

// Most implements sink.Action.
func (*action) Most() int { return 1000 }

// Make implements sink.Action.
func (a *action) Make(_ *lang.Message, o lang.Output) (sink.Record, error) {
	line, err := sink.Body(a.line, o)
	return append(bytes.ReplaceAll(line, []byte("\n"), []byte(" ")), '\n'), err
}

// Send implements sink.Action. The lines are on the disk when it returns.
func (a *action) Send(_ context.Context, all []sink.Record) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.open(); err != nil {
		return err
	}
	var text []byte
	for _, r := range all {
		text = append(text, r.([]byte)...)
	}
	size, err := a.f.Seek(0, 2)
	if err == nil {
		if _, err = a.f.Write(text); err == nil {
			err = a.f.Sync()
		}
		if err != nil {
			// The lines come again, so none of them stays.
			err = errors.Join(err, files.TakeBack(a.f, size))
		}
	}
	if err != nil {
		a.close()
	}
	return err
}

// open opens the file, again if somebody has renamed it, as logrotate does.
func (c *connector) open() error {
	if c.f != nil {
		here, err := c.f.Stat()
		there, also := os.Stat(c.path)
		if err == nil && also == nil && os.SameFile(here, there) {
			return nil
		}
		c.close()
	}
	f, _, err := files.Append(c.path, mode)
	if err != nil {
		return err
	}
	if err := endLine(f, c.path); err != nil {
		return errors.Join(err, f.Close())
	}
	c.f = f
	return nil
}

const mode fs.FileMode = 0o640

// endLine ends the last line of a file that was cut short by a power failure.
func endLine(f *os.File, path string) error {
	info, err := f.Stat()
	if err != nil || info.Size() == 0 || !info.Mode().IsRegular() {
		return err
	}
	r, err := files.Open(path)
	if err != nil {
		return nil //nolint:nilerr // who may only append cannot look
	}
	defer r.Close()
	last := make([]byte, 1)
	if _, err := r.ReadAt(last, info.Size()-1); err != nil || last[0] == '\n' {
		return err
	}
	_, err = f.Write([]byte("\n"))
	return err
}
