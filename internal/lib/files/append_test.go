package files

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// fullFile has room for two more bytes.
type fullFile struct{ *os.File }

func (f fullFile) Write(p []byte) (int, error) {
	n, _ := f.File.Write(p[:2])
	return n, syscall.ENOSPC
}

// Truncate refuses as Windows does with a handle for appending. Wine allows it.
func (f fullFile) Truncate(size int64) error {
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
	err = errors.Join(appendWhole(fullFile{f}, []byte("a new line\n")), f.Close())
	text := string(testenv.ReadFile(t, path))
	if !errors.Is(err, syscall.ENOSPC) || text != "old\n" {
		t.Errorf("the file has %q: %v", text, err)
	}
}
