//go:build darwin || freebsd

package files

import (
	"os"
	"syscall"
)

// lockOpen locks a file until f is closed. It returns EWOULDBLOCK if somebody else has the lock.
func lockOpen(f *os.File) error {
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
}
