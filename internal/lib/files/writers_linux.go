package files

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// hasWriter reports whether any process may write to the file of f. The system refuses a lease for
// reading then. It tells that only to the owner of the file, and to root.
func hasWriter(f *os.File) bool {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // Closing ends it, too.
	}
	return errors.Is(err, unix.EAGAIN) && isLocal(f)
}

// isLocal reports whether a file is not on a network file system, where a lease is also refused for
// other reasons.
func isLocal(f *os.File) bool {
	var volume unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &volume) != nil {
		return false
	}
	switch uint32(volume.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC:
		return false
	}
	return true
}

// HasWriter reports whether a process is known to have a file open for writing, as mosquitto_passwd
// has while it truncates the file and fills it again.
func HasWriter(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // Nothing was written.
	return hasWriter(f)
}
