package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
)

// Parts of the names of the new folder, and of the one that it replaces.
const (
	newInfix  = ".new-"
	oldSuffix = ".old"
)

// build creates dir. It calls fill with a new folder next to dir. When everything in this folder is
// on the disk, build renames it to dir.
func (o *NewFolder) build(dir string, fill func(folder string) error) (err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if target, err := os.Readlink(dir); err == nil {
		return fmt.Errorf("%s is a link, which the new store would replace: name its target %s instead",
			dir, target)
	}
	old, err := lockOld(dir, o.Replace)
	if err != nil {
		return err
	}
	defer func() {
		if old != nil {
			err = errors.Join(err, old.Close())
		}
	}()
	parent := filepath.Dir(dir)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	folder, err := os.MkdirTemp(parent, filepath.Base(dir)+newInfix)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(folder))
		}
	}()
	if err := fill(folder); err != nil {
		return err
	}
	if err := o.finish(vfs.Default, folder); err != nil {
		return err
	}
	if err := syncFolder(folder); err != nil {
		return err
	}
	if old != nil && runtime.GOOS == "windows" { // Windows cannot rename a folder with an open file
		if err := old.Close(); err != nil {
			return err
		}
		old = nil
	}
	return putInPlace(folder, dir)
}

// finish notes how long the files of a new store are, and calls Finish.
func (o *NewFolder) finish(fsys vfs.FS, folder string) error {
	progress, err := integrity.Track(fsys, folder, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if progress.Close(); o.Finish == nil {
		return nil
	}
	return o.Finish(folder)
}

// lockOld locks the folder that already exists at dir, so that no broker opens it meanwhile. It
// returns nil if there is none, or an empty one.
func lockOld(dir string, replace bool) (*pebble.Lock, error) {
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !info.IsDir():
		return nil, fmt.Errorf("%s: expected a folder", dir)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, nil
	}
	if is, err := isStore(dir); !is && !errors.Is(err, ErrVersion) {
		return nil, errors.Join(fmt.Errorf("%s: %w: it is not a store at all", dir, ErrNotEmpty),
			err)
	}
	r, err := OpenReader(dir)
	if errors.Is(err, ErrInUse) || err != nil && !replace {
		return nil, err
	}
	if err != nil { // for example damaged, which is a reason to replace it
		return lockFolder(vfs.Default, dir)
	}
	empty, err := r.empty()
	if err == nil && !empty && !replace {
		err = fmt.Errorf("%s: %w", dir, ErrNotEmpty)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r.release()
}

// isStore reports whether the folder has a Pebble database, or gets one by finishSwap.
func isStore(dir string) (bool, error) {
	if swapping(vfs.Default, dir) {
		return true, nil
	}
	return hasDatabase(vfs.Default, dir)
}

func hasDatabase(fsys vfs.FS, dir string) (bool, error) {
	d, err := pebble.Peek(dir, fsys)
	return err == nil && d.Exists, newerLibrary(err)
}

// putInPlace renames folder to dir. It first renames an old dir, and removes it at the end.
func putInPlace(folder, dir string) error {
	old := folder + oldSuffix
	err := os.Rename(dir, old)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		old = ""
	case err != nil:
		return err
	}
	if err := os.Rename(folder, dir); err != nil {
		if old != "" {
			err = errors.Join(err, os.Rename(old, dir))
		}
		return err
	}
	if err := syncNames(vfs.Default, filepath.Dir(dir)); err != nil {
		return err
	}
	if old != "" {
		return os.RemoveAll(old)
	}
	return nil
}

// syncFolder forces a folder and the files in it to the disk.
func syncFolder(folder string) error {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !e.Type().IsRegular() {
			continue
		}
		f, err := os.OpenFile(filepath.Join(folder, e.Name()), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return syncNames(vfs.Default, folder)
}

// CheckEmpty checks whether Import and Restore would create dir without Replace. It returns nil if
// dir does not exist, is empty, or has an empty store. Otherwise the error wraps ErrNotEmpty or
// ErrInUse, or comes from reading.
func CheckEmpty(dir string) error {
	lock, err := lockOld(dir, false)
	if err != nil || lock == nil {
		return err
	}
	return lock.Close()
}
