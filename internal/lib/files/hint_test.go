package files

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestErrorsOfTheFileSystemSayWhatHelps(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	missing := filepath.Join(dir, "missing", "file")
	_, err := os.Create(missing)
	for _, c := range []struct {
		err  error
		want string
	}{
		{err, "the folder " + filepath.Dir(missing) + " does not exist: mkdir -p " +
			filepath.Dir(missing)},
		{MayCreate(missing), "mkdir -p " + filepath.Dir(missing)},
		{
			&os.PathError{Op: "open", Path: "/etc/unio", Err: syscall.EROFS},
			"; this file system is read-only",
		},
		{&os.PathError{Op: "write", Path: "/x", Err: syscall.ENOSPC}, "; free some space"},
		{
			&os.PathError{Op: "open", Path: filepath.Join(dir, "x"), Err: syscall.ENOENT},
			"no such file or directory",
		},
	} {
		if got := Explain(c.err).Error(); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	if err := MayCreate(filepath.Join(dir, "new")); err != nil {
		t.Errorf("a file that can be created: %v", err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("MayCreate has created %v, %v", entries, err)
	}
}
