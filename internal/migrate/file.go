package migrate

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/migrate/mosquittodb"
)

// ErrNothingStored is wrapped by the error of ReadFile for a file that does not exist.
var ErrNothingStored = errors.New(
	"there is no such file; Mosquitto writes it at shutdown, with persistence true")

// ReadFile reads a mosquitto.db. Its error names the file.
func ReadFile(path string) (*mosquittodb.DB, error) {
	f, err := files.Open(path) // Mosquitto's user may have replaced it.
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, ErrNothingStored)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // It was only read.
	db, err := mosquittodb.Read(bufio.NewReaderSize(f, 1<<20))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return db, nil
}

// OptionsOf returns the Options for a broker with a configuration, which may be nil.
func OptionsOf(cfg *config.Config) Options {
	o := Options{Now: time.Now()}
	if cfg == nil {
		return o
	}
	o.MaxExpiry = cfg.PersistentClientExpiration
	for i := range cfg.Bridges {
		o.Bridges = append(o.Bridges, cfg.Bridges[i].LocalClientID)
	}
	listener := func(port uint16, of func(config.Listener) string) string {
		for _, l := range cfg.Listeners {
			if l.Port == port {
				return of(l)
			}
		}
		return ""
	}
	o.Listener = func(port uint16) string {
		return listener(port, func(l config.Listener) string { return l.Name() })
	}
	o.MountPoint = func(port uint16) string {
		return listener(port, func(l config.Listener) string { return l.MountPoint })
	}
	return o
}
