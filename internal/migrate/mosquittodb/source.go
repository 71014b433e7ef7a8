package mosquittodb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// kind is the type of a chunk.
type kind uint32

const (
	kindConfig kind = iota + 1
	kindMessage
	kindDelivery
	kindRetained
	kindSubscription
	kindClient
)

func (k kind) String() string {
	names := [...]string{
		"", "settings", "message", "delivery", "retained message", "subscription", "client",
	}
	if k == 0 || int(k) >= len(names) {
		return fmt.Sprintf("unknown type %d", uint32(k))
	}
	return names[k]
}

// maxChunk is the largest possible length of a chunk in bytes: the largest MQTT packet, three
// strings, and the fields of fixed size.
const maxChunk = 268435455 + 3*65535 + 1024

// source reads the file, and counts the bytes that it has read.
type source struct {
	r      io.Reader
	offset int64
}

// take reads n bytes. It allocates memory only as bytes arrive, so a wrong n does no harm.
func (s *source) take(n int64) ([]byte, error) {
	var b bytes.Buffer
	got, err := io.Copy(&b, io.LimitReader(s.r, n))
	s.offset += got
	if err != nil {
		return nil, fmt.Errorf("offset %d: %w", s.offset, err)
	}
	if got < n {
		return b.Bytes(), io.ErrUnexpectedEOF
	}
	return b.Bytes(), nil
}

// header reads the header of the file. It returns io.EOF if the file is empty.
func (s *source) header(db *DB) error {
	p, err := s.take(int64(len(magic)) + 8)
	switch {
	case len(p) == 0 && errors.Is(err, io.ErrUnexpectedEOF):
		return io.EOF
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case len(p) < len(magic) || string(p[:len(magic)]) != magic:
		return &Error{0, "this is not a mosquitto.db: it does not begin as one"}
	case err != nil:
		return &Error{s.offset, "the file ends within its header"}
	}
	v := binary.BigEndian.Uint32(p[len(magic)+4:])
	if v < oldestVersion || v > newestVersion {
		return &Error{int64(len(magic)) + 4, fmt.Sprintf("expected format %d to %d, not %d",
			oldestVersion, newestVersion, v)}
	}
	db.Version = int(v)
	return nil
}

// chunk is a chunk that is being decoded. After a read beyond its end, short is true, and all
// further reads return zero values.
type chunk struct {
	kind   kind
	offset int64 // of its header in the file
	length int
	body   []byte // the bytes that are not decoded yet
	short  bool   // the chunk is too short, or a length in it is wrong
}

// chunk reads the next chunk. It returns io.EOF if the file ends before it, which is the correct
// end of a file.
func (s *source) chunk(l layout) (*chunk, error) {
	c := &chunk{offset: s.offset}
	p, err := s.take(int64(l.headerSize()))
	if len(p) == 0 && errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, io.EOF
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, &Error{
			s.offset, fmt.Sprintf("the file ends within the header of the chunk at %d", c.offset),
		}
	}
	if err != nil {
		return nil, err
	}
	var length uint32
	c.kind, length = l.header(p)
	if c.kind < kindConfig || c.kind > kindClient {
		return nil, &Error{c.offset, fmt.Sprintf("expected a chunk of type %d to %d, not %d",
			kindConfig, kindClient, uint32(c.kind))}
	}
	if length > maxChunk {
		return nil, &Error{
			c.offset, fmt.Sprintf("a chunk (%v) of %d bytes: more than can be", c.kind, length),
		}
	}
	c.body, err = s.take(int64(length))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		missing := int64(length) - int64(len(c.body))
		return nil, &Error{
			s.offset, fmt.Sprintf("the file ends within the chunk (%v) at %d, %d bytes too early",
				c.kind, c.offset, missing),
		}
	}
	c.length = len(c.body)
	return c, err
}

// wrong returns the error for a mistake in the chunk.
func (c *chunk) wrong(format string, args ...any) error {
	return &Error{c.offset, fmt.Sprintf("chunk (%v): ", c.kind) + fmt.Sprintf(format, args...)}
}

// done returns an error if the chunk was too short, or if bytes are left.
func (c *chunk) done() error {
	if c.short {
		return c.wrong("its %d bytes are too few for what it should hold", c.length)
	}
	if len(c.body) > 0 {
		return c.wrong("%d bytes more than it should hold", len(c.body))
	}
	return nil
}

func (c *chunk) bytes(n int) []byte {
	if n > len(c.body) {
		c.short, c.body = true, nil
		return nil
	}
	p := c.body[:n:n]
	c.body = c.body[n:]
	return p
}

func (c *chunk) text(n uint16) string { return string(c.bytes(int(n))) }

func (c *chunk) byte() byte {
	if p := c.bytes(1); p != nil {
		return p[0]
	}
	return 0
}

func (c *chunk) uint16() uint16 {
	if p := c.bytes(2); p != nil {
		return binary.BigEndian.Uint16(p)
	}
	return 0
}

func (c *chunk) uint32() uint32 {
	if p := c.bytes(4); p != nil {
		return binary.BigEndian.Uint32(p)
	}
	return 0
}

// identifier reads an identifier. Its byte order is unknown, but identifiers are only compared with
// each other.
func (c *chunk) identifier() uint64 {
	if p := c.bytes(8); p != nil {
		return binary.LittleEndian.Uint64(p)
	}
	return 0
}

// maxTime is later than every time that a file can contain, in seconds since 1970. It is in a year
// after 30000.
const maxTime = 1 << 40

// time reads a time of 4 or 8 bytes. Its byte order is unknown. With 8 bytes, the wrong byte order
// gives a time after maxTime, so time takes the other one.
func (c *chunk) time(size int) int64 {
	p := c.bytes(size)
	switch {
	case p == nil:
		return 0
	case size == 4: // both byte orders give possible times; nearly all machines are little-endian
		return int64(binary.LittleEndian.Uint32(p))
	}
	for _, v := range [...]uint64{binary.LittleEndian.Uint64(p), binary.BigEndian.Uint64(p)} {
		if v < maxTime {
			return int64(v)
		}
	}
	c.short = true
	return 0
}
