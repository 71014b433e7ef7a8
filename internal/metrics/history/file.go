package history

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// The file of a history begins with a line that names the series. Rows follow, in the order in
// which they were saved. Each has a checksum, because after a power cut the end may be anything.
// New rows are appended, so that a memory card is not written more than necessary. When half of the
// file is old, it is written anew. A row that has changed since it was saved is appended again, and
// the later copy counts.
//
// A row with the step 0 is a start: its index is the time in seconds, and its numbers are gaps.
// Releases up to 0.4.0 skip it, as they do each row whose step is that of no level.

const (
	version format.Version = 1

	magic   = "unio history 1"
	rowHead = 4 + 4 + 8 // the checksum, the step in seconds, and the index

	startStep = 0
)

// file is where the rows of stored levels are. Only Open and Save use it.
type file struct {
	path string // empty: nowhere
	rows int    // in the file
}

// Open reads a file that an earlier process has saved, and uses it for Save from now on. If there
// is none, Save makes it. After an error, Save replaces the file, unless a newer version has
// written it.
//
// A clock that is far ahead empties the levels, but the file keeps the earlier rows. Open finds
// them again, because it skips those that are unbelievably far after now.
func (h *History) Open(path string, now time.Time) error {
	h.file = file{path: path, rows: math.MaxInt} // write it anew
	f, err := files.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	r := bufio.NewReader(f)
	line, err := r.ReadString('\n')
	var found int
	if _, err := fmt.Sscanf(line, "unio history %d", &found); err == nil && found > int(version) {
		h.file.path = ""
		return fmt.Errorf("%s is left as it is, and nothing is saved: %w", path, version.Reads(found))
	}
	names, ok := strings.CutPrefix(strings.TrimSuffix(line, "\n"), magic+" ")
	if err != nil || !ok {
		return errors.New(path + " is not the history of a broker, and is replaced")
	}
	old := strings.Split(names, " ")
	h.mu.Lock()
	defer h.mu.Unlock()
	whole, rows := h.readRows(r, old, now.Add(clock.Unbelievable/2))
	if whole && slices.Equal(old, h.names) {
		h.file.rows = rows // go on with the file
		if h.endsBefore(now.Add(-clock.Unbelievable)) {
			h.file.rows = min(rows, h.storedRows()) // It is not replaced for a while.
		}
	}
	for i := range h.levels {
		h.levels[i].markSaved()
	}
	h.starts.unsaved = 0
	return nil
}

// readRows puts all rows of a file with these series into the levels. It stops at a damaged row,
// and then whole is false. mu is held.
func (h *History) readRows(r io.Reader, names []string, latest time.Time) (whole bool, rows int) {
	buf := make([]byte, rowHead+4*len(names))
	numbers := make([]float32, len(h.names))
	for ; ; rows++ {
		if _, err := io.ReadFull(r, buf); err != nil {
			return errors.Is(err, io.EOF), rows
		}
		if crc32.ChecksumIEEE(buf[4:]) != binary.LittleEndian.Uint32(buf) {
			return false, rows
		}
		fill(numbers)
		for i, name := range names {
			if to := slices.Index(h.names, name); to >= 0 {
				bits := binary.LittleEndian.Uint32(buf[rowHead+4*i:])
				numbers[to] = math.Float32frombits(bits)
			}
		}
		step := binary.LittleEndian.Uint32(buf[4:])
		index := int64(binary.LittleEndian.Uint64(buf[8:]))
		if latest.Year() >= firstYear && index*max(int64(step), 1) > latest.Unix() {
			continue
		}
		if step == startStep && !slices.Contains(h.starts.seconds, index) {
			h.starts.add(index)
		}
		for i := range h.levels {
			if l := &h.levels[i]; l.Stored && uint32(l.step) == step {
				l.put(index, numbers)
			}
		}
	}
}

// Save appends the rows that were set since the last Save to the file. It may wait for a disk, and
// holds no lock meanwhile. Only one goroutine may call it. It does nothing if there is no file.
func (h *History) Save() error {
	if h.file.path == "" {
		return nil
	}
	if h.file.rows >= 2*h.storedRows() {
		return h.replace()
	}
	data, rows := h.encode(nil, false)
	if rows == 0 {
		return nil
	}
	f, _, err := files.Append(h.file.path, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		h.file.rows = math.MaxInt // the end may be half a row
		return err
	}
	h.file.rows += rows
	return nil
}

// storedRows returns how many rows the stored levels have room for.
func (h *History) storedRows() (rows int) {
	for i := range h.levels {
		if h.levels[i].Stored {
			rows += h.levels[i].Rows
		}
	}
	return rows
}

// endsBefore reports whether all rows are older than a time. mu is held.
func (h *History) endsBefore(t time.Time) bool {
	return !slices.ContainsFunc(h.levels, func(l level) bool { return l.last >= l.index(t) })
}

// replace writes the whole file anew.
func (h *History) replace() error {
	data, rows := h.encode([]byte(magic+" "+strings.Join(h.names, " ")+"\n"), true)
	if err := files.Replace(h.file.path, data); err != nil {
		return err
	}
	h.file.rows = rows
	return nil
}

// encode appends the rows of the stored levels and the starts to data: all, or only the new ones.
func (h *History) encode(data []byte, all bool) (_ []byte, rows int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.levels {
		l := &h.levels[i]
		if !l.Stored || l.first == 0 {
			continue
		}
		from, to := max(l.first, l.last-int64(l.Rows)+1), l.last
		if !all {
			from, to = max(from, l.firstUnsaved), l.lastUnsaved
		}
		for index := from; index <= to; index++ {
			if l.hasNumbers(index) {
				data = appendRow(data, l.step, index, l.row(index))
				rows++
			}
		}
		l.markSaved()
	}
	gaps := slices.Repeat([]float32{gap}, len(h.names))
	for _, second := range h.starts.takeForFile(all) {
		data = appendRow(data, startStep, second, gaps)
		rows++
	}
	return data, rows
}

func isNumber(f float32) bool { return !math.IsNaN(float64(f)) }

func appendRow(data []byte, step, index int64, row []float32) []byte {
	start := len(data)
	data = binary.LittleEndian.AppendUint32(data, 0)
	data = binary.LittleEndian.AppendUint32(data, uint32(step))
	data = binary.LittleEndian.AppendUint64(data, uint64(index))
	for _, f := range row {
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(f))
	}
	binary.LittleEndian.PutUint32(data[start:], crc32.ChecksumIEEE(data[start+4:]))
	return data
}
