package disk

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	versions "github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/storage/integrity"
)

// ErrVersion means that the folder was written by a version with another format.
var ErrVersion = errors.New("the store has a format that this version does not know")

// ErrOldFormat means that a Reader cannot read the folder yet. Open and Upgrade convert it.
var ErrOldFormat = errors.New(
	"the store has an old format: start the broker once, or run 'unio db upgrade'; " +
		"'unio db salvage' makes a converted copy")

// ErrForeign means that a folder has something else than a store.
var ErrForeign = errors.New("the folder is not a store of Unio")

// ErrDamaged means that the store's files are not as they were written. Acknowledged data might be
// missing, so the store is not opened.
var ErrDamaged = errors.New("the store is damaged")

// What an operator can do about an error.
const (
	ifForeign = "move it away, or set persistence_location to another folder"
	ifNewer   = "install the version of Unio that has written it, or restore an earlier backup"
	ifDamaged = "run 'unio db salvage' to copy what is readable, or move the folder away and run " +
		"'unio db restore', or in a cluster replace this node"
)

// The versions of the store's format. docs/formats.md says which build has written which.
const (
	firstFormat = 1
	hashFormat  = 2 // keys as in the current format, but in other shards
	format      = 3
)

// layout is the format that a store has.
type layout struct {
	version int  // 0: the store is new
	marked  bool // it has firstFormatKey, with its version
	// The release of format 1 has taken the store for a new one, and has added keys of its own.
	mixed bool
	files *integrity.Folder // nil: they were not checked
}

// old reports whether the store must be converted before it can be used.
func (l layout) old() bool { return l.mixed || l.version != 0 && l.version < format }

// readLayout finds out the format of a store, and refuses one that this version cannot convert.
func readLayout(db pebble.Reader) (l layout, err error) {
	version, err := get(db, formatKey)
	if err != nil {
		return l, err
	}
	first, err := get(db, firstFormatKey)
	if err != nil {
		return l, err
	}
	l.marked = version != nil && bytes.Equal(first, version)
	byFirst := bytes.Equal(first, []byte{firstFormat})
	switch {
	case version == nil && byFirst:
		return layout{version: firstFormat}, nil
	case version == nil:
		return l, checkNoKeys(db)
	case len(version) != 1 || version[0] < hashFormat || version[0] > format:
		return l, unknownFormat(version)
	}
	if l.version = int(version[0]); byFirst {
		strays, err := strayKeys(db)
		if l.mixed = len(strays) > 0; l.mixed || err != nil {
			return l, err
		}
	}
	return l, checkKinds(db)
}

// checkNoKeys returns an error if a database without a format is not empty.
func checkNoKeys(db pebble.Reader) error {
	it, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	switch {
	case !it.First():
	case checkKinds(db) == nil || likeFirst(db):
		err = fmt.Errorf("%w: the key with its format is missing; %s", ErrDamaged, ifDamaged)
	default:
		err = fmt.Errorf("%w: it has the database of another program; %s", ErrForeign, ifForeign)
	}
	return errors.Join(err, it.Close())
}

// likeFirst reports whether all keys of a database begin with a kind, as in format 1.
func likeFirst(db pebble.Reader) bool {
	kinds := append(ofSession[:],
		kindState, kindSession, kindBody, kindRetained, kindGarbage, kindValue)
	it, err := db.NewIter(nil)
	if err != nil {
		return false
	}
	ok := it.First()
	for ok && len(it.Key()) > 0 && slices.Contains(kinds, it.Key()[0]) {
		ok = it.SeekGE([]byte{it.Key()[0] + 1})
	}
	return it.Close() == nil && !ok
}

// checkNoTables returns an error if the folder of an empty database has a table, which Pebble would
// delete.
func checkNoTables(fs vfs.FS, dir string) error {
	return eachFile(fs, dir, func(name string) error {
		if !strings.HasSuffix(name, ".sst") {
			return nil
		}
		return fmt.Errorf("%w: it has %s, but its MANIFEST lists no data; %s",
			ErrDamaged, name, ifDamaged)
	})
}

// checkKinds checks the first key of each kind in each shard. Cursors check the others.
func checkKinds(db pebble.Reader) error {
	it, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; {
		key := it.Key()
		if k := string(key); k == string(formatKey) || k == string(firstFormatKey) ||
			k == string(fenceKey) {
			ok = it.Next()
		} else if err = checkKey(key); err == nil {
			ok = it.SeekGE([]byte{key[0], key[1] + 1})
		}
	}
	return errors.Join(err, it.Close())
}

// mark adds the keys that say the format to a batch.
func mark(b *pebble.Batch) error {
	version := []byte{format}
	return errors.Join(b.Set(formatKey, version, nil), b.Set(fenceKey, nil, nil),
		b.Set(firstFormatKey, version, nil))
}

// markFolder calls mark for a store that no process has open.
func markFolder(dir string) error {
	db, err := pebble.Open(dir, &pebble.Options{
		FS: &syncFS{FS: vfs.Default, now: true}, Logger: integrity.Silent{},
	})
	if err != nil {
		return err
	}
	return errors.Join(markDatabase(db), db.Close())
}

func markDatabase(db *pebble.DB) error {
	b := db.NewBatch()
	return errors.Join(mark(b), b.Commit(pebble.Sync), b.Close())
}

// unknownFormat returns the error for a store of a newer program.
func unknownFormat(version []byte) error {
	found := fmt.Sprintf("%x", version)
	if len(version) == 1 {
		found = fmt.Sprint(version[0])
	}
	return fmt.Errorf("%w: it has format %s, and this version reads 1 to %d; %s",
		ErrVersion, found, format, ifNewer)
}

// newerLibrary turns an error about the files of a newer release into ErrVersion. Pebble has no
// value for its own.
func newerLibrary(err error) error {
	if errors.Is(err, versions.ErrNewer) {
		return fmt.Errorf("%w: %w", ErrVersion, err)
	}
	if err != nil && strings.Contains(err.Error(), "unknown format major version") {
		return fmt.Errorf("%w: %w; %s", ErrVersion, err, ifNewer)
	}
	return err
}

// checkFolder returns an error for a folder that has no database, but is not new either. Pebble
// would begin an empty one there, and delete the tables and logs that it finds.
func checkFolder(fs vfs.FS, dir string) error {
	if swapping(fs, dir) {
		return nil
	}
	if is, err := hasDatabase(fs, dir); err != nil || is {
		return err
	}
	if err := checkReplaced(fs, dir); err != nil {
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
	if err != nil {
		return err
	}
	_, err = integrity.Check(fs, dir) // PROGRESS may know of a log
	return corrupt(newerLibrary(err))
}

// checkReplaced returns an error if a process has ended between the two renames of putInPlace. Then
// there is no store in dir, but it must not begin empty.
func checkReplaced(fs vfs.FS, dir string) error {
	parent := fs.PathDir(dir)
	names, _ := fs.List(parent) // the broker's user need not be able to list it
	for _, name := range names {
		if strings.HasPrefix(name, fs.PathBase(dir)+newInfix) &&
			strings.HasSuffix(name, oldSuffix) {
			return fmt.Errorf("%w: a command that replaces it was interrupted; remove %s if it "+
				"is an empty folder, rename %s to %[2]s, and run the command again",
				ErrDamaged, dir, fs.PathJoin(parent, name))
		}
	}
	return nil
}

var (
	ofData = regexp.MustCompile(`^\d+\.(sst|log|blob)$`)
	// What a system puts into an empty folder, and what is written before the database exists. On a
	// full disk that is also the socket, and the files in which the server's other parts keep their
	// history and the mark of a running process.
	ofNewFolder = regexp.MustCompile(`^(\.|lost\+found$|System Volume Information$|\$RECYCLE\.BIN$|` +
		`desktop\.ini$|LOCK$|PROGRESS$|MANIFEST-|marker\.|temporary\.|backup\.sock$|history|` +
		`running\.json|alerts\.json|last-seen\.json|problems\.journal|events\.journal|` +
		`crash-report-)`)
)
