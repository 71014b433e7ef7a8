//go:build linux || darwin || freebsd

package files

import (
	"path/filepath"
	"syscall"
)

// VolumeSize returns the bytes of the file system that has a path, or would have it. It returns 0
// if the system does not tell.
func VolumeSize(path string) int64 {
	var fs syscall.Statfs_t
	for syscall.Statfs(path, &fs) != nil {
		parent := filepath.Dir(path)
		if parent == path {
			return 0
		}
		path = parent
	}
	return int64(fs.Blocks) * int64(fs.Bsize) //nolint:unconvert // The types differ by system.
}
