package simdisk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/files"
)

// nameChange says that a name was given to a file, or taken from it, and that its folder has not
// been synced since. Removals are among them, because a journal keeps their order: a power cut
// cannot both lose a new file and keep the later removal of the one that it replaces.
type nameChange struct {
	name        string
	renamedFrom string      // It is empty unless the change was a rename.
	former      *formerFile // It is nil if the name was unused before.
}

// formerFile is a file that was removed or replaced.
type formerFile struct {
	content  []byte
	unsynced []write
}

// changeName calls a function that gives a name to a file, or removes it, and notes how to undo
// that. The caller has the lock of the disk.
func (m *Mount) changeName(path, renamedFrom string, change func() error) error {
	c := &nameChange{name: m.nameOf(path), renamedFrom: renamedFrom}
	if content, err := files.Read(path, files.MaxUsers); err == nil {
		c.former = &formerFile{content: content}
		if state := m.files[c.name]; state != nil {
			c.former.unsynced = slices.Clone(state.unsynced)
		}
	}
	if err := change(); err != nil {
		return err
	}
	delete(m.files, c.name)
	m.unsyncedNames = append(m.unsyncedNames, c)
	return nil
}

// undoName takes a change of a name out of the files that were copied into this Mount.
func (m *Mount) undoName(c *nameChange) error {
	path := filepath.Join(m.dir, c.name)
	var err error
	if c.renamedFrom == "" {
		err = os.RemoveAll(path)
	} else {
		err = m.moveFile(path, filepath.Join(m.dir, c.renamedFrom))
	}
	delete(m.files, c.name)
	if err == nil && c.former != nil {
		err = os.WriteFile(path, c.former.content, 0o600)
	}
	if errors.Is(err, fs.ErrNotExist) { // The folder was removed later.
		return nil
	}
	if err != nil || c.former == nil {
		return err
	}
	state := &fileState{size: int64(len(c.former.content))}
	m.files[c.name] = state
	return state.undo(path, lostOf(m.disk, c.former.unsynced))
}

// moveFile renames a file together with its state.
func (m *Mount) moveFile(old, path string) error {
	if err := os.Rename(old, path); err != nil {
		return err
	}
	m.moveState(old, path)
	return nil
}

func (m *Mount) moveState(old, path string) {
	if state := m.files[m.nameOf(old)]; state != nil {
		delete(m.files, m.nameOf(old))
		m.files[m.nameOf(path)] = state
	}
}

// folder is a folder that is open to be synced.
type folder struct {
	vfs.File
	mount *Mount
	path  string
}

// Sync implements vfs.File. It does not cover the changes that come while it waits.
func (f *folder) Sync() error {
	m := f.mount
	m.disk.mu.Lock()
	covered := slices.Clone(m.unsyncedNames)
	m.disk.mu.Unlock()
	return m.sync(f.path, func() {
		m.unsyncedNames = slices.DeleteFunc(m.unsyncedNames, func(c *nameChange) bool {
			isInFolder := filepath.Join(m.dir, filepath.Dir(c.name)) == f.path
			return isInFolder && slices.Contains(covered, c)
		})
	})
}

// SyncData implements vfs.File.
func (f *folder) SyncData() error { return f.Sync() }
