package files

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// AppendLines appends whole lines to a file, and syncs them. If the last line of the file has no
// end, it gets one. If the file does not exist, it is created, and only its owner may read it.
func AppendLines(path string, lines []byte) error {
	last, err := lastByte(path)
	isNew := errors.Is(err, fs.ErrNotExist)
	if err != nil && !isNew {
		return err
	}
	if last != '\n' {
		lines = append([]byte{'\n'}, lines...)
	}
	f, _, err := open(path, os.O_APPEND, 0o600, privileged())
	if err != nil {
		return err
	}
	err = appendWhole(f, lines)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil || !isNew {
		return err
	}
	return syncFolder(filepath.Dir(path))
}

// appendWhole takes back the part of a write that has fit onto a full disk. Otherwise a line that
// somebody appends later would be joined to it.
func appendWhole(f AppendFile, lines []byte) error {
	n, err := f.Write(lines)
	if err == nil || n == 0 {
		return err
	}
	end, undoErr := f.Seek(0, io.SeekCurrent)
	if undoErr == nil {
		undoErr = TakeBack(f, end-int64(n))
	}
	return errors.Join(err, undoErr)
}

// TakeBack shortens a file that is open for appending to size bytes.
func TakeBack(f AppendFile, size int64) error {
	if runtime.GOOS == "windows" {
		// A handle for appending has no right to truncate. The name still leads to the same file,
		// because Windows does not rename or remove a file that package os has open.
		return os.Truncate(f.Name(), size)
	}
	return f.Truncate(size)
}

// AppendFile is an *os.File. A test makes its writes fail.
type AppendFile interface {
	io.WriteSeeker
	Name() string
	Truncate(size int64) error
}

// lastByte returns the last byte of a file, or a line end if there is none.
func lastByte(path string) (byte, error) {
	last := []byte{'\n'}
	f, err := os.Open(path)
	if err != nil {
		return last[0], err
	}
	info, err := f.Stat()
	if err == nil && info.Size() > 0 {
		_, err = f.ReadAt(last, info.Size()-1)
	}
	return last[0], errors.Join(err, f.Close())
}
