//go:build unix

package files

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAnEditDuringAReplacementStays(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "users"), "old")
	before, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	// The owner of the new file is set between its write and its rename.
	edit := func(*os.File, int, int) error { return os.WriteFile(path, []byte("edited"), 0o600) }
	err = systemCalls{rename: os.Rename, chown: edit}.replaceUnchanged(path, []byte("new"), before)
	if text := string(testenv.ReadFile(t, path)); !errors.Is(err, ErrChanged) || text != "edited" {
		t.Errorf("the file has %q: %v", text, err)
	}
	before, _ = os.Stat(path)
	err = ReplaceUnchanged(path, []byte("new"), before)
	if text := string(testenv.ReadFile(t, path)); err != nil || text != "new" {
		t.Errorf("without an edit, the file has %q: %v", text, err)
	}
}

func TestAFileInAReadOnlyFolderIsOverwritten(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "users"), "older")
	refuse := func(string, string) error { return syscall.EROFS }
	err := systemCalls{rename: refuse, chown: (*os.File).Chown}.replace(path, []byte("new"))
	if text := string(testenv.ReadFile(t, path)); err != nil || text != "new" {
		t.Errorf("the file has %q: %v", text, err)
	}
}

// fileOnFullDisk cannot grow by more than one byte.
type fileOnFullDisk struct {
	*os.File
	limit int64
}

func (f fileOnFullDisk) WriteAt(data []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(data[:min(int64(len(data)), f.limit-offset)], offset)
	if n < len(data) {
		err = syscall.ENOSPC
	}
	return n, err
}

func TestAFullDiskLeavesAnOverwrittenFileAsItWas(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "users"), "old")
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	err = writeOver(fileOnFullDisk{f, 4}, []byte("new and longer"), 3)
	if text := string(testenv.ReadFile(t, path)); !errors.Is(err, syscall.ENOSPC) || text != "old" {
		t.Errorf("the file has %q: %v", text, err)
	}
}

func TestAFileIsPrivateIfOnlyItsOwnerCanHaveWrittenIt(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "unio.conf")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	me := os.Geteuid()
	if IsPrivateTo(path, me+1) || IsPrivateTo(link(t, path), me) {
		t.Error("the file of another user, or a link, is private")
	}
	for mode, want := range map[os.FileMode]bool{0o644: true, 0o664: false, 0o646: false} {
		if err := os.Chmod(path, mode); err != nil || IsPrivateTo(path, me) != want {
			t.Errorf("with the mode %o, expected %v: %v", mode, want, err)
		}
	}
}
