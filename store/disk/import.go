package disk

import (
	"errors"
	"fmt"
	"log/slog"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Content is the content of a store.
type Content struct {
	Sessions []Session
	Retained []*store.Message
	Values   []store.Value
}

// Session is a session whose client is not connected, with its queue. Ref is not used.
type Session struct {
	store.Session
	Received []uint16 // packet ids of QoS 2 messages received and not yet released
	// Queue begins with the deliveries that were sent, in the states Sent and Released. Their
	// packet ids are kept. They must go up, and begin again at 1 after 65535. All other deliveries
	// are Queued, and Import assigns their packet ids in order. Import also assigns all ordinals.
	Queue  []store.Delivery
	LastID uint16 // if nothing was sent: the packet id before that of the first delivery
}

// NewFolder has the options of Import, Restore, Salvage and Upgrade.
type NewFolder struct {
	Sync Sync // the same as in the Options with which the store will be opened
	// Replace allows the new folder to replace a store that has content.
	Replace bool
	// Finish is called with the complete folder before it is renamed. It can give the folder to its
	// owner, for example. It may be nil.
	Finish func(folder string) error
	// Progress is called from time to time while a store is imported or converted, with the number
	// of records that are written, and with that of all. It may be nil.
	Progress func(written, all int)
	// MountPoints are needed to convert a store of format 1 whose broker had mount points.
	MountPoints MountPoints
	// Tables are checked by Restore and Upgrade.
	Tables Tables
	// Log is told when a store is converted, and how far that has come. It may be nil.
	Log *slog.Logger
}

// ErrNotEmpty means that the folder already has content. The folder was not changed.
var ErrNotEmpty = errors.New("the store is not empty")

// Import creates the store dir with the content c. It writes to a folder next to dir, and renames
// this folder at the end. So dir has everything or nothing of c. Import replaces an empty store. If
// dir has a store with content, the error wraps ErrNotEmpty, unless o.Replace is set. If a process
// has the store open, the error wraps ErrInUse.
func Import(dir string, c *Content, o NewFolder) error {
	return o.build(dir, func(folder string) error {
		w := &importer{progress: o.Progress}
		return w.create(vfs.Default, folder, o.Sync, measure(vfs.Default, folder).memTableSize(),
			func() error { return w.write(c) })
	})
}

// create makes a store in a folder, and calls fill to write its keys. The store needs no log,
// because nobody uses it before it is complete.
func (w *importer) create(
	fsys vfs.FS, folder string, s Sync, memTable uint64, fill func() error,
) error {
	return w.open(fsys, folder, s, memTable, func() error {
		return errors.Join(mark(w.batch), fill())
	})
}

// open is create for a database that is not marked as a store.
func (w *importer) open(
	fsys vfs.FS, folder string, s Sync, memTable uint64, fill func() error,
) (err error) {
	w.db, err = pebble.Open(folder, &pebble.Options{
		FS: &syncFS{FS: fsys, now: true}, FormatMajorVersion: s.libraryFormat(),
		MemTableSize: memTable, DisableWAL: true, Logger: integrity.Silent{},
	})
	if err != nil {
		return err
	}
	w.batch = w.db.NewBatch()
	w.room = func() error { return measure(fsys, folder).holds(memTables * memTable) }
	if err = fill(); err == nil {
		err = w.commit(0)
	}
	if err == nil {
		err = w.db.Flush()
	}
	return errors.Join(err, w.batch.Close(), w.db.Close())
}

// memTables is how many memory tables must fit on the volume while a store is written. On a full
// volume Pebble would try for ever to flush them.
const memTables = 3

// importer writes a whole store.
type importer struct {
	db       *pebble.DB
	batch    *pebble.Batch
	counters [store.Shards]uint64
	// ids of the bodies of messages that several deliveries of a shard share; 0: not written yet
	shared map[sharedMessage]store.Ref
	value  []byte
	room   func() error

	written, all int // records
	progress     func(written, all int)
}

// sharedMessage is a message in a shard.
type sharedMessage struct {
	*store.Message
	shard byte
}

// newID returns a Ref or the id of a body.
func (w *importer) newID(shard byte) store.Ref {
	w.counters[shard]++
	return store.RefOf(shard, w.counters[shard])
}

// importBatch is the size of a batch in bytes after which it is written.
const importBatch = 1 << 20

func (w *importer) write(c *Content) error {
	w.shared = make(map[sharedMessage]store.Ref)
	w.all = len(c.Sessions) + len(c.Retained) + len(c.Values)
	w.findShared(c)
	for i := range c.Sessions {
		if err := w.session(&c.Sessions[i]); err != nil {
			return fmt.Errorf("session %q: %w", c.Sessions[i].ClientID, err)
		}
		w.written++
	}
	for _, m := range c.Retained {
		w.written++
		w.value = wire.AppendMessage(w.value[:0], m)
		w.set(retainedKey(nil, m.Topic), w.value)
		if err := w.commit(importBatch); err != nil {
			return err
		}
	}
	for _, v := range c.Values {
		w.written++
		w.set(valueKey(nil, store.ShardOf(v.Key), v.Table, v.Key), v.Data)
		if err := w.commit(importBatch); err != nil {
			return err
		}
	}
	for shard, n := range w.counters {
		if n > 0 {
			w.set(stateKey(byte(shard)), (&shardState{counter: n}).append(nil))
		}
	}
	return nil
}

// findShared finds the messages that several deliveries of a shard share.
func (w *importer) findShared(c *Content) {
	seen := make(map[sharedMessage]struct{})
	for i := range c.Sessions {
		shard := store.ShardOf(store.Key(c.Sessions[i].ClientID, c.Sessions[i].MountPoint))
		for j := range c.Sessions[i].Queue {
			m := sharedMessage{c.Sessions[i].Queue[j].Message, shard}
			if _, again := seen[m]; again {
				w.shared[m] = 0
			}
			seen[m] = struct{}{}
		}
	}
}

// set adds a key to the batch. If the batch has an error, its commit returns the error.
func (w *importer) set(key, value []byte) { _ = w.batch.Set(key, value, nil) }

// commit writes the batch if it has more than size bytes.
func (w *importer) commit(size int) error {
	if w.batch.Len() <= size {
		return nil
	}
	if err := w.room(); err != nil {
		return err
	}
	if err := w.db.Apply(w.batch, pebble.NoSync); err != nil {
		return err
	}
	w.batch.Reset()
	if w.progress != nil {
		w.progress(w.written, w.all)
	}
	return nil
}

func (w *importer) session(in *Session) error {
	key := store.Key(in.ClientID, in.MountPoint)
	s := &session{
		key: key, ref: w.newID(store.ShardOf(key)), expiry: in.Expiry, expires: in.ExpiresAt,
		will: in.Will,
	}
	s.setUser(in.Username, in.KnowsUser)
	w.value = appendSession(w.value[:0], s)
	w.set(refKey(nil, kindSession, s.ref), w.value)
	for _, sub := range in.Subscriptions {
		w.set(subscriptionKey(nil, s.ref, sub.Filter), wire.AppendSubscription(nil, sub))
	}
	for _, id := range in.Received {
		w.set(receivedKey(nil, s.ref, id), nil)
	}
	at := progress{id: in.LastID}
	sent := at
	for i := range in.Queue {
		d := &in.Queue[i]
		at.ordinal++
		at.total += uint64(d.Message.Size())
		switch {
		case d.State == store.Queued && d.QoS > 0:
			at.id = at.id%math.MaxUint16 + 1
		case d.State == store.Queued:
		case sent.ordinal != at.ordinal-1:
			return errors.New("what was sent must come first")
		default:
			if d.QoS > 0 {
				at.id = d.PacketID
			}
			sent = at
		}
		w.delivery(s.ref, at, d)
		if err := w.commit(importBatch); err != nil {
			return err
		}
	}
	if sent != (progress{}) {
		w.set(refKey(nil, kindProgress, s.ref), appendProgress(nil, sent))
	}
	return w.commit(importBatch)
}

func (w *importer) delivery(ref store.Ref, at progress, d *store.Delivery) {
	e := entry{
		ordinal: at.ordinal, total: at.total, id: at.id, message: d.Message,
		subID: d.SubscriptionID, qos: d.QoS, retain: d.Retain, group: d.Group,
	}
	m := sharedMessage{d.Message, ref.Shard()}
	if id, ok := w.shared[m]; ok {
		if id == 0 {
			id = w.newID(m.shard)
			w.shared[m] = id
			w.value = wire.AppendMessage(w.value[:0], d.Message)
			w.set(refKey(nil, kindBody, id), w.value)
		}
		e.body = id
	}
	w.value = appendEntry(w.value[:0], &e)
	w.set(entryKey(nil, kindEntry, ref, e.ordinal), w.value)
	if d.State == store.Released {
		w.set(entryKey(nil, kindReleased, ref, e.ordinal), nil)
	}
}
