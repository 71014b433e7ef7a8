//go:build unix

package stream

import (
	"fmt"
	"syscall"
)

// inodeOf returns a number that a renamed file keeps, and a copy does not.
func inodeOf(path string) string {
	var stat syscall.Stat_t
	_ = syscall.Stat(path, &stat) // The number is 0 then, which no file has.
	return fmt.Sprintf("%016x", stat.Ino)
}
