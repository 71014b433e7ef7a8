// Package integrity finds damage in the folder of a Pebble database, and salvages what is left.
//
// Pebble reads its manifest and its newest write-ahead log up to the first record that is not
// whole, because a power cut leaves such an end. It cannot tell that from a file that was damaged
// later, and then it deletes the tables that it does not know of. So a Tracker notes in the file
// PROGRESS how much of each file was synced, and Open refuses a folder that is behind that.
package integrity

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Damage is the error for files that are not as they were written.
type Damage struct{ Err error }

func (d Damage) Error() string { return d.Err.Error() }
func (d Damage) Unwrap() error { return d.Err }

func damagef(text string, args ...any) error { return Damage{fmt.Errorf(text, args...)} }

// Options say how Open checks a database.
type Options struct {
	// Whole has all tables checked, and not only the first GiB.
	Whole bool
	// Ingests reports whether tables may have been ingested, which takes sequence numbers that are
	// in no log. nil: never.
	Ingests func(pebble.Reader) bool
}

// Open checks the database in a folder, and opens it for reading. It writes nothing, and takes no
// lock. The error may be a Damage, or wrap format.ErrNewer.
func Open(fsys vfs.FS, dir string, o Options) (*pebble.DB, *Folder, error) {
	f, err := examineWhole(fsys, dir)
	if err != nil {
		return nil, nil, err
	}
	db, err := openToRead(cutLog{fsys, f}, dir)
	if err != nil {
		return nil, nil, err
	}
	if len(f.gaps) > 0 && (o.Ingests == nil || !o.Ingests(db)) {
		return nil, nil, errors.Join(f.gaps[0], db.Close())
	}
	if err := checkTables(fsys, dir, db, o.Whole); err != nil {
		return nil, nil, errors.Join(err, db.Close())
	}
	return db, f, nil
}

// examineWhole is examine for a folder that must not be damaged.
func examineWhole(fsys vfs.FS, dir string) (*Folder, error) {
	f, err := examine(fsys, dir)
	if err == nil && len(f.damage) > 0 {
		return nil, f.damage[0]
	}
	return f, err
}

// cutLog is a file system in which the newest log ends with its last whole chunk. Pebble would
// search a torn one for a flipped bit, which can take a second.
type cutLog struct {
	vfs.FS
	f *Folder
}

// Open implements vfs.FS.
func (c cutLog) Open(path string, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.Open(path, o...)
	if n := len(c.f.whole); err == nil && n > 1 && c.f.whole[n-1].name == c.PathBase(path) {
		return cutFile{f, io.LimitReader(f, c.f.whole[n-1].size)}, nil
	}
	return f, err
}

type cutFile struct {
	vfs.File
	r io.Reader
}

// Read implements vfs.File.
func (f cutFile) Read(p []byte) (int, error) { return f.r.Read(p) }

// Retry repeats a check that fails, because a broker that has the database open may have replaced
// a file meanwhile. It returns the last error.
func Retry(check func() error) (err error) {
	for range 5 {
		if err = check(); err == nil {
			break
		}
	}
	return err
}

// CheckInUse returns the damage to the manifest or the logs of a database that may be written
// meanwhile.
func CheckInUse(fsys vfs.FS, dir string) error {
	return Retry(func() error {
		_, err := examineWhole(fsys, dir)
		return err
	})
}

// Check is Open without the database. It returns nothing for a folder that is missing or has no
// data yet.
func Check(fsys vfs.FS, dir string) (*Folder, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	synced, _ := readProgress(fsys, dir) // Open reports the error
	for _, e := range synced {
		names = append(names, e.name)
	}
	if err != nil || !slices.ContainsFunc(names, func(name string) bool {
		return logNumber(name) != 0 || strings.HasSuffix(name, tableSuffix)
	}) {
		return nil, err
	}
	db, f, err := Open(fsys, dir, Options{})
	if err != nil {
		return nil, err
	}
	return f, db.Close()
}

func openToRead(fsys vfs.FS, dir string) (*pebble.DB, error) {
	db, err := pebble.Open(dir, &pebble.Options{
		FS: unlocked{fsys}, ReadOnly: true, Logger: Silent{},
		// Without a listener Pebble panics. The read returns the error, too.
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	})
	if errors.Is(err, pebble.ErrDBNotPristine) {
		err = errors.New("the file marker.format-version.* is missing")
	}
	return db, asDamage(err)
}

// asDamage takes every error for damage that does not come from the system. Pebble does not mark
// all damage as such, for example not a table that is missing or too short.
func asDamage(err error) error {
	errno, ofSystem := errors.AsType[syscall.Errno](err)
	if err == nil || ofSystem && !errno.Is(fs.ErrNotExist) {
		return err
	}
	return Damage{err}
}

// unlocked is a file system on which Pebble does not lock the folder.
type unlocked struct{ vfs.FS }

// Lock implements vfs.FS.
func (unlocked) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// Silent ignores Pebble's messages. Pebble's functions also return the errors.
type Silent struct{}

// Infof implements pebble.Logger.
func (Silent) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (Silent) Errorf(string, ...any) {}

// Fatalf implements pebble.Logger. It panics.
func (Silent) Fatalf(text string, args ...any) { panic(fmt.Sprintf(text, args...)) }
