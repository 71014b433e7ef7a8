package disk

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrVersion means that the folder was written by a version with another format.
var ErrVersion = errors.New("the store has a format that this version does not know")

// ErrOldFormat means that the folder is from a version before the first release. Upgrade converts
// it.
var ErrOldFormat = errors.New(
	"the store has an old format: stop the broker, and run 'unio db upgrade' once")

// ErrForeign means that a folder has something else than a store.
var ErrForeign = errors.New("the folder is not a store of Unio")

// What an operator can do about an error.
const (
	ifForeign = "move it away, or set persistence_location to another folder"
	ifDamaged = "move the folder away and run 'unio db restore', or in a cluster replace this machine"
)

// checkFormat reads the version of the data and the counters. In a new folder it writes the
// version.
func (s *Store) checkFormat() error {
	v, err := get(s.db, formatKey)
	if err != nil {
		return err
	}
	if len(v) != 1 || v[0] != format {
		if err := s.otherFormat(v); err != nil {
			return err
		}
		return s.db.Set(formatKey, []byte{format}, pebble.Sync)
	}
	return each(s.db, kindState, func(key, value []byte) (err error) {
		s.machine.shards[key[0]].state, err = decodeState(value)
		return err
	})
}

// otherFormat returns the error for a folder whose version is not that of this program. A new
// folder has none, and gets no error.
func (s *Store) otherFormat(version []byte) error {
	if len(version) == 1 && version[0] == hashFormat {
		return ErrOldFormat
	}
	if version != nil {
		return unknownFormat(version)
	}
	old, err := get(s.db, []byte{oldFormatKey})
	if err != nil {
		return err
	}
	if old != nil {
		return ErrOldFormat
	}
	it, err := s.db.NewIter(nil)
	if err != nil {
		return err
	}
	if it.First() {
		err = fmt.Errorf("%w: it has the database of another program; %s", ErrForeign, ifForeign)
	}
	return errors.Join(err, it.Close())
}

// unknownFormat returns the error for a store of a newer program.
func unknownFormat(version []byte) error {
	return fmt.Errorf("%w: %v, and the newest one here is %d; install the version of Unio that has "+
		"written it, or restore a backup of this version", ErrVersion, version, format)
}

// checkFolder returns an error for a folder that has no database, but is not new either. Pebble
// would begin an empty one there, and delete the tables and logs that it finds.
func checkFolder(fs vfs.FS, dir string) error {
	if desc, err := pebble.Peek(dir, fs); err != nil || desc.Exists {
		return err
	}
	names, err := fs.List(dir)
	slices.Sort(names)
	for _, name := range names {
		switch {
		case ofData.MatchString(name):
			return fmt.Errorf("%w: it has %s, but the file marker.manifest.* is missing; %s",
				ErrDamaged, name, ifDamaged)
		case !ofNewFolder.MatchString(name):
			err = fmt.Errorf("%w: it has the file %s; %s", ErrForeign, name, ifForeign)
		}
	}
	return err
}

var (
	ofData = regexp.MustCompile(`^\d+\.(sst|log|blob)$`)
	// what a system puts into an empty folder, and what Pebble writes before the database exists
	ofNewFolder = regexp.MustCompile(`^(\.|lost\+found$|System Volume Information$|\$RECYCLE\.BIN$|` +
		`desktop\.ini$|LOCK$|MANIFEST-|marker\.|temporary\.)`)
)
