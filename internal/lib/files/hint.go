package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/uniomq/unio/internal/lib/errno"
)

// Explain adds to an error of the file system what the operator can do about it.
func Explain(err error) error {
	hint := ""
	isWindows := runtime.GOOS == "windows"
	switch dir := missingFolder(err); {
	case dir != "" && isWindows:
		hint = "the folder " + dir + " does not exist: create it"
	case dir != "":
		hint = "the folder " + dir + " does not exist: mkdir -p " + dir
	case errno.Is(err, syscall.EROFS):
		hint = "this file system is read-only; mount it writable, or choose another folder"
	case errno.IsDiskFull(err) && isWindows:
		hint = "free some space, or choose a folder on another disk"
	case errno.IsDiskFull(err):
		hint = "free some space, or choose a folder on another disk; 'df -h' shows the free space"
	case errors.Is(err, fs.ErrPermission) && isWindows:
		hint = "run this as an administrator, or choose a folder of your own"
	case errors.Is(err, fs.ErrPermission) && !privileged():
		hint = "use sudo, or change the owner of the file or of its folder"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, hint)
}

// missingFolder returns the folder because of which a file could not be created, or "".
func missingFolder(err error) string {
	failed, ok := errors.AsType[*os.PathError](err)
	if !ok || !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	dir := filepath.Dir(failed.Path)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return dir
}

// MayCreate returns an error if the process may not write a file, or may not create it if it does
// not exist. It changes nothing.
func MayCreate(path string) error {
	dir := filepath.Dir(path)
	if _, err := os.Stat(dir + "/."); err != nil {
		if cause, ok := errors.AsType[*os.PathError](err); ok {
			err = cause.Err
		}
		return &os.PathError{Op: "create", Path: path, Err: err}
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return mayMakeFiles(dir)
	}
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return f.Close()
}
