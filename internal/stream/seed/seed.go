// Package seed creates the streams that "unio init" has asked for. That command runs without a
// broker, and operators cannot change the streams of a flow_file. So it leaves a file beside the
// store, and the next start creates its streams as if an operator had done so.
package seed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/stream/catalog"
)

// FileName is the name of the file in persistence_location. It has the tables [stream.NAME] of a
// flow_file, and is deleted when its streams exist.
const FileName = "new-streams.toml"

// Part is the part of a server that creates the streams. It must start after the Catalog.
type Part struct {
	Catalog *catalog.Catalog
	Log     *slog.Logger
	path    string // It is empty without persistence.
}

// Prepare implements part.Part.
func (p *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		if cfg.Persistence && p.path == "" {
			p.path = filepath.Join(cfg.PersistenceLocation, FileName)
		}
	}}, nil
}

// Start implements part.Part. A failure does not keep the broker from serving its clients.
func (p *Part) Start() error {
	if p.path == "" {
		return nil
	}
	if err := p.createStreams(); err != nil {
		p.Log.Warn(fmt.Sprintf("The streams of %s may be missing, and the next start tries "+
			"again: %v", p.path, err))
	}
	return nil
}

// createStreams leaves a stream as it is if one of its name exists.
func (p *Part) createStreams() error {
	if _, err := os.Lstat(p.path); err != nil {
		return nil // The store reports a folder that cannot be read.
	}
	text, err := files.Read(p.path, files.MaxText)
	if err != nil {
		return err
	}
	wanted, err := p.Catalog.ParseFile(p.path, text)
	if err != nil {
		return err
	}
	if len(wanted.Queues) > 0 {
		return errors.New("expected only streams: move the queues to flow_file")
	}
	for name, definition := range wanted.Streams {
		if p.Catalog.Stream("", name) != nil {
			p.Log.Info("The stream " + name + " exists already, and stays as it is.")
			continue
		}
		if err := p.Catalog.SetStream(context.Background(), "", name, definition); err != nil {
			return fmt.Errorf("stream %s: %w", name, err)
		}
		p.Log.Info("Created the stream " + name + ". The console can change it.")
	}
	return os.Remove(p.path)
}

// Close implements part.Part.
func (*Part) Close(context.Context) error { return nil }
