package disk_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store/disk"
)

// refused expects that Open refuses a folder, with an error that names it and has a text.
func refused(t *testing.T, dir string, want error, text string) {
	t.Helper()
	s, err := disk.Open(dir, disk.Options{})
	if err == nil {
		closed(t, s)
	}
	if !errors.Is(err, want) || !strings.Contains(err.Error(), dir) ||
		!strings.Contains(err.Error(), text) {
		t.Errorf("got %v; want %v, with the folder and %q", err, want, text)
	}
}

// withKey makes a database of Pebble with one key.
func withKey(t *testing.T, key, value string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	db, err := pebble.Open(dir, &pebble.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Set([]byte(key), []byte(value), nil), db.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestAForeignFolderIsRefused(t *testing.T) {
	t.Parallel()
	refused(t, withKey(t, "key", "value"), disk.ErrForeign, "persistence_location")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "letter.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, dir, disk.ErrForeign, "letter.txt")
	if all, err := os.ReadDir(dir); len(all) != 1 || err != nil {
		t.Errorf("the folder has %v, %v", all, err)
	}
}

func TestTheRootOfANewVolumeIsNotForeign(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	s, err := disk.Open(dir, disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	closed(t, s)
}

func TestAFormatFromTheFutureIsRefused(t *testing.T) {
	t.Parallel()
	refused(t, withKey(t, "\x00\x00", "\x63"), disk.ErrVersion, "install the version")
}

// A copy may lack the empty file that names the list of tables. A new store would delete the data.
func TestAStoreWithoutItsMarkerIsNotNew(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	if err := disk.Import(dir, sample(), disk.NewFolder{}); err != nil {
		t.Fatal(err)
	}
	markers, err := filepath.Glob(filepath.Join(dir, "marker.*"))
	for _, name := range markers {
		err = errors.Join(err, os.Remove(name))
	}
	if err != nil {
		t.Fatal(err)
	}
	refused(t, dir, disk.ErrDamaged, "unio db restore")
}
