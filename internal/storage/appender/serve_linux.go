//go:build linux && (amd64 || arm64) && !race

package appender

import (
	"syscall"
	_ "unsafe" // The directive go:linkname needs it.
)

// The runtime keeps these two for packages outside of the standard library: go.dev/issue/67401.

//go:linkname enterSyscall runtime.entersyscallblock
func enterSyscall()

//go:linkname exitSyscall runtime.exitsyscall
func exitSyscall()

// serve is the thread. Between enterSyscall and exitSyscall the goroutine has no processor of the
// scheduler. So all that it calls must not grow the stack, allocate, store a pointer or panic.
//
//go:nosplit
//go:norace
func (a *Appender) serve() {
	enterSyscall()
	for {
		if !receive(a.requests) {
			continue // A signal has interrupted the read.
		}
		if a.job == nil {
			break
		}
		a.execute(a.job)
		send(a.responses)
	}
	exitSyscall()
}

// callDisk makes a system call that may wait. Its arguments must not point into a stack.
//
//go:nosplit
func callDisk(number, a1, a2, a3, a4, a5 uintptr) (uintptr, syscall.Errno) {
	result, _, errno := syscall.RawSyscall6(number, a1, a2, a3, a4, a5, 0)
	return result, errno
}
