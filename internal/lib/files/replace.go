package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/uniomq/unio/internal/lib/errno"
)

// Replace replaces the content of a file in one step: it writes a new file next to the old one,
// syncs it to disk and renames it. A process that reads the file at the same time gets either the
// old or the new content, and so does one that reads it after a crash. If the file does not exist,
// it is created, and only its owner may read it.
//
// The new file has the mode of the old one, and also its owner and group if the process is allowed
// to set them. On Linux it also has its ACL and extended attributes. If path is a link, the file
// that it leads to is replaced; root follows only its own links. The file cannot be replaced if it
// is a mount point, as in some containers, if the process may write to the file but not to its
// folder, or if its ACL cannot be copied. Then its content is overwritten, which is not a single
// step.
func Replace(path string, data []byte) error {
	return systemCalls{os.Rename, (*os.File).Chown, privileged()}.replace(path, data)
}

// ErrChanged means that another program has changed a file that was about to be replaced.
var ErrChanged = errors.New("another program has changed it")

// ReplaceUnchanged is Replace for a file that people may edit meanwhile. before describes it at a
// time before the caller read it. The last check comes after the new content is on the disk, just
// before the rename.
func ReplaceUnchanged(path string, data []byte, before fs.FileInfo) error {
	calls := systemCalls{rename: os.Rename, chown: (*os.File).Chown, root: privileged()}
	return calls.replaceUnchanged(path, data, before)
}

func (s systemCalls) replaceUnchanged(path string, data []byte, before fs.FileInfo) error {
	if err := checkUnchanged(path, before); err != nil {
		return err
	}
	rename := s.rename
	s.rename = func(from, to string) error {
		if err := checkUnchanged(path, before); err != nil {
			return err
		}
		return rename(from, to)
	}
	return s.replace(path, data)
}

func checkUnchanged(path string, before fs.FileInfo) error {
	now, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !os.SameFile(before, now) || now.Size() != before.Size() ||
		!now.ModTime().Equal(before.ModTime()) || HasWriter(path) {
		return fmt.Errorf("%s: %w", path, ErrChanged)
	}
	return nil
}

// Remove removes a file, if it exists, so that it does not come back after a crash.
func Remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return syncFolder(filepath.Dir(path))
}

// systemCalls has the functions of the operating system that may refuse a request of Replace. Tests
// replace them.
type systemCalls struct {
	rename func(from, to string) error
	chown  func(f *os.File, uid, gid int) error
	root   bool
}

func (s systemCalls) replace(path string, data []byte) error {
	path, err := s.resolve(path)
	if err != nil {
		return err
	}
	old, err := os.Lstat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if old != nil && !old.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", path)
	}
	if IsReplacedBehindMount(path) {
		return fmt.Errorf("%s %w", path, ErrBehindMount)
	}
	err = s.renameNew(path, data, old)
	if old == nil || !cannotBeReplaced(err) {
		return err
	}
	also := s.overwrite(path, data, old.Size())
	if also == nil || errno.IsDiskFull(also) {
		return also
	}
	return fmt.Errorf("%w; and %w", err, also)
}

// errACL means that a new file cannot get the ACL of the old one, as in a container that does not
// know the users in it.
var errACL = errors.New("the ACL cannot be copied")

// cannotBeReplaced reports whether an error of renameNew leaves it open to overwrite the file.
func cannotBeReplaced(err error) bool {
	return errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EROFS) ||
		errors.Is(err, fs.ErrPermission) || errors.Is(err, errACL)
}

// ErrBehindMount follows the name of a file for which IsReplacedBehindMount holds. A change of it
// would be lost with the mount.
var ErrBehindMount = errors.New("was replaced outside of its mount, so the broker still sees the " +
	"old file: restart the container, and mount the folder instead of the file")

// IsReplacedBehindMount reports whether path is the mount of a single file that somebody has
// replaced or removed outside. The mount then shows the old file for good.
func IsReplacedBehindMount(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && linkCount(info) == 0 && isMountPoint(path)
}

// resolve returns the file that path leads to. Root follows only its own links.
func (s systemCalls) resolve(path string) (string, error) {
	const most = 40 // links, as in Linux
	for range most {
		to, err := s.follow(path)
		if to == "" || err != nil {
			return path, err
		}
		path = to
	}
	return "", &os.PathError{Op: "open", Path: path, Err: syscall.ELOOP}
}

// follow returns what a link leads to, or "" if path is not a link.
func (s systemCalls) follow(path string) (string, error) {
	n, err := openEntry(path)
	if err != nil {
		return "", nil //nolint:nilerr // it does not exist, or the caller will get the error
	}
	defer n.close()
	info, err := n.stat()
	if err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return "", err
	}
	to, err := n.target()
	if err == nil && s.root && !ownedByRoot(info) {
		err = fmt.Errorf(
			"%s is a link to %s and not root's, so root does not follow it; name the file itself",
			path, to)
	}
	return to, err
}

// renameNew writes a new file and renames it to path. old describes the present file; nil if there
// is none.
func (s systemCalls) renameNew(path string, data []byte, old fs.FileInfo) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil && old != nil {
		err = s.makeAlike(f, old)
	}
	if err == nil && old != nil {
		err = copyAttributes(f, path)
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = s.rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return syncFolder(dir)
}

// makeAlike gives a new file the mode of the old one, and also its owner and group as far as that
// is allowed. A user who is not root cannot give files to another user, and can choose only among
// the user's own groups.
func (s systemCalls) makeAlike(f *os.File, old fs.FileInfo) error {
	if uid, gid, ok := owner(old); ok && s.chown(f, uid, gid) != nil {
		// if this fails, too, the file has the process's group, like every new file
		_ = s.chown(f, -1, gid)
	}
	return f.Chmod(old.Mode().Perm()) // last, because chown may clear bits of the mode
}

// overwrite replaces the content of a file without replacing the file.
func (s systemCalls) overwrite(path string, data []byte, size int64) error {
	flags := os.O_WRONLY
	if s.root {
		flags |= noFollow
	}
	f, err := os.OpenFile(path, flags, 0)
	if err != nil {
		return err
	}
	if err = writeOver(f, data, size); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

type overwritable interface {
	io.WriterAt
	Truncate(size int64) error
}

// writeOver gives new content to a file that has size bytes. It writes the part beyond those first,
// so a full disk leaves the old content as it is.
func writeOver(f overwritable, data []byte, size int64) error {
	common := min(size, int64(len(data)))
	if _, err := f.WriteAt(data[common:], common); err != nil {
		return errors.Join(err, f.Truncate(size))
	}
	if _, err := f.WriteAt(data[:common], 0); err != nil {
		return err
	}
	return f.Truncate(int64(len(data)))
}
