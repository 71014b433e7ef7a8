package integrity

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Salvage calls set with the newest readable value of each key of the database in dir, in no order.
// It returns the damage that it has met, and whether that may have cost data. Where a deletion or a
// newer value is lost, an older value comes back. Salvage changes nothing in dir. It sorts in
// scratch, an empty database without a log, and stops if room returns an error before a write.
func Salvage(
	fsys vfs.FS, dir string, scratch *pebble.DB, room func() error, log *slog.Logger,
	set func(key, value []byte) error,
) (damage []error, lost bool, err error) {
	f, err := examine(fsys, dir)
	if err != nil {
		return nil, false, err
	}
	f.Warn(log)
	f.damage = slices.Concat(f.damage, f.gaps, f.holes)
	harmless := 0
	if f.unlisted { // the first damage is that of the manifest
		harmless++
	}
	s := &salvage{Folder: f, batch: scratch.NewBatch(), room: room}
	tables, err := s.tables()
	if err != nil {
		return nil, false, err
	}
	for _, t := range tables {
		err := withTable(fsys, fsys.PathJoin(dir, t.name), func(r *sstable.Reader) error {
			return s.readTable(r, t)
		})
		if err != nil {
			s.damage = append(s.damage, err)
		}
	}
	for _, e := range f.whole {
		if e.name != f.manifest {
			s.readLog(fsys.PathJoin(dir, e.name))
		}
	}
	s.commit()
	if err := errors.Join(s.err, s.batch.Close()); err != nil {
		return nil, false, err
	}
	return s.damage, len(s.damage) > harmless, s.newest(scratch, set)
}

// salvage collects all versions of all keys. In scratch a key is followed by its inverted sequence
// number, so the newest version comes first. A value begins with its kind.
type salvage struct {
	*Folder
	batch      *pebble.Batch
	room       func() error
	deleted    []span
	key, value []byte
	err        error // of scratch
}

// span is a range of keys whose earlier versions are deleted.
type span struct {
	start, end []byte
	seq        pebble.SeqNum
}

// table is the part of a file that belongs to the database.
type table struct {
	name        string
	first, last []byte        // nil: no bound
	seq         pebble.SeqNum // of all keys, if the table was ingested; else 0
}

// tables returns the tables of the manifest, and those in the folder that are newer than all of
// them: the manifest may have lost its end.
func (s *salvage) tables() (tables []table, err error) {
	levels, err := s.listed()
	if err != nil {
		s.damage = append(s.damage, err)
	}
	newest := uint64(0)
	for _, t := range slices.Concat(levels...) {
		newest = max(newest, uint64(t.BackingSSTNum))
		tables = append(tables,
			table{name: tableName(&t), first: t.Smallest.UserKey, last: t.Largest.UserKey})
		if t.SmallestSeqNum == t.LargestSeqNum {
			tables[len(tables)-1].seq = t.LargestSeqNum
		}
	}
	names, err := s.fs.List(s.dir)
	slices.Sort(names) // if two have a key with the same sequence number, the newer one counts
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, tableSuffix)
		if n, _ := strconv.ParseUint(digits, 10, 64); ok && n > newest {
			tables = append(tables, table{name: name})
		}
	}
	return tables, err
}

func (s *salvage) listed() ([][]pebble.SSTableInfo, error) {
	if s.unlisted {
		return nil, nil
	}
	db, err := openToRead(withoutLogs{s.fs}, s.dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = db.Close() }() // it was only read
	return db.SSTables()
}

// withoutLogs is a file system in which Pebble finds no log.
type withoutLogs struct{ vfs.FS }

// List implements vfs.FS.
func (w withoutLogs) List(dir string) ([]string, error) {
	names, err := w.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return logNumber(name) != 0 }), err
}

// readTable reads a table in ranges, one for each first byte of a key. If a range has a damaged
// block, it is also read from its end.
func (s *salvage) readTable(r *sstable.Reader, t table) error {
	var failed error
	for b := range math.MaxUint8 + 1 {
		lower, upper := []byte{byte(b)}, []byte{byte(b + 1)}
		if b == math.MaxUint8 {
			upper = nil
		}
		if err := s.readRange(r, t, lower, upper, false); err != nil {
			failed = fmt.Errorf("a part cannot be read: %w", err)
			_ = s.readRange(r, t, lower, upper, true) // it ends with the same damage
		}
	}
	it, err := r.NewRawRangeDelIter(context.Background(), sstable.NoFragmentTransforms,
		sstable.NoReadEnv)
	if it == nil {
		return errors.Join(failed, err)
	}
	defer it.Close()
	d, err := it.First()
	for ; d != nil; d, err = it.Next() {
		s.add(pebble.InternalKeyKindRangeDelete, d.Start, d.End, max(d.LargestSeqNum(), t.seq))
	}
	return errors.Join(failed, err)
}

func (s *salvage) readRange(r *sstable.Reader, t table, lower, upper []byte, back bool) error {
	it, err := r.NewIter(sstable.NoTransforms, lower, upper, sstable.AssertNoBlobHandles)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // it repeats the error
	kv, step := it.SeekGE(lower, 0), it.Next
	if back && upper == nil {
		kv, step = it.Last(), it.Prev
	} else if back {
		kv, step = it.SeekLT(upper, 0), it.Prev
	}
	for ; kv != nil; kv = step() {
		value, _, err := kv.Value(nil)
		if err != nil {
			return err
		}
		key := kv.K.UserKey
		if bytes.Compare(key, t.first) >= 0 && (t.last == nil || bytes.Compare(key, t.last) <= 0) {
			s.add(kv.Kind(), key, value, max(kv.SeqNum(), t.seq))
		}
	}
	return it.Error()
}

// readLog reads all whole batches of a log, also those after damage.
func (s *salvage) readLog(path string) {
	var r record
	_, err := eachChunk(s.fs, path, func(c *chunk) {
		if !r.add(c) {
			return
		}
		h, ok := batchrepr.ReadHeader(r.data)
		for batch, seq := batchrepr.Read(r.data), h.SeqNum; ok; {
			kind, key, value, more, _ := batch.Next() // the checksum is right
			if ok = more; ok && kind != pebble.InternalKeyKindLogData {
				s.add(kind, key, value, seq)
				seq++
			}
		}
	})
	if err != nil {
		s.damage = append(s.damage, err)
	}
}

const salvageBatch = 1 << 20

func (s *salvage) add(kind pebble.InternalKeyKind, key, value []byte, seq pebble.SeqNum) {
	if kind == pebble.InternalKeyKindRangeDelete {
		s.deleted = append(s.deleted, span{bytes.Clone(key), bytes.Clone(value), seq})
		return
	}
	if s.err != nil {
		return
	}
	s.key = append(binary.BigEndian.AppendUint32(s.key[:0], uint32(len(key))), key...)
	s.key = binary.BigEndian.AppendUint64(s.key, ^uint64(seq))
	s.value = append(append(s.value[:0], byte(kind)), value...)
	if s.err = s.batch.Set(s.key, s.value, nil); s.err == nil && s.batch.Len() > salvageBatch {
		s.commit()
	}
}

func (s *salvage) commit() {
	if s.err = cmp.Or(s.err, s.room()); s.err == nil {
		s.err = s.batch.Commit(pebble.NoSync)
	}
	s.batch.Reset()
}

// newest calls set for each key whose newest version is a value.
func (s *salvage) newest(scratch *pebble.DB, set func(key, value []byte) error) error {
	it, err := scratch.NewIter(nil)
	if err != nil {
		return err
	}
	var previous []byte
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		end := len(it.Key()) - 8
		key, seq := it.Key()[4:end], pebble.SeqNum(^binary.BigEndian.Uint64(it.Key()[end:]))
		if bytes.Equal(key, previous) {
			continue
		}
		previous = append(previous[:0], key...)
		deletes := func(d span) bool {
			return d.seq > seq && bytes.Compare(d.start, key) <= 0 && bytes.Compare(key, d.end) < 0
		}
		kind := pebble.InternalKeyKind(it.Value()[0])
		if (kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindSetWithDelete) &&
			!slices.ContainsFunc(s.deleted, deletes) {
			err = set(key, it.Value()[1:])
		}
	}
	return errors.Join(err, it.Close())
}
