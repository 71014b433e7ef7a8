package disk

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// An exported shard has a first line, and then records: the length of the key, the key without its
// shard, the length of the value, the value. The last record has an empty key. Its value is the
// number of records before it, and the CRC-32C of everything before it.
const exportHeader = "unio shard 1\n"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrExport means that an exported shard is damaged, not complete, or from another version.
var ErrExport = errors.New("the exported shard cannot be used")

// wholeShard returns the range of all keys of a shard, without the format of the folder.
func wholeShard(n byte) *pebble.IterOptions {
	return &pebble.IterOptions{LowerBound: []byte{n, kindFormat + 1}, UpperBound: []byte{n, 0xFF}}
}

// Export writes everything of a shard as it is now. Commits go on meanwhile.
func (s *Store) Export(w io.Writer, n byte) error {
	if err := s.refresh(n); err != nil {
		return err
	}
	if err := s.reading(); err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	it, err := s.db.NewIter(wholeShard(n))
	if err != nil {
		return err
	}
	sum, records := crc32.New(castagnoli), uint64(0)
	b := bufio.NewWriterSize(w, 1<<16)
	write := func(p []byte) {
		_, _ = sum.Write(p)
		if err == nil {
			_, err = b.Write(p)
		}
	}
	write([]byte(exportHeader))
	var record []byte
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		records++
		record = wire.AppendText(wire.AppendText(record[:0], it.Key()[1:]), it.Value())
		write(record)
	}
	end := binary.BigEndian.AppendUint64(nil, records)
	write(wire.AppendText([]byte{0}, binary.BigEndian.AppendUint32(end, sum.Sum32())))
	return errors.Join(err, it.Close(), b.Flush())
}

// readExport calls set for each key of an exported shard, in their order. set must not keep its
// arguments.
func readExport(r *bufio.Reader, n byte, set func(key, value []byte) error) error {
	in := &exportReader{r: r, sum: crc32.New(castagnoli)}
	if string(in.take(uint64(len(exportHeader)))) != exportHeader && in.err == nil {
		return fmt.Errorf("%w: it does not begin with %q", ErrExport, exportHeader)
	}
	key := []byte{n}
	for records := uint64(0); ; records++ {
		sum := in.sum.Sum32()
		key = append(key[:1], in.field()...)
		value := in.field()
		if in.err == nil && len(key) > 1 {
			in.err = set(key, value)
		}
		if in.err != nil {
			return fmt.Errorf("%w: byte %d: %w", ErrExport, in.offset, in.err)
		}
		if len(key) > 1 {
			continue
		}
		end := binary.BigEndian.AppendUint64(nil, records)
		if string(binary.BigEndian.AppendUint32(end, sum)) != string(value) {
			return fmt.Errorf("%w: it is damaged: the checksum at its end, at byte %d, is wrong",
				ErrExport, in.offset)
		}
		return nil
	}
}

// exportReader reads the fields of an exported shard. After the first error it returns nothing.
type exportReader struct {
	r      *bufio.Reader
	sum    hash.Hash32
	offset int64
	buffer []byte
	err    error
}

// ReadByte implements io.ByteReader.
func (in *exportReader) ReadByte() (byte, error) {
	p := in.take(1)
	if in.err != nil {
		return 0, in.err
	}
	return p[0], nil
}

// field reads a length and as many bytes.
func (in *exportReader) field() []byte {
	size, err := binary.ReadUvarint(in)
	if in.err == nil {
		in.err = err
	}
	if size > store.MaxData {
		in.err = fmt.Errorf("a field has %d bytes, expected at most %d", size, store.MaxData)
	}
	return in.take(size)
}

// take reads the next bytes, which are valid until the next call. It takes memory only for what is
// there.
func (in *exportReader) take(size uint64) []byte {
	p := in.buffer[:0]
	for in.err == nil && uint64(len(p)) < size {
		part := min(size-uint64(len(p)), 1<<20)
		p = slices.Grow(p, int(part))[:uint64(len(p))+part]
		var got int
		got, in.err = io.ReadFull(in.r, p[uint64(len(p))-part:])
		in.offset += int64(got)
	}
	if in.err != nil {
		return nil
	}
	_, _ = in.sum.Write(p)
	in.buffer = p
	return p
}
