package disk

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Move moves a store to a folder that does not exist yet, which may be on another volume. It calls
// locked first, when no broker can open the store any more. After a crash, at least one of the two
// folders has the whole store, and the new one has nothing less. The error may wrap ErrInUse.
func Move(from, to string, locked func() error) error {
	lock, err := lockStore(from, vfs.Default)
	if err != nil {
		return err
	}
	err = locked()
	if err == nil {
		err = renameOrCopy(from, to)
	}
	if err := errors.Join(err, lock.Close()); err != nil {
		return err
	}
	return os.RemoveAll(from)
}

func renameOrCopy(from, to string) error {
	if os.Rename(from, to) == nil {
		return syncNames(vfs.Default, filepath.Dir(to))
	}
	folder := to + newInfix + "moved"
	err := os.RemoveAll(folder) // A crash may have left it.
	if err == nil {
		err = copyStore(from, folder)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(folder))
	}
	return putInPlace(folder, to)
}

// copyStore copies a folder and syncs the copy. It leaves out sockets, and Pebble's lock file,
// because closing any descriptor of that file would release the lock.
func copyStore(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch {
		case e.IsDir():
			err = copyStore(source, target)
		case e.Type().IsRegular() && e.Name() != "LOCK":
			err = vfs.Copy(vfs.Default, source, target)
		}
		if err != nil {
			return err
		}
	}
	return syncFolder(to)
}
