//go:build darwin || freebsd

package resources

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// hostMemory returns the bytes of the machine's memory, or 0 if it does not tell.
func hostMemory() uint64 {
	name := "hw.physmem"
	if runtime.GOOS == "darwin" {
		name = "hw.memsize"
	}
	bytes, _ := unix.SysctlUint64(name) // It is zero after an error.
	return bytes
}
