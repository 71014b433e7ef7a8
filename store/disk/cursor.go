package disk

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

// each calls fn for each key of a kind, in order: shard by shard.
func each(from pebble.Reader, kind byte, fn func(key, value []byte) error) error {
	c, err := newCursor(from, kind)
	if err != nil {
		return err
	}
	return c.each(fn)
}

// eachOf calls fn for each key of a kind in one shard, in order.
func eachOf(from pebble.Reader, shard, kind byte, fn func(key, value []byte) error) error {
	c, err := newShardCursor(from, shard, kind)
	if err != nil {
		return err
	}
	return c.each(fn)
}

// each calls fn for the keys that are left, and closes the cursor.
func (c *cursor) each(fn func(key, value []byte) error) error {
	for ; c.valid; c.next() {
		if err := fn(c.it.Key(), c.it.Value()); err != nil {
			key := append([]byte(nil), c.it.Key()...)
			_ = c.close()
			return damaged(key, err)
		}
	}
	return c.close()
}

// close closes the cursor, and returns the error that has ended it early.
func (c *cursor) close() error { return errors.Join(c.err, c.it.Close()) }

// cursor reads the keys of a kind, in order: shard by shard.
type cursor struct {
	it    *pebble.Iterator
	kind  byte
	valid bool
	err   error // about a key that the format does not have
}

func newCursor(from pebble.Reader, kind byte) (*cursor, error) {
	return openCursor(from, kind, nil)
}

// newShardCursor returns a cursor for the keys of one shard.
func newShardCursor(from pebble.Reader, shard, kind byte) (*cursor, error) {
	return openCursor(from, kind, &pebble.IterOptions{
		LowerBound: []byte{shard, kind}, UpperBound: []byte{shard, kind + 1},
	})
}

func openCursor(from pebble.Reader, kind byte, o *pebble.IterOptions) (*cursor, error) {
	it, err := from.NewIter(o)
	if err != nil {
		return nil, err
	}
	c := &cursor{it: it, kind: kind}
	c.seek([]byte{0, kind})
	return c, nil
}

func (c *cursor) next() { c.skip(c.it.Next()) }

func (c *cursor) seek(key []byte) { c.skip(c.it.SeekGE(key)) }

// toLastOf moves from a key of a session to its last one, and reports whether the cursor is valid.
func (c *cursor) toLastOf(ref store.Ref) bool {
	c.skip(c.it.SeekLT(refKey(nil, c.kind, ref+1)))
	return c.valid
}

// skip goes on to the next key of the kind, which may be in a later shard. found says whether the
// iterator is at a key.
func (c *cursor) skip(found bool) {
	for c.valid = false; found && !c.valid; {
		key := c.it.Key()
		if bytes.Equal(key, firstFormatKey) {
			found = c.it.Next()
			continue
		}
		if c.err = checkKey(key); c.err != nil {
			return
		}
		switch shard, kind := key[0], key[1]; {
		case kind == c.kind:
			c.valid = true
		case kind < c.kind:
			found = c.it.SeekGE([]byte{shard, c.kind})
		case shard == store.Shards-1:
			return
		default:
			found = c.it.SeekGE([]byte{shard + 1, c.kind})
		}
	}
}

// of calls fn for each key of a session. The caller must ask for sessions in the order of their
// Refs. The cursor skips the keys of other sessions.
func (c *cursor) of(ref store.Ref, fn func(key, value []byte) error) error {
	for ; c.valid && refOf(c.it.Key()) < ref; c.next() {
	}
	for ; c.valid && refOf(c.it.Key()) == ref; c.next() {
		if err := fn(c.it.Key(), c.it.Value()); err != nil {
			return damaged(c.it.Key(), err)
		}
	}
	return nil
}
