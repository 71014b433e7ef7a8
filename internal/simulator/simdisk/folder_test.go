package simdisk

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// changeNames makes four changes of names, and syncs the content of each file.
func changeNames(t *testing.T, m *Mount) {
	t.Helper()
	path := func(name string) string { return filepath.Join(m.Dir(), name) }
	f, err := m.Create(path("new"), "")
	must(t, err)
	_, err = f.Write([]byte("later"))
	must(t, errors.Join(err, f.Sync(), f.Close()))
	must(t, m.Rename(path("new"), path("file")))
	must(t, m.Link(path("file"), path("link")))
	must(t, m.Remove(path("file")))
}

// listFiles returns the files at the top of a Mount, each as NAME=CONTENT.
func listFiles(t *testing.T, m *Mount) string {
	t.Helper()
	entries, err := os.ReadDir(m.Dir())
	must(t, err)
	var all []string
	for _, e := range entries {
		if !e.IsDir() {
			content, err := os.ReadFile(filepath.Join(m.Dir(), e.Name()))
			must(t, err)
			all = append(all, e.Name()+"="+string(content))
		}
	}
	return strings.Join(all, " ")
}

func TestAPowerCutUndoesTheLastChangesOfNamesUnlessTheirFolderWasSynced(t *testing.T) {
	afterEachChange := []string{
		"file=later", "file=later link=later", "file=synced", "file=synced new=later", "link=later",
	}
	for name, c := range map[string]struct {
		syncedFolder string
		powerCut     bool
		want         []string
	}{
		"a kill":                   {"other", false, []string{"link=later"}},
		"a sync of their folder":   {".", true, []string{"link=later"}},
		"a sync of another folder": {"other", true, afterEachChange},
	} {
		outcomes := make(map[string]bool)
		for seed := range uint64(60) {
			withFile(t, seed, func(t *testing.T, d *Disk, _ vfs.File) {
				m := d.Mount()
				must(t, m.MkdirAll(filepath.Join(m.Dir(), "other"), 0o700))
				changeNames(t, m)
				syncFolder(t, m, c.syncedFolder)
				must(t, d.Detach(c.powerCut))
				outcomes[listFiles(t, d.Mount())] = true
			})
		}
		if got := slices.Sorted(maps.Keys(outcomes)); !slices.Equal(got, c.want) {
			t.Errorf("%s leaves %q, want %q", name, got, c.want)
		}
	}
}

func TestNoFileKeepsItsRealDate(t *testing.T) {
	withFile(t, 1, func(t *testing.T, d *Disk, _ vfs.File) {
		must(t, d.Detach(true))
		must(t, d.ResetDates())
		info, err := os.Stat(filepath.Join(d.Mount().Dir(), "file"))
		must(t, err)
		if !info.ModTime().Equal(fileDate) {
			t.Errorf("the file is of %v", info.ModTime())
		}
	})
}
