package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store/wire"
)

// ErrDamaged means that the store's files are not as they were written. Acknowledged data might be
// missing, so the store is not opened.
var ErrDamaged = errors.New("the store is damaged")

// Pebble ends a log at the first record that is not whole. This is necessary, because a power cut
// leaves such an end. But damage in the middle of a log looks the same, and everything after it
// would be lost without an error. Pebble can distinguish the two, because later blocks of 32 KiB
// say how far the log was synced. verify also checks the last block, and the list of tables, which
// Pebble does not check in this way. It cannot find damage to the very last record of a file. It
// also cannot find damage to the record before the last one, if the last one was written before the
// log knew that this record was synced.

// The layout of Pebble's records, as the package record describes it: checksum, length and kind. In
// logs, the log's number follows, and how far the log was synced when the record was written.
const (
	blockSize    = 32 << 10
	plainHeader  = 4 + 2 + 1
	syncedHeader = plainHeader + 4 + 8

	plainFull, plainLast   = 1, 4 // kinds in a list of tables
	syncedFull, syncedLast = 9, 12
)

// verify reads the logs and the list of tables of a folder.
func verify(fs vfs.FS, dir string) error {
	desc, err := pebble.Peek(dir, fs)
	if err != nil || !desc.Exists {
		return err
	}
	files := []string{desc.ManifestFilename}
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if isLog(name) {
			files = append(files, fs.PathJoin(dir, name))
		}
	}
	for _, path := range files {
		if err := verifyFile(fs, path); err != nil {
			return err
		}
	}
	return nil
}

// logNumber returns the number of a log, which each of its records repeats. It returns 0 for a list
// of tables.
func logNumber(base string) uint32 {
	n, _ := strconv.ParseUint(strings.TrimSuffix(base, ".log"), 10, 64)
	return uint32(n)
}

func verifyFile(fs vfs.FS, path string) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	number := logNumber(fs.PathBase(path))
	r := newReader(record.NewReader, f, number)
	good, oldest := int64(0), uint64(0)
	var data bytes.Buffer
	for err == nil {
		var rec io.Reader
		if rec, err = r.Next(); err == nil {
			data.Reset()
			_, err = data.ReadFrom(rec)
		}
		if err == nil {
			good = r.Offset()
		}
		if err == nil && number == 0 {
			oldest = max(oldest, oldestLog(data.Bytes()))
		}
	}
	if !errors.Is(err, io.EOF) && !record.IsInvalidRecord(err) {
		return fmt.Errorf("%s: %w", path, err)
	}
	// The data after the last good record begins in the same block as the end of that record.
	start := good / blockSize * blockSize
	info, err := f.Stat()
	if err != nil {
		return err
	}
	t := tail{p: make([]byte, max(info.Size()-start, 0)), start: start, number: number}
	if _, err := f.ReadAt(t.p, start); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	end := t.end(int(good - start))
	if at, found := t.later(end); found {
		return fmt.Errorf("%w: %s ends at byte %d, but the data at byte %d shows that more was "+
			"written; %s", ErrDamaged, path, start+int64(end), start+int64(at), ifDamaged)
	}
	if number == 0 && good < info.Size() {
		return checkTornList(fs, path, oldest)
	}
	return nil
}

// oldestLog returns the oldest log that is needed after a record of the list of tables, or 0 if the
// record does not say it. See VersionEdit.Encode in Pebble's package manifest.
func oldestLog(record []byte) uint64 {
	const tagComparator, tagLogNumber = 1, 2
	d := wire.Decoder{P: record}
	tag := d.Uint()
	if tag == tagComparator {
		d.Text()
		tag = d.Uint()
	}
	if tag != tagLogNumber {
		return 0
	}
	return d.Uint()
}

// checkTornList checks a list of tables that ends within a record. After a power cut the log that
// this record would replace is still there. If it is gone, the list was cut later, and Pebble would
// delete the table that has the log's data.
func checkTornList(fs vfs.FS, path string, oldest uint64) error {
	if oldest == 0 && fs.PathBase(path) == "MANIFEST-000001" {
		oldest = 2 // the first log of a new database
	}
	log := fs.PathJoin(fs.PathDir(path), fmt.Sprintf("%06d.log", oldest))
	if _, err := fs.Stat(log); oldest == 0 || !errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("%w: %s is cut short, and the data of %s is not in it; %s",
		ErrDamaged, path, log, ifDamaged)
}

// newReader calls record.NewReader. It is generic because the type of the number has no name
// outside of Pebble.
func newReader[N ~uint64](
	make func(io.Reader, N) *record.Reader, f io.Reader, number uint32,
) *record.Reader {
	return make(f, N(number))
}

// tail is the last part of a file, from the beginning of a block.
type tail struct {
	p      []byte
	start  int64  // in the file
	number uint32 // of the log; 0: a list of tables
}

// piece reports whether a whole piece of a record of this file begins at an index. It returns where
// the piece ends. For a log, it also returns how far the file was synced when the piece was
// written.
func (t *tail) piece(at int) (end int, synced uint64, ok bool) {
	if at+plainHeader > len(t.p) {
		return 0, 0, false
	}
	header, kind := plainHeader, t.p[at+6]
	switch {
	case t.number == 0 && kind >= plainFull && kind <= plainLast:
	case t.number != 0 && kind >= syncedFull && kind <= syncedLast:
		header = syncedHeader
	default:
		return 0, 0, false
	}
	end = at + header + int(binary.LittleEndian.Uint16(t.p[at+4:]))
	if end > len(t.p) || at/blockSize != (end-1)/blockSize {
		return 0, 0, false
	}
	if t.number != 0 {
		if binary.LittleEndian.Uint32(t.p[at+7:]) != t.number {
			return 0, 0, false
		}
		synced = binary.LittleEndian.Uint64(t.p[at+11:])
	}
	return end, synced, checksum(t.p[at+6:end]) == binary.LittleEndian.Uint32(t.p[at:])
}

// end returns where the first piece begins that is not whole. It begins at an index.
func (t *tail) end(at int) int {
	for {
		end, _, ok := t.piece(at)
		if !ok {
			return at
		}
		at = end
		if left := blockSize - at%blockSize; left < plainHeader {
			at += left // too little for another piece
		}
	}
}

// later searches after the end for a piece that proves that data is missing. In a log, this is a
// piece that knows of a sync of data after the end. In a list of tables it is any piece, because
// the list is synced after each record.
func (t *tail) later(end int) (at int, found bool) {
	for at = end + 1; at+plainHeader <= len(t.p); at++ {
		_, synced, ok := t.piece(at)
		if ok && (t.number == 0 || synced > uint64(t.start)+uint64(end)) {
			return at, true
		}
	}
	return 0, false
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the checksum of a record: CRC-32C, rotated and shifted so that data does not
// look like its own checksum.
func checksum(p []byte) uint32 {
	c := crc32.Checksum(p, castagnoli)
	return (c>>15 | c<<17) + 0xa282ead8
}
