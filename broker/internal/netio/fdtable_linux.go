package netio

import (
	"sync"
	"syscall"

	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// A tableGrower enlarges the kernel's table of descriptors before connections need that.
//
// Linux doubles the table within the call that finds it full. In a process with several threads,
// that call then sleeps for 10 ms or more, until no other core can be using the old table. Accept
// does not give up its processor for its system calls, so all clients would wait with it.
type tableGrower struct {
	size    int // The table has this many descriptors, or will soon.
	growing sync.WaitGroup
}

const (
	// firstTableSize costs the kernel 32 kB.
	firstTableSize = 4096
	// tableGrowth is the factor by which the table grows when half of it is in use.
	tableGrowth = 4
)

// note begins the next growth if a descriptor that the system has returned is high enough. socket
// is any socket of the process. Calls must not overlap.
func (g *tableGrower) note(fd int, socket syscall.RawConn) {
	if fd < g.size/2 {
		return
	}
	size := max(firstTableSize, g.size)
	for fd >= size/2 {
		size *= tableGrowth
	}
	g.size = size
	g.growing.Go(func() {
		highest := min(size, int(resources.OpenFiles())) - 1
		_ = socket.Control(func(old uintptr) { // After an error, the table grows when it is full.
			copied, _, errno := syscall.Syscall(
				syscall.SYS_FCNTL, old, syscall.F_DUPFD_CLOEXEC, uintptr(highest))
			if errno == 0 {
				_ = sysClose(int(copied))
			}
		})
	})
}
