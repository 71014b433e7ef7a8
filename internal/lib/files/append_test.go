package files

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// strictFile is a file that is open for appending.
type strictFile struct{ *os.File }

// Truncate refuses as Windows does with a handle for appending. Wine allows it.
func (f strictFile) Truncate(size int64) error {
	if runtime.GOOS == "windows" {
		return os.ErrPermission
	}
	return f.File.Truncate(size)
}

func TestAnAppendThatDoesNotFitLeavesNothing(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "users"), "old\n")
	// The cleanup of TempDir fails under Wine 8 unless nothing is left.
	defer os.Remove(filepath.Dir(path))
	defer os.Remove(path)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteString("half a li")
	err = errors.Join(err, TakeBack(strictFile{f}, int64(len("old\n"))), f.Close())
	if text := string(testenv.ReadFile(t, path)); err != nil || text != "old\n" {
		t.Errorf("the file has %q: %v", text, err)
	}
}
