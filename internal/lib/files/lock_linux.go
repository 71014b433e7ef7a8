package files

import (
	"os"

	"golang.org/x/sys/unix"
)

// lockedByte lies far beyond the end of each file. On CIFS a lock also keeps other descriptors from
// the bytes that it covers.
const lockedByte = 1 << 62

// lockOpen locks a file until f is closed. It returns EWOULDBLOCK if somebody else has the lock.
//
// It does not use flock(2), which a script may hold while it runs 'unio passwd'. An exclusive lock
// of a range would need a descriptor for writing, so it takes a shared one, and then asks whether
// it is the only holder.
func lockOpen(f *os.File) error {
	lock := unix.Flock_t{Type: unix.F_RDLCK, Start: lockedByte, Len: 1}
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lock); err != nil {
		return err
	}
	lock.Type = unix.F_WRLCK
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock); err != nil {
		return err
	}
	if lock.Type != unix.F_UNLCK {
		return unix.EWOULDBLOCK
	}
	return nil
}
