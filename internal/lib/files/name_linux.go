package files

import (
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// pathEntry is the file at a path. If the file is a link, it is the link itself, not its target. It
// stays the same even if another file replaces it.
type pathEntry struct{ f *os.File }

func openEntry(path string) (*pathEntry, error) {
	f, err := os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	return &pathEntry{f}, nil
}

func (n *pathEntry) close() { _ = n.f.Close() } // nothing was written

func (n *pathEntry) stat() (fs.FileInfo, error) { return n.f.Stat() }

// target returns the path that a link leads to.
func (n *pathEntry) target() (string, error) {
	text := make([]byte, unix.PathMax)
	length, err := unix.Readlinkat(int(n.f.Fd()), "", text)
	if err != nil {
		return "", &os.PathError{Op: "readlink", Path: n.f.Name(), Err: err}
	}
	return linkTarget(n.f.Name(), string(text[:length])), nil
}

func (n *pathEntry) chown(uid, gid int) error {
	if err := unix.Fchownat(int(n.f.Fd()), "", uid, gid, unix.AT_EMPTY_PATH); err != nil {
		return &os.PathError{Op: "chown", Path: n.f.Name(), Err: err}
	}
	return nil
}

// chmod works for an entry that is no link. Its name below /proc leads to the open file itself.
func (n *pathEntry) chmod(mode fs.FileMode) error {
	return os.Chmod("/proc/self/fd/"+strconv.Itoa(int(n.f.Fd())), mode)
}
