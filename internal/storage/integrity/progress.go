package integrity

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/format"
)

// ProgressName is the file that says how much of the manifest and of each log was synced. It has a
// line with its version, a line for each file, a checksum, and line breaks up to a fixed size. So
// it is overwritten in place, which needs no room on the disk.
const ProgressName = "PROGRESS"

const progressVersion format.Version = 1

const (
	progressSize = 1024
	maxExtents   = 20 // so many lines fit

	headLine   = "unio progress %d\n"
	extentLine = "%s %d %08x\n"
	sumPrefix  = "crc32c "
	sumLine    = sumPrefix + "%08x\n"
)

// errUnreadable means that PROGRESS is damaged. A power cut can do that, and no data is lost by it.
var errUnreadable = errors.New("it is damaged")

// extent is the beginning of a file. Pebble only appends, so it never changes.
type extent struct {
	name string
	size int64
	sum  uint32 // CRC-32C
}

func indexOf(extents []extent, name string) int {
	return slices.IndexFunc(extents, func(e extent) bool { return e.name == name })
}

// appendProgress appends the content of PROGRESS to an empty buffer. It runs for each sync, which
// is too often for package fmt.
func appendProgress(b []byte, extents []extent) []byte {
	b = append(b, progressHead...)
	for _, e := range extents[:min(len(extents), maxExtents)] {
		b = append(append(b, e.name...), ' ')
		b = append(strconv.AppendInt(b, e.size, 10), ' ')
		b = appendSum(b, e.sum)
	}
	sum := crc32.Checksum(b, castagnoli)
	b = appendSum(append(b, sumPrefix...), sum)
	return append(b, lineBreaks[min(len(b), progressSize):]...)
}

var (
	progressHead = fmt.Sprintf(headLine, progressVersion)
	lineBreaks   = strings.Repeat("\n", progressSize)
)

// appendSum ends a line with a checksum.
func appendSum(b []byte, sum uint32) []byte {
	var raw [4]byte
	binary.BigEndian.PutUint32(raw[:], sum)
	return append(hex.AppendEncode(b, raw[:]), '\n')
}

func parseProgress(p []byte) (extents []extent, err error) {
	p = bytes.TrimRight(p, "\n")
	body := p[:bytes.LastIndexByte(p, '\n')+1]
	if string(p[len(body):])+"\n" != fmt.Sprintf(sumLine, crc32.Checksum(body, castagnoli)) {
		return nil, errUnreadable
	}
	lines := slices.Collect(strings.Lines(string(body)))
	var version int
	if _, err := fmt.Sscanf(string(body), headLine, &version); err != nil {
		return nil, errUnreadable
	}
	if err := progressVersion.Reads(version); err != nil {
		return nil, err
	}
	for _, line := range lines[1:] {
		var e extent
		if _, err := fmt.Sscanf(line, extentLine, &e.name, &e.size, &e.sum); err != nil {
			return nil, errUnreadable
		}
		extents = append(extents, e)
	}
	return extents, nil
}

// readProgress returns nothing for a folder without PROGRESS, as earlier releases have left it.
func readProgress(fsys vfs.FS, dir string) ([]extent, error) {
	path := fsys.PathJoin(dir, ProgressName)
	f, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	p, err := io.ReadAll(io.LimitReader(f, 1<<20))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	extents, err := parseProgress(p)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return extents, nil
}

// check returns damage if a file does not begin with the extent.
func (e extent) check(fsys vfs.FS, path string) (damage, err error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	size, sum, err := sumOf(f, e.size)
	switch err = errors.Join(err, f.Close()); {
	case err != nil:
	case size < e.size:
		damage = damagef("%s is cut short: it has %d bytes, and %d were written", path, size, e.size)
	case sum != e.sum:
		damage = damagef("%s has changed within its first %d bytes", path, e.size)
	}
	return damage, err
}

// sumOf reads up to limit bytes, and returns their number and checksum.
func sumOf(r io.Reader, limit int64) (size int64, sum uint32, err error) {
	h := crc32.New(castagnoli)
	size, err = io.Copy(h, io.LimitReader(r, limit))
	return size, h.Sum32(), err
}
