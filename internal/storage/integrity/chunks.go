package integrity

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The layout of the manifest and the logs, as Pebble's package record describes it. A record has
// one or more chunks, and no chunk crosses a block. A header has a checksum, a length and a kind.
// In logs the log's number follows, and in newer ones how far the log was synced.
const (
	blockSize    = 32 << 10
	plainHeader  = 4 + 2 + 1
	logHeader    = plainHeader + 4
	syncedHeader = logHeader + 8

	logSuffix = ".log"
)

// There are four kinds for each size of header, from 1 on, in this order.
const (
	full = iota
	first
	_ // middle
	last
	positions

	trailer = positions // no part of a record: it says that the log was closed
)

var headers = [...]int{plainHeader, logHeader, syncedHeader}

// chunk is a part of a record whose checksum is right, or a trailer.
type chunk struct {
	start, end int64 // in the file
	header     int
	position   byte
	synced     uint64 // how far the log was synced when the chunk was written; 0: unknown
	data       []byte // valid until the next chunk
	expected   int64  // where it would begin if nothing unreadable lay before it
}

func (c *chunk) afterGap() bool { return c.start != c.expected }

// record joins chunks.
type record struct {
	data  []byte
	begun bool // it has all chunks from its first one on
}

// add adds a chunk, and reports whether the record is whole.
func (r *record) add(c *chunk) bool {
	if c.position == full || c.position == first {
		r.data, r.begun = r.data[:0], true
	} else if c.afterGap() {
		r.begun = false
	}
	r.data = append(r.data, c.data...)
	return r.begun && (c.position == full || c.position == last)
}

// logNumber returns the number of a log, which each of its chunks repeats. It returns 0 for other
// files.
func logNumber(name string) uint32 {
	digits, ok := strings.CutSuffix(name, logSuffix)
	n, _ := strconv.ParseUint(digits, 10, 64)
	if !ok {
		return 0
	}
	return uint32(n)
}

// eachChunk calls fn for each chunk of a file, also for those after damage. It returns the size of
// the file.
func eachChunk(fsys vfs.FS, path string, fn func(*chunk)) (size int64, err error) {
	f, err := fsys.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // it was only read
	number, block := logNumber(fsys.PathBase(path)), make([]byte, blockSize)
	var c chunk
	for next := int64(0); ; { // where the next chunk begins, if there is no gap
		n, err := io.ReadFull(f, block)
		for at := 0; at+plainHeader <= n; {
			// A trailer has no checksum, so a payload could pass for one in other places.
			mayEnd := size+int64(at) == next || n < blockSize && at+logHeader == n
			if p := block[at:n]; !c.parse(p, number) && (!mayEnd || !c.parseTrailer(p, number)) {
				at++
				continue
			}
			c.start = size + int64(at)
			at += c.header + len(c.data)
			c.end, c.expected = size+int64(at), next
			if blockSize-at < c.header { // too little for another chunk
				at = blockSize
			}
			next = size + int64(at)
			fn(&c)
		}
		if size += int64(n); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return size, nil
		} else if err != nil {
			return size, err
		}
	}
}

// parse reports whether p begins with a chunk of the log with a number, or of a manifest for 0.
func (c *chunk) parse(p []byte, number uint32) bool {
	kind := p[6] - 1
	if int(kind) >= len(headers)*positions || kind < positions != (number == 0) {
		return false
	}
	c.header, c.position, c.synced = headers[kind/positions], kind%positions, 0
	end := c.header + int(binary.LittleEndian.Uint16(p[4:]))
	if end > len(p) || number != 0 && binary.LittleEndian.Uint32(p[plainHeader:]) != number {
		return false
	}
	if c.header == syncedHeader {
		c.synced = binary.LittleEndian.Uint64(p[logHeader:])
	}
	c.data = p[c.header:end]
	return checksum(p[:end]) == binary.LittleEndian.Uint32(p)
}

// checksum returns what the first four bytes of a chunk must be.
func checksum(chunk []byte) uint32 {
	sum := crc32.Checksum(chunk[6:], castagnoli)
	return (sum>>15 | sum<<17) + 0xa282ead8 // Pebble rotates the sum, and adds a constant.
}

// parseTrailer reports whether p begins with the trailer of a log: an empty chunk without a
// checksum that has the next number. See LogWriter.emitEOFTrailer.
func (c *chunk) parseTrailer(p []byte, number uint32) bool {
	const head = "\x00\x00\x00\x00\x00\x00\x05"
	if number == 0 || len(p) < logHeader || string(p[:plainHeader]) != head ||
		binary.LittleEndian.Uint32(p[plainHeader:]) != number+1 {
		return false
	}
	*c = chunk{header: logHeader, position: trailer}
	return true
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
