package files

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// The limits for [Read], in bytes. docs/limits.md lists them.
const (
	MaxSecret = 1 << 20   // a secret, headers, or a few keys
	MaxText   = 64 << 20  // configurations, flows, schemas, certificates and revocation lists
	MaxUsers  = 512 << 20 // users and their rules; a million passwords have 150 MiB
)

// The errors for files that are not read. ErrTooLarge is an ErrRefused, too.
var (
	ErrRefused  = errors.New("the file is refused")
	ErrTooLarge = errors.New("the file is too large")
)

// refused says why.
type refused struct {
	why   string
	large bool
}

func (r refused) Error() string { return r.why }

func (r refused) Is(target error) bool {
	return target == ErrRefused || r.large && target == ErrTooLarge
}

// patience is how long Read waits for a file of the kernel that is regular only in name.
const patience = time.Second

// Read returns the content of a file of at most limit bytes. It refuses pipes and devices, which
// may block or never end, except the null device. The error is a *fs.PathError.
func Read(path string, limit int64) ([]byte, error) {
	f, err := openRegular(path, limit)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	_ = f.SetReadDeadline(time.Now().Add(patience)) // a file on a disk has no deadlines
	return ReadOpen(f, limit)
}

// Check returns the error with which Read would refuse a file, but does not read it. It is for
// files that a library reads.
func Check(path string, limit int64) error {
	f, err := openRegular(path, limit)
	if err != nil {
		return err
	}
	return f.Close()
}

// ReadOpen is Read for a file that the caller has opened. It may be a pipe.
func ReadOpen(f *os.File, limit int64) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, tooLarge(f.Name(), limit)
	}
	text := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	n, err := text.ReadFrom(io.LimitReader(f, limit+1)) // the file may grow, or have no size
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, tooLarge(f.Name(), limit)
	}
	return text.Bytes(), nil
}

// openRegular looks before it opens, because opening a device may have effects. It looks again
// afterwards, because the file may have been replaced.
func openRegular(path string, limit int64) (*os.File, error) {
	if info, err := os.Stat(path); err == nil {
		if err := refusal(path, info, limit); err != nil {
			return nil, err
		}
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil {
		err = refusal(path, info, limit)
	}
	if err != nil {
		_ = f.Close() // nothing was written
		return nil, err
	}
	return f, nil
}

// refusal says why a file is not read, or returns nil.
func refusal(path string, info fs.FileInfo, limit int64) error {
	why := "it is a pipe, a socket or a device; expected a regular file"
	switch {
	case info.IsDir():
		why = "it is a directory; expected a file"
	case info.Size() > limit:
		return tooLarge(path, limit)
	case info.Mode().IsRegular() || isNull(info):
		return nil
	}
	return &fs.PathError{Op: "read", Path: path, Err: refused{why: why}}
}

func isNull(info fs.FileInfo) bool {
	null, err := os.Stat(os.DevNull)
	return err == nil && os.SameFile(info, null)
}

func tooLarge(path string, limit int64) error {
	why := fmt.Sprintf("it is larger than %d bytes, which is the limit for such a file", limit)
	return &fs.PathError{Op: "read", Path: path, Err: refused{why, true}}
}
