//go:build !linux

package files

import (
	"io/fs"
	"os"
)

// pathEntry is the file at a path. If the file is a link, it is the link itself, not its target.
type pathEntry struct{ path string }

func openEntry(path string) (*pathEntry, error) {
	n := &pathEntry{path}
	_, err := n.stat()
	return n, err
}

func (n *pathEntry) close() {}

func (n *pathEntry) stat() (fs.FileInfo, error) { return os.Lstat(n.path) }

// target returns the path that a link leads to.
func (n *pathEntry) target() (string, error) {
	text, err := os.Readlink(n.path)
	return linkTarget(n.path, text), err
}

func (n *pathEntry) chown(uid, gid int) error { return os.Lchown(n.path, uid, gid) }

func (n *pathEntry) chmod(mode fs.FileMode) error { return os.Chmod(n.path, mode) }
