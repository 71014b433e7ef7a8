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
