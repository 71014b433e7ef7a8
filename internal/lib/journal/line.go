package journal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
)

// The file is text. Its first line is "unio NAME VERSION". Each further line has the CRC-32 of a
// record as eight hexadecimal digits, a space, and the record as JSON. So damage costs only the
// lines that it touches.

// usualLineSize bounds what is allocated in advance for a file with many line breaks.
const usualLineSize = 128

// A line is one record of the file.
type line[T any] struct {
	record *T // nil unless the line was read for Open
	label  Label
	place  uint64 // see inOrder
	text   []byte // without the line break
}

// size returns the bytes that the line takes in the file.
func (l *line[T]) size() int64 { return int64(len(l.text)) + 1 }

func (j *Journal[T]) header() []byte {
	return fmt.Appendf(nil, "unio %s %d\n", j.options.Name, j.options.Version)
}

func (j *Journal[T]) encode(records []T) ([]line[T], error) {
	lines := make([]line[T], len(records))
	for i := range records {
		record, err := json.Marshal(&records[i])
		if err != nil {
			return nil, fmt.Errorf("encode a record of %s: %w", j.options.Path, err)
		}
		lines[i].label = j.options.Label(&records[i])
		lines[i].text = fmt.Appendf(nil, "%08x %s", crc32.ChecksumIEEE(record), record)
	}
	return lines, nil
}

// join appends the text of the lines to data.
func join[T any](data []byte, lines []line[T]) []byte {
	var size int64
	for i := range lines {
		size += lines[i].size()
	}
	data = slices.Grow(data, int(size))
	for i := range lines {
		data = append(append(data, lines[i].text...), '\n')
	}
	return data
}

// decode returns the intact records of a file. It accepts what an editor may have added: a byte
// order mark, carriage returns, trailing blanks and empty lines.
func (j *Journal[T]) decode(data []byte, keepRecords bool) ([]line[T], error) {
	header, rest, _ := bytes.Cut(bytes.TrimPrefix(data, []byte("\ufeff")), []byte("\n"))
	damaged := 0
	var version int
	if _, err := fmt.Sscanf(string(header), "unio "+j.options.Name+" %d", &version); err != nil {
		damaged++
	} else if err := j.options.Version.Reads(version); err != nil {
		return nil, err
	}
	lines := make([]line[T], 0, min(bytes.Count(rest, []byte("\n")), len(rest)/usualLineSize))
	for text := range bytes.Lines(rest) {
		text = bytes.TrimSpace(text)
		if len(text) == 0 {
			continue
		}
		l, ok := j.decodeLine(text)
		if !ok {
			damaged++
			continue
		}
		if !keepRecords {
			l.record = nil
		}
		lines = append(lines, l)
	}
	if damaged > 0 {
		return lines, fmt.Errorf("%w (lines skipped: %d, records read: %d)", ErrDamaged, damaged,
			len(lines))
	}
	if !bytes.HasSuffix(data, []byte("\n")) {
		return lines, fmt.Errorf("%w (its last line has no line break)", ErrDamaged)
	}
	return lines, nil
}

func (j *Journal[T]) decodeLine(text []byte) (l line[T], ok bool) {
	digits, record, _ := bytes.Cut(text, []byte(" "))
	checksum, err := strconv.ParseUint(string(digits), 16, 32)
	if err != nil || uint32(checksum) != crc32.ChecksumIEEE(record) {
		return l, false
	}
	l.record = new(T)
	if err := json.Unmarshal(record, l.record); err != nil {
		return l, false
	}
	l.label, l.text = j.options.Label(l.record), text
	return l, true
}
