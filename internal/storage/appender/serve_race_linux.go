//go:build linux && (amd64 || arm64) && race

package appender

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// serve is an ordinary goroutine in a build with the race detector. The counters of -cover call the
// detector, and only a goroutine that has a processor of the scheduler may do that.
//
//go:norace
func (a *Appender) serve() {
	var count [8]byte
	for {
		_, err := unix.Read(int(a.requests), count[:])
		if err != nil {
			continue // A signal has interrupted the read.
		}
		if a.job == nil {
			return
		}
		a.execute(a.job)
		send(a.responses)
	}
}

// callDisk makes a system call that may wait. Its arguments must not point into a stack.
func callDisk(number, a1, a2, a3, a4, a5 uintptr) (uintptr, syscall.Errno) {
	result, _, errno := syscall.Syscall6(number, a1, a2, a3, a4, a5, 0)
	return result, errno
}
