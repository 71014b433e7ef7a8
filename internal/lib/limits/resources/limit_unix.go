//go:build unix

package resources

import "syscall"

// OpenFiles returns the limit of this process. An operator may change it at any time.
func OpenFiles() Descriptors {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Cur > 1<<30 {
		return unlimited
	}
	return Descriptors(limit.Cur)
}

// lowestFree returns the descriptor that the next file would get.
func lowestFree() (uintptr, error) {
	syscall.ForkLock.RLock() // so that no child inherits it
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Dup(syscall.Stderr)
	if err != nil {
		return 0, err
	}
	return uintptr(fd), syscall.Close(fd)
}

// countOpen returns how many of the descriptors below a number are open.
func countOpen(below int) (n int) {
	var info syscall.Stat_t
	for fd := range below {
		if syscall.Fstat(fd, &info) == nil {
			n++
		}
	}
	return n
}
