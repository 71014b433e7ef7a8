// Package journal keeps a history of records in one file that is bounded by size and by age.
//
// The caller holds the records in memory, and appends the new ones in batches, so that a memory
// card is written rarely. An empty batch writes nothing. When the file is full, it is written anew
// with as many records as fit into half of its size. [Label] says which records stay.
//
// A journal is for what is useful to know, and never for what the broker has promised to keep: a
// damaged record is skipped and reported. The package starts no goroutines, and its functions wait
// for the disk.
package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// MaxBytes is the largest size that a journal may have.
const MaxBytes = 256 << 20

// ErrDamaged means that some lines of the file could not be read.
var ErrDamaged = errors.New("the file is damaged or cut short")

// Options describe a journal whose records have the type T. They are stored as JSON.
type Options[T any] struct {
	Path string
	// Name and Version identify the format in the first line of the file. Name is one word.
	Name    string
	Version format.Version
	// MaxBytes bounds the size of the file, apart from the rows.
	MaxBytes int64
	// MaxRowBytes is the room for the current rows: see Label.Row. They may add one and a half
	// times their size to the file, so that it is not written anew more often as they grow.
	MaxRowBytes int64
	// MaxAge is how long a record is kept. With 0, only MaxBytes removes records.
	MaxAge time.Duration
	// Label describes a record.
	Label func(*T) Label
}

// A Label has what a journal must know about a record to decide whether it stays.
type Label struct {
	// Time is when the record was last true. Its age counts from then.
	Time time.Time
	// Key identifies a record that may be appended again with newer content. The later record then
	// replaces the earlier one. Records with an empty Key are never replaced.
	Key string
	// Seq gives a record its place, if the caller does not append them in their order. With 0, a
	// record follows all that were appended before it.
	Seq uint64
	// Subject names what a series of records is about, and Ongoing says that this record describes
	// a state of the subject. Such a record does not expire until a later record has its Subject.
	Subject string
	Ongoing bool
	// Row names a row of a table that the caller keeps in the journal. The last record with that
	// name is the current row, unless it DeletesRow. Current rows have a room of their own, so the
	// other records cannot displace them.
	Row        string
	DeletesRow bool
	// Owners say whose room the record takes, from the widest group to the narrowest, such as a
	// tenant, an address and a client. In a full journal, the group with the most bytes loses its
	// oldest records, at each of these levels. Unused levels are empty.
	Owners [3]string
}

// A Journal is an open journal. Only one goroutine at a time may use it. It holds no file
// descriptor, so it need not be closed.
type Journal[T any] struct {
	options Options[T]
	// readOnly is set if a newer release has written the file.
	readOnly bool
	// appendable is set while the file is known to have a header and only whole records.
	appendable bool
	size       int64     // of the file, in bytes
	rowBytes   int64     // what the rows added, when the file was last read or written anew
	oldest     time.Time // the earliest Label.Time in the file
}

// Open reads a journal, and returns its records in their order: see Label.Seq. It leaves out
// those that were replaced, or have expired at the time now. It writes nothing, and a missing file
// is an empty journal.
//
// The Journal and the records can be used even if there is an error, which the caller should
// report. After [ErrDamaged], the next Append repairs the file. After format.ErrNewer, the file is
// left as it is, and Append does nothing.
func Open[T any](options Options[T], now time.Time) (*Journal[T], []T, error) {
	j := &Journal[T]{options: options}
	lines, err := j.read(true)
	j.readOnly = errors.Is(err, format.ErrNewer)
	lines = inOrder(lines)
	renewOngoing(lines, now)
	j.oldest = j.oldestTime(lines, now)
	lines = j.current(lines, now)
	j.rowBytes = min(sizeOfRows(lines), options.MaxRowBytes)
	records := make([]T, len(lines))
	for i := range lines {
		records[i] = *lines[i].record
	}
	return j, records, err
}

// SetLimits changes Options.MaxBytes and Options.MaxAge. The next Append applies them.
func (j *Journal[T]) SetLimits(maxBytes int64, maxAge time.Duration) {
	j.options.MaxBytes, j.options.MaxAge = maxBytes, maxAge
}

// Append adds a batch of records with one write, and syncs the file. After an error, the caller may
// append the same records again; those without a Label.Key may then be there twice.
func (j *Journal[T]) Append(records []T, now time.Time) error { return j.add(records, now, true) }

// AppendWithoutSync is like Append, but leaves it to the system when the records reach the disk.
// They survive a crash of the process, but a power cut may lose or damage them.
func (j *Journal[T]) AppendWithoutSync(records []T, now time.Time) error {
	return j.add(records, now, false)
}

func (j *Journal[T]) add(records []T, now time.Time, withSync bool) error {
	if len(records) == 0 || j.readOnly {
		return nil
	}
	batch, err := j.encode(records)
	if err != nil {
		return err
	}
	data := join(nil, batch)
	isFull := j.size+int64(len(data)) > j.options.MaxBytes+j.rowBytes*3/2
	if !j.appendable || isFull || j.isOverdue(now) {
		return j.rewrite(batch, now)
	}
	j.appendable = false // a write that fails may leave half a record
	err = appendToFile(j.options.Path, data, j.size, withSync)
	if errors.Is(err, errChanged) {
		return j.rewrite(batch, now)
	}
	if err != nil {
		return err
	}
	j.appendable = true
	j.size += int64(len(data))
	j.oldest = j.oldestTime(batch, j.oldest)
	return nil
}

// isOverdue reports whether expired records have been in the file for long enough to justify
// writing it anew. They get a quarter of MaxAge, so that this is rare.
func (j *Journal[T]) isOverdue(now time.Time) bool {
	maxAge := j.options.MaxAge
	return maxAge > 0 && now.Sub(j.oldest)-maxAge > maxAge/4
}

// rewrite replaces the file by one with the best of its records and of the batch.
func (j *Journal[T]) rewrite(batch []line[T], now time.Time) error {
	lines, err := j.read(false)
	if err != nil && !errors.Is(err, ErrDamaged) {
		j.appendable = false
		return err
	}
	header := j.header()
	lines = inOrder(append(lines, batch...))
	renewOngoing(lines, now)
	lines = j.current(lines, now)
	lines = fit(lines, j.options.MaxBytes/2-int64(len(header)), j.options.MaxRowBytes)
	data := join(header, lines)
	j.appendable = false
	if err := files.Replace(j.options.Path, data); err != nil {
		return err
	}
	j.appendable, j.size, j.oldest = true, int64(len(data)), j.oldestTime(lines, now)
	j.rowBytes = max(j.size-j.options.MaxBytes/2, 0)
	return nil
}

// read returns all intact lines of the file, and notes its size and whether it is appendable.
func (j *Journal[T]) read(keepRecords bool) ([]line[T], error) {
	data, err := files.Read(j.options.Path, MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	lines, err := j.decode(data, keepRecords)
	j.appendable, j.size = err == nil, int64(len(data))
	if err != nil {
		return lines, fmt.Errorf("%s: %w", j.options.Path, err)
	}
	return lines, nil
}

// errChanged means that somebody else has removed or changed the file.
var errChanged = errors.New("the file has changed")

// appendToFile appends data to a file that should have the given size.
func appendToFile(path string, data []byte, size int64, withSync bool) error {
	f, _, err := files.Append(path, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() != size {
		err = errChanged
	}
	if err == nil {
		_, err = f.Write(data)
	}
	if err == nil && withSync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
