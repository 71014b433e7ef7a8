package spool

import (
	"bytes"
	"io"
	"os"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A sync of a file that has grown also commits the journal of the file system, which is several
// pages for a record of a hundred bytes. So a log that grows in small steps is padded with zeros,
// and the next records overwrite them. Readers take zeros for the end of the log, as they do with
// the old content of a log that Pebble reuses.
const (
	pageSize = 4 << 10
	padTo    = 32 << 10 // a padded log is a multiple of this
	// Padding begins after so many writes in a row of less than a page. Large batches share the
	// cost of the journal, and would be written twice.
	padAfter = 8
)

// padding is the state of the zeros in a log. Only operations change it.
type padding struct {
	small int          // writes in a row, up to padAfter
	end   int64        // of the zeros
	mark  atomic.Int64 // while zeros follow: the end of the last byte that is not zero; else 0
}

// needsPadding reports whether zeros must follow the next write to a log, which has n bytes.
func (f *file) needsPadding(n int) bool {
	z := &f.padding
	return n < pageSize && z.small+1 >= padAfter &&
		f.written.Load()+int64(n) > max(z.end, f.identity.Size())
}

// pad writes zeros from the end of a log up to the next multiple of padTo.
func (f *file) pad() {
	z := &f.padding
	// Page by page: after one large write Linux would cache, and write back, larger units.
	zeros := make([]byte, pageSize)
	for z.end = f.written.Load(); z.end%padTo != 0; {
		n, err := f.disk().WriteAt(zeros[z.end%pageSize:], z.end)
		z.end += int64(n)
		if err != nil {
			break // the log is whole without them, and its next write or sync meets the cause
		}
	}
}

// noteWrite follows the write of p to a log, and its padding.
func (f *file) noteWrite(p []byte) {
	z, written := &f.padding, f.written.Load()
	if z.small = min(z.small+1, padAfter); len(p) >= pageSize {
		z.small = 0
	}
	if written >= z.end {
		z.mark.Store(0)
	} else if n := len(bytes.TrimRight(p, "\x00")); n > 0 {
		z.mark.Store(written - int64(len(p)-n))
	}
}

// rewound reports whether a padded log has zeros where a record was written. That is how an earlier
// copy of it looks, which may have the same size.
func (f *file) rewound() bool {
	mark := f.padding.mark.Load()
	if mark == 0 {
		return false
	}
	var last [1]byte
	n, _ := f.disk().ReadAt(last[:], mark-1) // it may be closed meanwhile
	return n == 1 && last[0] == 0
}

// unpad makes a log end with its trailer, by which package integrity knows that it was closed.
func (f *file) unpad() {
	if written := f.written.Load(); f.padding.end > written && f.lost() == nil {
		_ = os.Truncate(f.name, written) // a crash leaves the zeros, too
	}
}

// upToNow ends the reading of the newest log at what is written by now. A checkpoint that copied
// the zeros, and then the records that have come beyond them, would have a hole.
func (s *FS) upToNow(name string, f vfs.File) vfs.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest == nil || s.newest.name != name {
		return f
	}
	return prefix{f, io.LimitReader(f, s.newest.written.Load())}
}

type prefix struct {
	vfs.File
	r io.Reader
}

// Read implements vfs.File.
func (p prefix) Read(b []byte) (int, error) { return p.r.Read(b) }
