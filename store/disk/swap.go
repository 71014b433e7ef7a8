package disk

import (
	"errors"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// An upgrade replaces a database inside its folder. The folder itself cannot be renamed: it may be
// the root of a volume, and the broker's user may have no right to write beside it.
//
// The new database is built in stagingName, which becomes readyName when it is checked. A folder
// has a database as long as it has Pebble's manifest marker. swap removes the old marker first, and
// adds the new one last. So after a crash the folder has the whole old database, the whole new one,
// or none, and only in the last case readyName is needed.
const (
	stagingName    = "upgrade.tmp"
	readyName      = "upgrade.ready"
	manifestMarker = "marker.manifest."
)

var ofDatabase = regexp.MustCompile(
	`^(\d+\.(sst|log|blob)|(MANIFEST|OPTIONS)-\d+|(marker|temporary)\..*)$`)

// databaseFiles returns the names of Pebble's files in a folder, in order.
func databaseFiles(fsys vfs.FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(n string) bool { return !ofDatabase.MatchString(n) }), err
}

func isReady(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(fsys.PathJoin(dir, readyName))
	return err == nil
}

// swap replaces the database in dir by the one in its folder stagingName.
func swap(fsys vfs.FS, dir string) error {
	staging := fsys.PathJoin(dir, stagingName)
	if err := syncNames(fsys, staging); err != nil {
		return err
	}
	if err := fsys.Rename(staging, fsys.PathJoin(dir, readyName)); err != nil {
		return err
	}
	if err := syncNames(fsys, dir); err != nil {
		return err
	}
	if err := removeFiles(fsys, dir, true); err != nil {
		return err
	}
	return finishSwap(fsys, dir)
}

// finishSwap completes a swap that has removed the old database, and removes what an upgrade has
// left. It does nothing in other folders.
func finishSwap(fsys vfs.FS, dir string) error {
	if isReady(fsys, dir) {
		is, err := hasDatabase(fsys, dir)
		if err == nil && !is {
			err = removeFiles(fsys, dir, false)
			for _, markers := range [...]bool{false, true} {
				if err == nil {
					err = linkFiles(fsys, dir, markers)
				}
			}
		}
		if err == nil { // a folder with this name is always complete
			err = fsys.Rename(fsys.PathJoin(dir, readyName), fsys.PathJoin(dir, stagingName))
		}
		if err == nil {
			err = syncNames(fsys, dir)
		}
		if err != nil {
			return err
		}
	}
	return fsys.RemoveAll(fsys.PathJoin(dir, stagingName))
}

// removeFiles removes the manifest markers of a database, the oldest first, or its other files.
func removeFiles(fsys vfs.FS, dir string, markers bool) error {
	return withFiles(fsys, dir, dir, markers, func(name string) error {
		if err := fsys.Remove(fsys.PathJoin(dir, name)); err != nil || !markers {
			return err
		}
		return syncNames(fsys, dir) // an older marker must not outlive a newer one
	})
}

// linkFiles gives dir the manifest markers of the database in readyName, or its other files.
func linkFiles(fsys vfs.FS, dir string, markers bool) error {
	ready := fsys.PathJoin(dir, readyName)
	return withFiles(fsys, ready, dir, markers, func(name string) error {
		return vfs.LinkOrCopy(fsys, fsys.PathJoin(ready, name), fsys.PathJoin(dir, name))
	})
}

// withFiles calls change for the manifest markers in from, or for its other files. Then it syncs
// the folder that has changed.
func withFiles(fsys vfs.FS, from, changed string, markers bool, change func(string) error) error {
	names, err := databaseFiles(fsys, from)
	for _, name := range names {
		if err == nil && strings.HasPrefix(name, manifestMarker) == markers {
			err = change(name)
		}
	}
	if err != nil {
		return err
	}
	return syncNames(fsys, changed)
}

// syncNames forces the names in a folder to the disk. On Windows this is not possible.
func syncNames(fsys vfs.FS, dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := fsys.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
