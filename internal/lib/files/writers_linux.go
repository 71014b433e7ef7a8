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
// has while it truncates the file and fills it again. It reports false if this process has
// inherited such a descriptor, as from a script that locks the file with it.
func HasWriter(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // Nothing was written.
	return hasWriter(f) && !isInheritedForWriting(f)
}

// isInheritedForWriting reports whether the parent has passed a descriptor for writing to the file
// of f. Go opens its own ones with FD_CLOEXEC.
func isInheritedForWriting(f *os.File) bool {
	const shellDescriptors = 256
	var wanted, found unix.Stat_t
	if unix.Fstat(int(f.Fd()), &wanted) != nil {
		return false
	}
	for fd := range uintptr(shellDescriptors) {
		err := unix.Fstat(int(fd), &found)
		if err != nil || found.Dev != wanted.Dev || found.Ino != wanted.Ino {
			continue
		}
		// After an error the descriptor was closed meanwhile, and -1 has FD_CLOEXEC.
		flags, _ := unix.FcntlInt(fd, unix.F_GETFD, 0)
		mode, _ := unix.FcntlInt(fd, unix.F_GETFL, 0)
		if flags&unix.FD_CLOEXEC == 0 && mode&unix.O_ACCMODE != unix.O_RDONLY {
			return true
		}
	}
	return false
}
