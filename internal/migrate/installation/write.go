package installation

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/internal/lib/files"
)

// CheckFree returns an error if something is in the way of the plan, and will not be renamed.
func (p *Plan) CheckFree() error {
	var errs []error
	for _, path := range p.InTheWay() {
		if !slices.Contains(p.old, path) {
			errs = append(errs, fmt.Errorf("%s already exists; --replace renames it",
				path))
		}
	}
	return errors.Join(errs...)
}

// InTheWay returns the files that exist where the plan has one, and the folders for included files
// that are not empty. The broker would read the files in them, too.
func (p *Plan) InTheWay() []string {
	var paths []string
	for _, dir := range p.Folders {
		if entries, err := os.ReadDir(dir); err == nil && len(entries) > 0 {
			paths = append(paths, dir)
		}
	}
	for _, f := range p.Files {
		for _, path := range []string{f.Path, f.Link} {
			if exists(path) && !slices.Contains(paths, filepath.Dir(path)) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// SetAside makes Write rename what exists at path, so that something new can take its place.
func (p *Plan) SetAside(path string) {
	if exists(path) {
		p.old = append(p.old, path)
		p.Notes = append(p.Notes, path+" is there already, and gets the name "+oldName(path))
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// oldName returns an unused name for what exists at path.
func oldName(path string) string {
	for name, n := path+".old", 2; ; name, n = fmt.Sprintf("%s.old-%d", path, n), n+1 {
		if !exists(name) {
			return name
		}
	}
}

// Write creates the folders and the files. owner is the broker's user, nil for the user of the
// process. If anything fails, what was created is removed again. undo does the same later.
func (p *Plan) Write(owner *files.Owner) (undo func(), err error) {
	p.finish()
	w := &writer{owner: owner, renamed: map[string]string{}}
	undo = func() {
		for _, path := range slices.Backward(w.made) {
			_ = os.Remove(path) // a folder stays if there is something else in it
		}
		for path, name := range w.renamed {
			_ = os.Rename(name, path)
		}
	}
	for _, path := range p.old {
		name := oldName(path)
		if err := os.Rename(path, name); err != nil {
			undo()
			return undo, err
		}
		w.renamed[path] = name
	}
	for _, dir := range append([]string{p.To.Config}, p.Folders...) {
		w.folder(dir, false)
	}
	for _, dir := range []string{p.To.Data, p.To.Log} {
		w.folder(dir, true)
	}
	for _, f := range p.Files {
		w.file(f)
		w.link(f)
	}
	if w.err != nil {
		undo()
	}
	return undo, w.err
}

// writer creates files and folders until the first error.
type writer struct {
	owner   *files.Owner
	renamed map[string]string // the new names of what was there, by the old ones
	made    []string
	err     error
}

// folder creates a folder, and those above it, if they do not exist. If the broker creates files in
// it, it gets the folder.
func (w *writer) folder(dir string, give bool) {
	if _, err := os.Stat(dir); w.err != nil || err == nil {
		return
	}
	if parent := filepath.Dir(dir); parent != dir {
		w.folder(parent, false)
	}
	if w.err != nil {
		return
	}
	if w.err = os.Mkdir(dir, 0o755); w.err != nil {
		return
	}
	w.made = append(w.made, dir)
	if give && w.owner != nil {
		w.err = files.Give(dir, *w.owner)
	}
}

func (w *writer) file(f File) {
	if w.err != nil {
		return
	}
	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		w.err = err
		return
	}
	w.made = append(w.made, f.Path)
	_, err = file.Write(f.Text)
	w.err = errors.Join(err, w.admit(file, f.Access), file.Sync(), file.Close())
}

func (w *writer) link(f File) {
	if w.err != nil || f.Link == "" {
		return
	}
	w.err = os.Symlink(f.Path, f.Link)
	if w.err == nil {
		w.made = append(w.made, f.Link)
	}
}

// admit lets others use a new file. The broker's user gets only what the broker changes: with the
// configuration, this user could make the next broker run as root.
func (w *writer) admit(file *os.File, access Access) error {
	switch {
	case access == Public:
		return file.Chmod(0o644)
	case w.owner == nil:
		return nil
	case access == Changed:
		return file.Chown(w.owner.UID, w.owner.GID)
	}
	return errors.Join(file.Chown(-1, w.owner.GID), file.Chmod(0o640))
}
