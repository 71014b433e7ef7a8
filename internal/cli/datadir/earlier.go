package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/store/disk"
)

// maxOpened is how many stores WithData looks into, because each one delays the start.
const maxOpened = 10

// Earlier are default folders that other starts have left.
type Earlier []candidate

// WithData returns the first of the folders that has data. If there is none, it returns the first
// one that this user may not read, and false. Otherwise it returns "". A folder of the same
// configuration comes before all others, also if it cannot be read.
func (e Earlier) WithData() (dir string, isCertain bool) {
	for _, c := range e[:min(len(e), maxOpened)] {
		switch err := findData(storeIn(c.dir)); {
		case errors.Is(err, disk.ErrNotEmpty):
			return c.dir, true
		case errors.Is(err, fs.ErrPermission) && c.isOwn:
			return c.dir, false
		case errors.Is(err, fs.ErrPermission) && dir == "":
			dir = c.dir
		}
	}
	return dir, false
}

// findData returns an error that wraps disk.ErrNotEmpty if a store has data.
func findData(store string) error {
	r, err := disk.Glance(store)
	if err != nil {
		return err
	}
	return errors.Join(cluster.FindData(r), r.Close())
}

// storeIn returns the path of the store in a default folder.
func storeIn(dir string) string {
	cfg := config.Default()
	cfg.PersistByDefault(dir)
	return cfg.StorePath()
}

type candidate struct {
	dir     string
	written time.Time
	isOwn   bool // It is of the same configuration.
}

// ListEarlier returns the default folders, except the one that a configuration uses. Its own
// default comes first, and then the one that was written last. Call it before the process gives up
// root, who can list those of other users.
func ListEarlier(cfg *config.Config) (all Earlier) {
	var dirs []string
	if dir := os.Getenv(Variable); dir != "" {
		dirs = append(dirs, dir)
	}
	for _, parent := range parents(cfg) {
		entries, _ := os.ReadDir(parent) // Most of the parents do not exist.
		for _, e := range entries {
			if e.IsDir() {
				dirs = append(dirs, filepath.Join(parent, e.Name()))
			}
		}
	}
	inUse, _ := os.Stat(cfg.StorePath()) // SameFile is false for nil.
	ownName, storeName := nameOf(cfg), filepath.Base(storeIn("."))
	for _, dir := range dirs {
		info, err := os.Stat(filepath.Join(dir, storeName))
		if errors.Is(err, fs.ErrPermission) {
			info, err = os.Stat(dir)
		}
		if err != nil || cfg.Persistence && os.SameFile(info, inUse) {
			continue
		}
		c := candidate{dir: dir, written: info.ModTime()}
		if filepath.Base(dir) == ownName {
			c.written, c.isOwn = time.Now(), true
		}
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b candidate) int { return b.written.Compare(a.written) })
	return all
}
