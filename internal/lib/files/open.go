package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// privileged reports whether the process runs as root.
func privileged() bool { return os.Geteuid() == 0 }

// Append opens a file to append to it. If the file does not exist, it is created with the given
// mode. made reports that; it is only set for root.
func Append(path string, mode fs.FileMode) (f *os.File, made bool, err error) {
	if f, err = openStandard(path); f != nil || err != nil {
		return f, false, err
	}
	return open(path, os.O_APPEND, mode, privileged())
}

// Edit opens a file whose content the caller may replace later, by Truncate. If the file does not
// exist, it is created with the given mode.
func Edit(path string, mode fs.FileMode) (*os.File, error) {
	return edit(path, mode, privileged())
}

func edit(path string, mode fs.FileMode, root bool) (*os.File, error) {
	f, made, err := open(path, 0, mode, root)
	if err != nil || made {
		return f, err
	}
	info, err := f.Stat()
	if err == nil && root && info.Mode().IsRegular() && linkCount(info) > 1 {
		err = fmt.Errorf("%s has another hard link, and root does not truncate what may be "+
			"another file; remove it", path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// open opens a file for writing, or creates it. If root is set, it follows the package's rules for
// root.
func open(path string, flags int, mode fs.FileMode, root bool) (f *os.File, made bool, err error) {
	flags |= os.O_WRONLY
	if !root {
		f, err = os.OpenFile(path, flags|os.O_CREATE, mode)
		return f, false, err
	}
	// Two steps show whether the file existed. In a folder where every user may create files, Linux
	// may also refuse a single step to root.
	f, err = os.OpenFile(path, flags|noFollow, 0)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = os.OpenFile(path, flags|os.O_CREATE|os.O_EXCL, mode)
		return f, err == nil, err
	}
	if err != nil {
		f, err = openLink(path, flags, err)
	}
	return f, false, err
}

// openLink opens the device or the pipe that root's own link leads to. cause is the error from
// opening path.
func openLink(path string, flags int, cause error) (*os.File, error) {
	n, err := openEntry(path)
	if err != nil {
		return nil, cause
	}
	defer n.close()
	info, err := n.stat()
	if err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return nil, cause
	}
	to, err := n.target()
	if err != nil {
		return nil, cause
	}
	refusal := fmt.Errorf("%s is a link to %s, which root does not follow; name the file itself",
		path, to)
	if !ownedByRoot(info) {
		return nil, refusal
	}
	f, err := os.OpenFile(to, flags, 0)
	if err != nil {
		return nil, errors.Join(refusal, err)
	}
	if info, err = f.Stat(); err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0 {
		return f, nil
	}
	return nil, errors.Join(refusal, err, f.Close())
}

// openStandard checks whether path is a link to the process's standard output or standard error. If
// so, it returns a new descriptor of that stream.
func openStandard(path string) (*os.File, error) {
	if info, err := os.Lstat(path); err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return nil, nil //nolint:nilerr // the caller opens the path and gets the error
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, nil //nolint:nilerr // as above
	}
	for _, own := range []*os.File{os.Stdout, os.Stderr} {
		if is, err := own.Stat(); err == nil && os.SameFile(info, is) {
			return duplicate(own)
		}
	}
	return nil, nil
}

// linkTarget returns the path that a link leads to. path is the link, and text its content.
func linkTarget(path, text string) string {
	if filepath.IsAbs(text) {
		return text
	}
	return filepath.Join(filepath.Dir(path), text)
}
