package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// fillDisk makes all writes of a process to its files fail, as on a full disk. Its log and its
// connections go on.
func fillDisk(p *os.Process) error {
	return unix.Prlimit(p.Pid, unix.RLIMIT_FSIZE, new(unix.Rlimit), nil)
}
