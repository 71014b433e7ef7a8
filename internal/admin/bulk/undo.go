package bulk

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// Limits of an Undo.
const (
	KeepDeleted = 24 * time.Hour
	MaxRecords  = 100
	MaxUndo     = 128 << 20 // bytes of the messages of all records together
)

// The tables of the store that have the deleted messages. The key of a part is that of its record,
// a slash, and a number.
const (
	recordTable = "jobs/deleted"
	partTable   = "jobs/deleted/messages"
)

// partSize is about how many bytes of messages one part has.
const partSize = 1 << 20

// Errors of an Undo.
var (
	ErrNoRecord = errors.New("jobs: there is no such deletion, or not any more")
	ErrUndoFull = errors.New("jobs: no room to keep the messages for an undo; delete fewer of " +
		"them, or without an undo: unio retained FILTER --delete --no-undo")
)

// An Undo deletes retained messages and can restore them for a day. It first writes the messages to
// the store of the broker, and then deletes them there. So they are on the disk, if the broker has
// one, and outlive a restart. If there are more than MaxRecords deletions, or more than MaxUndo
// bytes, it forgets the oldest ones.
type Undo struct {
	b *broker.Broker
	// has an element while a goroutine holds the Undo: it may use the other fields, and wait for
	// the store
	held    chan struct{}
	records []*Record // the oldest first
	read    bool      // the records of the store are in records
	changes uint64    // of the broker's shards, by then
	closed  bool
	timer   *time.Timer // for the record that expires next
}

// A Record is a deletion that can be undone.
type Record struct {
	ID string
	Order
	At       time.Time
	Expires  time.Time
	Messages int
	Bytes    int64
	Parts    int
}

// NewUndo returns an Undo for a broker that has started. Close it before the broker.
func NewUndo(b *broker.Broker) *Undo {
	u := &Undo{b: b, held: make(chan struct{}, 1)}
	defer u.hold()()
	u.timer = time.AfterFunc(0, u.sweep) // there may be old records
	return u
}

// hold waits until no other goroutine holds u. The caller must call release.
func (u *Undo) hold() (release func()) {
	u.held <- struct{}{}
	return func() { <-u.held }
}

// Close ends the removal of old records.
func (u *Undo) Close() {
	defer u.hold()()
	u.closed = true
	u.timer.Stop()
}

// Delete returns work that deletes retained messages, as broker.Retained.Match returns them. It
// sets o.Kind. Status.Undo is the ID of the Record.
func (u *Undo) Delete(o Order, all func() iter.Seq[*store.Message]) Bulk[*store.Message] {
	w := Delete(u.b, o, all)
	r := &Record{ID: u.newID(), Order: w.Order}
	w.Undo = r.ID
	remove := w.Do
	w.Do = func(ctx context.Context, some []*store.Message) (skipped int, err error) {
		if err := u.keep(r, some); err != nil {
			return 0, Stop{err}
		}
		return remove(ctx, some)
	}
	return w
}

// Delete is Undo.Delete without an undo.
func Delete(
	b *broker.Broker, o Order, all func() iter.Seq[*store.Message],
) Bulk[*store.Message] {
	o.Kind = "retained.delete"
	return Bulk[*store.Message]{
		Order: o, Items: all, Batch: 250,
		Name: func(m *store.Message) string { return m.Topic },
		Do: func(_ context.Context, some []*store.Message) (skipped int, err error) {
			n, err := b.Retained().Delete(some)
			return len(some) - n, err
		},
	}
}

// Records returns the deletions that can be undone, the newest first.
func (u *Undo) Records() ([]Record, error) {
	defer u.hold()()
	if err := u.load(); err != nil {
		return nil, err
	}
	all := make([]Record, 0, len(u.records))
	for _, r := range slices.Backward(u.records) {
		all = append(all, *r)
	}
	return all, nil
}

// kept is a message of a record, or the error of reading the record.
type kept struct {
	message *store.Message
	err     error
}

// Restore returns work that restores what a deletion has deleted, for Runner.Run. It skips topics
// that have a newer retained message. The error is ErrNoRecord, or that of the store.
func (u *Undo) Restore(id, by string) (Work, error) {
	defer u.hold()()
	if err := u.load(); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(u.records, func(r *Record) bool { return r.ID == id })
	if i < 0 {
		return nil, ErrNoRecord
	}
	r := *u.records[i]
	return Bulk[kept]{
		Order: Order{Kind: "retained.restore", What: r.What, By: by}, Batch: 250,
		Items: func() iter.Seq[kept] { return u.messages(r) },
		Name: func(k kept) string {
			if k.err != nil {
				return id
			}
			return k.message.Topic
		},
		Do: u.restore,
	}, nil
}

func (u *Undo) restore(_ context.Context, some []kept) (skipped int, err error) {
	all := make([]*store.Message, 0, len(some))
	for _, k := range some {
		if k.err != nil {
			return 0, Stop{k.err}
		}
		all = append(all, k.message)
	}
	n, err := u.b.Retained().Restore(all)
	return len(some) - n, err
}

// messages returns the messages of a record. If one part cannot be read, the last thing that it
// returns is the error.
func (u *Undo) messages(r Record) iter.Seq[kept] {
	return func(yield func(kept) bool) {
		for i := range r.Parts {
			some, err := u.readPart(r.ID, i)
			if err != nil {
				yield(kept{err: err})
				return
			}
			for _, m := range some {
				if !yield(kept{message: m}) {
					return
				}
			}
		}
	}
}
