package files

import (
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestLockExcludesOnlyOtherCallersOfLock(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "users"), "old")
	// This is the descriptor of a script that has run "exec 9>>users; flock 9".
	script, err := unix.Open(path, unix.O_WRONLY|unix.O_APPEND, 0)
	if err = errors.Join(err, unix.Flock(script, unix.LOCK_EX)); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(script)
	unlock, ok := tryLock(path)
	if !ok {
		t.Fatal("the lock of the script is in the way")
	}
	if _, ok := tryLock(path); ok {
		t.Error("two callers have the lock")
	}
	unlock()
	unlock, ok = tryLock(path)
	if !ok {
		t.Fatal("the lock has stayed")
	}
	unlock()
}
