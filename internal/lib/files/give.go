package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
)

// Owner is the user who gets a file.
type Owner struct {
	UID, GID int
	Groups   []int // the other groups of the user
}

// OwnerOf returns the user and the group that a file belongs to. ok is false if the file cannot be
// looked at, or if the system has no user ids.
func OwnerOf(path string) (_ Owner, ok bool) {
	info, err := os.Stat(path)
	if err != nil {
		return Owner{}, false
	}
	uid, gid, ok := owner(info)
	return Owner{UID: uid, GID: gid}, ok
}

// IsPrivateTo reports whether a path is a regular file of a user that nobody else may write. A link
// is none, because another user may have made it.
func IsPrivateTo(path string, uid int) bool {
	const writableByOthers = 0o022
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	ownerID, _, ok := owner(info)
	return ok && ownerID == uid && info.Mode().Perm()&writableByOthers == 0
}

// mayWrite reports whether the user may create files in a folder.
func (o Owner) mayWrite(folder fs.FileInfo) bool {
	const writeAndEnter = 0o3
	uid, gid, ok := owner(folder)
	shift := 0
	switch {
	case !ok || o.UID == 0:
		return true
	case uid == o.UID:
		shift = 6
	case gid == o.GID || slices.Contains(o.Groups, gid):
		shift = 3
	}
	return folder.Mode().Perm()>>shift&writeAndEnter == writeAndEnter
}

// Admission returns the command after which the user may read a file. It takes no right from others
// who read it, such as the user of Mosquitto, and gives the user no right to change it.
func (o Owner) Admission(path string) string {
	name, err := user.LookupId(strconv.Itoa(o.UID))
	if info, also := os.Stat(path); err == nil && also == nil && info.Mode()&0o040 != 0 {
		if _, gid, ok := owner(info); ok && gid != 0 {
			return "usermod --append --groups " + groupName(gid) + " " + name.Username
		}
	}
	return fmt.Sprintf("chgrp %s %s && chmod g+r %[2]s", groupName(o.GID), path)
}

func groupName(gid int) string {
	number := strconv.Itoa(gid)
	if g, err := user.LookupGroupId(number); err == nil {
		return g.Name
	}
	return number
}

// Give gives a file, a socket or a folder to a user. The process must have created it.
func Give(path string, to Owner) error {
	n, err := openEntry(path)
	if err != nil {
		return err
	}
	defer n.close()
	info, err := n.stat()
	if err != nil {
		return err
	}
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		return fmt.Errorf("%s has become a symlink, so the owner of its target is not "+
			"changed", path)
	case !info.IsDir() && linkCount(info) > 1:
		return fmt.Errorf("%s has another hard link, and may be another file", path)
	}
	return n.chown(to.UID, to.GID)
}

// SetMode sets the rights to a socket or a file that the process has created. If another user has
// put a link in its place, the rights of what it leads to stay as they are.
func SetMode(path string, mode fs.FileMode) error {
	n, err := openEntry(path)
	if err != nil {
		return err
	}
	defer n.close()
	info, err := n.stat()
	if err == nil && info.Mode()&fs.ModeSymlink != 0 {
		err = fmt.Errorf("%s has become a symlink, so the permissions of its target are not "+
			"changed", path)
	}
	if err != nil {
		return err
	}
	return n.chmod(mode)
}

// Share lets a user read a file that root has created for it. If the folder passes on a group of
// its own (setgid), this group may read the file. Otherwise the file then belongs to the user. If
// to is nil there is no such user. done is false if the file stays root's alone.
func Share(path string, to *Owner) (done bool, err error) {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return false, err
	}
	f, err := openOnly(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	if _, group, ok := owner(info); ok && group != 0 {
		return true, f.Chmod(info.Mode().Perm() | 0o040)
	}
	if to == nil {
		return false, nil
	}
	return true, f.Chown(to.UID, to.GID)
}

// GiveFolder gives a folder with all its content to a user, if the user cannot create files there.
// It creates the folder if it does not exist. It does not change anything that is not a folder,
// including a link to a folder.
func GiveFolder(dir string, to Owner) error {
	if err := makeFolder(filepath.Clean(dir), to); err != nil {
		return err
	}
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() || to.mayWrite(info) {
		return err
	}
	return GiveTree(dir, to)
}

// LendFolder is GiveFolder, and also returns a function with which root takes the folder back. It
// then belongs to its earlier owner, or a new one to the owner of its parent. The function is nil
// if no owner has changed.
func LendFolder(dir string, to Owner) (takeBack func() error, err error) {
	top := filepath.Clean(dir) // This becomes the highest folder that is missing, if any is.
	earlier, existed := OwnerOf(top)
	for ok := existed; !ok && filepath.Dir(top) != top; {
		if earlier, ok = OwnerOf(filepath.Dir(top)); !ok {
			top = filepath.Dir(top)
		}
	}
	err = GiveFolder(dir, to)
	if now, ok := OwnerOf(top); !ok || now.UID == earlier.UID && err == nil {
		return nil, err
	}
	return func() error { return GiveTree(top, earlier) }, err
}

// makeFolder creates a folder for a user, and the missing folders above it.
func makeFolder(dir string, to Owner) error {
	const mode = 0o700
	err := os.Mkdir(dir, mode)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		if err := makeFolder(parent, to); err != nil {
			return err
		}
		err = os.Mkdir(dir, mode)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return Give(dir, to)
}

// GiveTree gives a folder with all its content to a user, except files that also have a name
// elsewhere.
func GiveTree(dir string, to Owner) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	is, err := root.Stat(".")
	if err != nil {
		return err
	}
	if info, err := os.Lstat(dir); err != nil || !os.SameFile(info, is) {
		return errors.Join(fmt.Errorf("%s is a symlink, so the owner of its target is not "+
			"changed", dir),
			err)
	}
	var all []string
	err = fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		all = append(all, path)
		return err
	})
	if err != nil {
		return err
	}
	for _, path := range slices.Backward(all) {
		// a folder comes after its content, so that the new owner cannot add anything before the
		// end
		info, err := root.Lstat(path)
		if err == nil && (info.IsDir() || linkCount(info) == 1) {
			err = root.Lchown(path, to.UID, to.GID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Renewable returns an error if the process could not create a file again after it was moved away
// or replaced, as programs that rotate logs do. It returns nil if path is not a regular file.
func Renewable(path string) error {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // there is no file that could be moved
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_ = f.Close() // nothing was written
	return mayMakeFiles(filepath.Dir(path))
}
