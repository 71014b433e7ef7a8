package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// ErrNoStore means that there is no store in a folder.
var ErrNoStore = errors.New("there is no store")

// Reader reads a store that no broker has open. It changes nothing.
type Reader struct {
	db   *pebble.DB
	lock *pebble.Lock // It is nil after Glance.
}

// OpenReader opens the store in a folder for reading. The error may wrap ErrNoStore, ErrInUse,
// ErrOldFormat or ErrVersion, or describe damage.
func OpenReader(dir string) (*Reader, error) {
	lock, err := lockStore(dir, toRead)
	if err != nil {
		return nil, err
	}
	db, l, err := openToRead(vfs.Default, dir)
	if err == nil && l.old() {
		err = errors.Join(ErrOldFormat, db.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("store: %s: %w", dir, errors.Join(err, lock.Close()))
	}
	return &Reader{db: db, lock: lock}, nil
}

// Glance is OpenReader without the lock, so that it cannot make the start of a broker fail. If a
// broker has the store open, what it reads may be old, and reading may fail.
func Glance(dir string) (*Reader, error) {
	db, l, err := openToRead(vfs.Default, dir)
	if err != nil {
		return nil, err
	}
	if l.old() {
		return nil, errors.Join(ErrOldFormat, db.Close())
	}
	return &Reader{db: db}, nil
}

// openToRead checks and opens a store of any known format. It writes nothing, and takes no lock.
func openToRead(fsys vfs.FS, dir string) (*pebble.DB, layout, error) {
	if swapping(fsys, dir) {
		return nil, layout{}, ErrOldFormat // its upgrade was interrupted
	}
	db, files, err := integrity.Open(fsys, dir, integrity.Options{Ingests: replicated})
	if err != nil {
		return nil, layout{}, corrupt(newerLibrary(err))
	}
	l, err := readLayout(db)
	if err == nil && l.version == 0 {
		err = checkNoTables(fsys, dir)
	}
	if err != nil {
		return nil, l, errors.Join(corrupt(err), db.Close())
	}
	l.files = files
	return db, l, nil
}

// replicated reports whether a store has applied entries of a cluster.
func replicated(db pebble.Reader) (is bool) {
	for shard := 0; shard < store.Shards && !is; shard++ {
		st, _ := readState(db, byte(shard)) // the caller finds damage
		is = st.index > 0
	}
	return is
}

// corrupt turns an error about a damaged file into ErrDamaged.
func corrupt(err error) error {
	_, found := errors.AsType[integrity.Damage](err)
	if !found && !pebble.IsCorruptionError(err) || errors.Is(err, ErrVersion) ||
		strings.Contains(err.Error(), ifDamaged) {
		return err
	}
	if i := pebble.ExtractDataCorruptionInfo(err); i != nil {
		return damage(*i)
	}
	return fmt.Errorf("%w: %w; %s", ErrDamaged, err, ifDamaged)
}

// Close closes the store.
func (r *Reader) Close() error {
	if r.lock == nil {
		return r.db.Close()
	}
	return errors.Join(r.db.Close(), r.lock.Close())
}

// release closes the store but keeps its lock. The caller must close the lock.
func (r *Reader) release() (*pebble.Lock, error) {
	if err := r.db.Close(); err != nil {
		return nil, errors.Join(err, r.lock.Close())
	}
	return r.lock, nil
}

// empty reports whether the store has no session, no retained message and no value.
func (r *Reader) empty() (bool, error) {
	for _, kind := range [...]byte{kindSession, kindRetained, kindValue} {
		c, err := newCursor(r.db, kind)
		if err != nil {
			return false, err
		}
		some := c.valid
		if err := c.close(); err != nil || some {
			return false, err
		}
	}
	return true, nil
}

// Stored is a session as a store has it.
type Stored struct {
	store.Session
	Attached         bool     // its client was connected at the last write to the store
	Received         []uint16 // packet ids of QoS 2 messages received and not yet released
	Queued, InFlight int      // numbers of deliveries: not sent yet, and sent but not acknowledged
}

// end notes that the connection of an attached session has ended with its process.
func (s *Stored) end(now time.Time) {
	if s.Attached {
		ended := session{expiry: s.Expiry, will: s.Will}
		ended.abandon(now)
		s.ExpiresAt, s.Will = ended.expires, ended.will
	}
}

// Sessions calls fn for each session.
func (r *Reader) Sessions(fn func(*Stored) error) error {
	return each(r.db, kindSession, func(key, value []byte) error {
		sess, err := decodeSession(refOf(key), value)
		if err != nil {
			return err
		}
		out := &Stored{Attached: sess.attached, Session: sess.kept()}
		if err := r.fill(out); err != nil {
			return err
		}
		return fn(out)
	})
}

// fill reads the subscriptions, the received packet ids and the lengths of the queue of a session.
func (r *Reader) fill(s *Stored) error {
	err := r.of(kindSubscription, s.Ref, func(key, value []byte) error {
		sub, err := decodeSubscription(string(key[refSize:]), value)
		s.Subscriptions = append(s.Subscriptions, sub)
		return err
	})
	if err != nil {
		return err
	}
	err = r.of(kindReceived, s.Ref, func(key, _ []byte) error {
		if len(key) != refSize+2 {
			return wire.ErrMalformed
		}
		s.Received = append(s.Received, binary.BigEndian.Uint16(key[refSize:]))
		return nil
	})
	if err != nil {
		return err
	}
	sent, err := r.sent(s.Ref)
	if err != nil {
		return err
	}
	return r.of(kindEntry, s.Ref, func(key, _ []byte) error {
		if ordinalOf(key) <= sent {
			s.InFlight++
		} else {
			s.Queued++
		}
		return nil
	})
}

// sent returns the ordinal up to which a session's queue was sent.
func (r *Reader) sent(ref store.Ref) (uint64, error) {
	key := refKey(nil, kindProgress, ref)
	v, err := get(r.db, key)
	if err != nil || v == nil {
		return 0, err
	}
	p, err := decodeProgress(v)
	if err != nil {
		return 0, damaged(key, err)
	}
	return p.ordinal, nil
}

// of calls fn for each key of a kind that belongs to a session.
func (r *Reader) of(kind byte, ref store.Ref, fn func(key, value []byte) error) error {
	c, err := newCursor(r.db, kind)
	if err != nil {
		return err
	}
	c.seek(refKey(nil, kind, ref))
	return errors.Join(c.of(ref, fn), c.close())
}

// Queue calls fn for each delivery of a session, in order.
func (r *Reader) Queue(ref store.Ref, fn func(*store.Delivery) error) error {
	sent, err := r.sent(ref)
	if err != nil {
		return err
	}
	w := &window{ref: ref}
	for after := uint64(0); after < math.MaxUint64; {
		entries, end, err := readEntries(r.db, ref, after, math.MaxUint64, windowMessages())
		if err != nil {
			return err
		}
		for i := range entries {
			e := &entries[i]
			if e.state == store.Queued && e.ordinal <= sent {
				e.state = store.Sent
			}
			d := w.delivery(e)
			if err := fn(&d); err != nil {
				return err
			}
		}
		after = end
	}
	return nil
}

// Retained calls fn for each retained message, in the order of the topics.
func (r *Reader) Retained(fn func(*store.Message) error) error {
	return inOrder(r.db, kindRetained, nil, nil, func(topic, value []byte) error {
		m, err := wire.DecodeMessage(value)
		if err != nil {
			return damaged(topic, err)
		}
		return fn(m)
	})
}

// verify reads everything once, to find what is damaged or missing.
func (r *Reader) verify() error {
	err := r.Sessions(func(s *Stored) error {
		return r.Queue(s.Ref, func(*store.Delivery) error { return nil })
	})
	if err != nil {
		return err
	}
	return errors.Join(r.Retained(func(*store.Message) error { return nil }),
		r.Values(func(*store.Value) error { return nil }))
}

// content reads everything that a store has.
func (r *Reader) content() (c *Content, err error) {
	c = new(Content)
	err = r.Sessions(func(s *Stored) error {
		s.end(time.Now())
		in := Session{Session: s.Session, Received: s.Received}
		err := r.Queue(s.Ref, func(d *store.Delivery) error {
			in.Queue = append(in.Queue, *d)
			return nil
		})
		c.Sessions = append(c.Sessions, in)
		return err
	})
	err = errors.Join(err, r.Retained(func(m *store.Message) error {
		c.Retained = append(c.Retained, m)
		return nil
	}), r.Values(func(v *store.Value) error {
		c.Values = append(c.Values, *v)
		return nil
	}))
	return c, err
}
