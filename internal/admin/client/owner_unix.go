//go:build unix

package client

import (
	"io/fs"
	"os"
	"syscall"
)

// isOwn reports whether a folder belongs to the user of this process, or to root, and not every
// user can write there. The folder of a service manager may belong to root.
func isOwn(info fs.FileInfo) bool {
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && (int(s.Uid) == os.Geteuid() || s.Uid == 0) && info.Mode().Perm()&0o002 == 0
}
