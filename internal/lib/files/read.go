package files

import (
	"fmt"
	"os"
	"syscall"
)

// Open opens a file to read it, if the caller gives its content to another user. This user may have
// replaced the file. So root follows only its own links, and does not open a file with several
// names.
func Open(path string) (*os.File, error) { return openToRead(path, privileged()) }

func openToRead(path string, root bool) (*os.File, error) {
	if !root {
		return os.Open(path)
	}
	path, err := systemCalls{root: true}.resolve(path)
	if err != nil {
		return nil, err
	}
	return openOnly(path)
}

// openOnly opens a regular file that is not a link, and has no other name.
func openOnly(path string) (*os.File, error) {
	// without O_NONBLOCK, the process would wait for somebody who writes to a pipe
	f, err := os.OpenFile(path, os.O_RDONLY|noFollow|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	switch {
	case err != nil:
	case !info.Mode().IsRegular():
		err = fmt.Errorf("%s is not a regular file", path)
	case linkCount(info) > 1:
		err = fmt.Errorf("%s has another name as well (a hard link), and may be another user's "+
			"file; replace it by a copy: cp -p %[1]s %[1]s.new && mv %[1]s.new %[1]s", path)
	default:
		return f, nil
	}
	_ = f.Close() // nothing was written
	return nil, err
}
