//go:build linux || darwin || freebsd

package files

import (
	"errors"
	"os"
	"syscall"
)

// tryLock is one attempt of Lock.
func tryLock(path string) (unlock func(), ok bool) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return func() {}, true
	}
	unlock = func() { _ = f.Close() } // Nothing was written.
	err = lockOpen(f)
	if errors.Is(err, syscall.EWOULDBLOCK) ||
		err == nil && (!hasName(f, path) || HasWriter(path)) {
		unlock()
		return nil, false
	}
	return unlock, true
}

// hasName reports whether nobody has replaced an open file.
func hasName(f *os.File, path string) bool {
	opened, err := f.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(path)
	return err == nil && os.SameFile(opened, named)
}
