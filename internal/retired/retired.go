// Package retired keeps the messages of streams, queues, flows and bridges that have disappeared
// from a file, so that the operator can undo a mistake.
//
// A retired mailbox is a parked session, and a record in the same shard. So
// it takes no messages and refuses nobody, and in a cluster it moves with its shard. Its owner
// calls [Keeper.Revive] before it opens the mailbox. Otherwise the Keeper deletes it after a day,
// or earlier if that ends a lack of room (room.go).
package retired

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

const (
	keepTime    = 24 * time.Hour
	sweepPeriod = 10 * time.Second
)

// The kinds of owners.
const (
	Stream  = "stream"
	Queue   = "queue"
	Flow    = "flow"
	Bridge  = "bridge"
	Delayed = "delayed"
)

// An Owner is the definition that a mailbox belongs to. It may have several.
type Owner struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

func (o Owner) String() string {
	if o.Kind == Delayed {
		return "the option " + o.Name
	}
	return "the " + o.Kind + " " + o.Name
}

// A Mailbox is the record of a retired mailbox.
type Mailbox struct {
	Owner
	ID       string   `json:"id"`
	Since    int64    `json:"since"` // This is a date in milliseconds since 1970.
	Messages int64    `json:"messages"`
	Filters  []string `json:"filters,omitempty"` // It has had these, which are sorted.
}

// Keeper is the part of a server that keeps retired mailboxes. A nil Keeper keeps nothing.
type Keeper struct {
	log     *slog.Logger
	broker  *broker.Broker
	sweeper part.Periodic
	cleanUp map[string]func(id string) // The keys are kinds.
	// countOthers has, by kind, the functions of CountAlso.
	countOthers map[string]func(id string) int64
	losses      losses
	// configured takes only the first configuration, because no reload moves the store.
	configured sync.Once

	// changing is held while a mailbox is retired, revived or deleted. No client waits for it.
	changing sync.Mutex
	// returning has the ids of the mailboxes that are defined again, while the store cannot yet
	// forget their records. Nothing deletes them.
	returning sync.Map
	// unrecorded has the Mailbox of each id that is retired once the store can write again.
	unrecorded sync.Map
	// freed is how many bytes were deleted for the present lack of room. changing guards it.
	freed int64
}

// New returns the Keeper of a server.
func New(log *slog.Logger, b *broker.Broker) *Keeper {
	return &Keeper{
		log: log, broker: b, cleanUp: make(map[string]func(string)),
		countOthers: make(map[string]func(string) int64),
	}
}

// AfterDelete sets the function that removes what else the store has about a deleted mailbox of a
// kind. Call it before Start.
func (k *Keeper) AfterDelete(kind string, cleanUp func(id string)) {
	if k != nil {
		k.cleanUp[kind] = cleanUp
	}
}

// CountAlso sets the function that counts the messages which a mailbox of a kind has outside its
// queue. They are retired with it. Call it before Start.
func (k *Keeper) CountAlso(kind string, count func(id string) int64) {
	if k != nil {
		k.countOthers[kind] = count
	}
}

// Messages returns how many messages would be retired with a mailbox of a kind.
func (k *Keeper) Messages(kind string, session broker.Session) int64 {
	n := Count(session)
	if countOthers := k.countOthers[kind]; countOthers != nil {
		n += countOthers(session.ID())
	}
	return n
}

// Prepare implements part.Part.
func (k *Keeper) Prepare(cfg *config.Config) (part.Prepared, error) {
	setPath := func() {
		if cfg.Persistence {
			k.losses.path = filepath.Join(cfg.StorePath(), lossesFile)
		}
	}
	return part.Prepared{Use: func() { k.configured.Do(setPath) }}, nil
}

// Start implements part.Part.
func (k *Keeper) Start() error {
	if err := k.losses.load(); err != nil {
		k.log.Warn(fmt.Sprintf("Problems lacks what was deleted before the start: %s: %v.",
			k.losses.path, err))
	}
	k.sweeper.Start(sweepPeriod, k.sweep)
	return nil
}

// Close implements part.Part.
func (k *Keeper) Close(context.Context) error {
	k.sweeper.Stop()
	k.changing.Lock()
	defer k.changing.Unlock()
	if err := k.losses.save(); err != nil {
		k.log.Warn(fmt.Sprintf("The next start will not know of deleted messages: %v.", err))
	}
	return nil
}

// Retire takes over a closed mailbox. It returns false if the caller should remove it instead: this
// node does not have it, or it has no messages and evenEmpty is false.
func (k *Keeper) Retire(id string, o Owner, evenEmpty bool) (taken bool) {
	if k == nil {
		return false
	}
	k.changing.Lock()
	defer k.changing.Unlock()
	return k.retire(id, o, evenEmpty)
}

func (k *Keeper) retire(id string, o Owner, evenEmpty bool) (taken bool) {
	k.returning.Delete(id)
	k.unrecorded.Delete(id)
	session, exists := k.broker.Session(id, "")
	if !exists || !session.Stored() {
		return false
	}
	_, found, err := k.find(id)
	if err == nil && !found {
		m := Mailbox{Owner: o, ID: id, Since: clock.Now().UnixMilli()}
		m.Messages = k.Messages(o.Kind, session)
		if m.Messages == 0 && !evenEmpty {
			return false
		}
		if k.broker.Stalled() != nil && part.NeedsRoom(k.broker) {
			k.unrecorded.Store(id, m)
			return true
		}
		err = k.record(m, session)
	}
	if err != nil { // The messages stay, and the next start tries again.
		k.log.Error(fmt.Sprintf("The mailbox %s cannot be retired: %v.", id, err))
		return true
	}
	_ = session.Park() // It fails only if the session has ended or moved.
	return true
}

func (k *Keeper) record(m Mailbox, session broker.Session) error {
	for _, s := range session.Subscriptions() {
		m.Filters = append(m.Filters, s.Filter)
	}
	slices.Sort(m.Filters)
	if m.Messages > 0 {
		k.log.Warn(fmt.Sprintf("No file defines %v any more. Its %d messages are kept for a day.",
			m.Owner, m.Messages))
	}
	return k.put(m)
}

func (k *Keeper) put(m Mailbox) error {
	data, err := format.Retired.Marshal(m)
	if err != nil {
		return err
	}
	return state.Commit(k.broker.Store(), func(tx *store.Tx) error {
		return tx.Put(format.RetiredTable, m.ID, data)
	})
}

// exactCount is the length of a queue up to which Count reads its messages.
const exactCount = 100_000

// Count returns how many messages a mailbox has. Beyond exactCount it leaves out those in flight.
func Count(session broker.Session) int64 {
	q, _ := session.Queue() // A store reports its own failure.
	if q.Messages > exactCount {
		return int64(q.Messages)
	}
	n, _ := session.CountStored()
	return int64(n)
}

// Find returns the record of a retired mailbox, or nil.
func (k *Keeper) Find(id string) *Mailbox {
	if k == nil {
		return nil
	}
	m, found, _ := k.find(id) // A store reports its own failure.
	if !found {
		return nil
	}
	return &m
}

// Has reports whether a mailbox is retired.
func (k *Keeper) Has(id string) bool { return k.Find(id) != nil }

// Confirm is like Has, for an owner that has found no definition of the mailbox. It also parks a
// retired mailbox, because a crash may have come between its record and its parking.
func (k *Keeper) Confirm(id string) (isRetired bool) {
	if !k.Has(id) {
		return false
	}
	if session, exists := k.broker.Session(id, ""); exists {
		_ = session.Park() // It fails only if the session has ended or moved.
	}
	return true
}

func (k *Keeper) find(id string) (m Mailbox, found bool, _ error) {
	data, found, err := k.broker.Store().Get(format.RetiredTable, id)
	if err != nil || !found {
		return m, false, err
	}
	return m, true, format.Retired.Unmarshal(data, &m)
}

// Revive ends the retirement of a mailbox that is about to be opened, if it is retired. The mailbox
// gets its subscriptions before anything waits for the disk, and also if Revive then fails.
func (k *Keeper) Revive(o broker.MailboxOptions) error {
	if k == nil {
		return nil
	}
	k.unrecorded.Delete(o.ID)
	if _, found, err := k.find(o.ID); err != nil || !found {
		return err
	}
	if session, exists := k.broker.Session(o.ID, ""); exists && o.Stored {
		k.returning.Store(o.ID, true)
		_ = session.Resubscribe(o) // Opening the mailbox reports the same errors.
	}
	if err := k.broker.Stalled(); err != nil {
		return fmt.Errorf("it is opened once the store can write again: %w", err)
	}
	return k.endRetirement(o)
}

func (k *Keeper) endRetirement(o broker.MailboxOptions) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	m, found, err := k.find(o.ID)
	if err != nil || !found {
		return err
	}
	if m.Messages > 0 {
		k.log.Info(fmt.Sprintf("A file defines %v again, so its %d messages are back.",
			m.Owner, m.Messages))
	}
	return k.forget(o.ID)
}

func (k *Keeper) isReturning(id string) bool {
	_, is := k.returning.Load(id)
	return is
}

func (k *Keeper) forget(id string) error {
	defer k.returning.Delete(id)
	return state.Commit(k.broker.Store(), func(tx *store.Tx) error {
		tx.Delete(format.RetiredTable, id)
		return nil
	})
}

// List returns the retired mailboxes that this node owns. The record of a mailbox is written first,
// but it is listed only once it is parked, because until then a client can take its id.
func (k *Keeper) List() ([]Mailbox, error) {
	all, err := k.records()
	return slices.DeleteFunc(all, func(m Mailbox) bool {
		return !k.isParked(m.ID) || k.isReturning(m.ID)
	}), err
}

func (k *Keeper) isParked(id string) bool {
	session, exists := k.broker.Session(id, "")
	return exists && session.Parked()
}

func (k *Keeper) exists(id string) bool {
	session, exists := k.broker.Session(id, "")
	return exists && !session.Internal()
}

// records returns the records in the shards that this node owns.
func (k *Keeper) records() (all []Mailbox, _ error) {
	owned, _ := k.broker.Shards()
	var damaged error
	err := k.broker.Store().Scan(store.Range{Table: format.RetiredTable},
		func(id string, data []byte) bool {
			var m Mailbox
			damaged = format.Retired.Unmarshal(data, &m)
			if damaged == nil && owned.Has(store.ShardOf(id)) {
				all = append(all, m)
			}
			return damaged == nil
		})
	return all, errors.Join(err, damaged)
}

// Until returns when a mailbox is deleted at the latest.
func (k *Keeper) Until(m Mailbox) time.Time {
	left := keepTime - k.broker.AgeOf(m.Since)
	return clock.Now().Add(left).Round(time.Second)
}

// Delete deletes the retired mailboxes of an owner that this node has, and returns them.
func (k *Keeper) Delete(o Owner) (deleted []Mailbox, _ error) {
	k.changing.Lock()
	defer k.changing.Unlock()
	all, err := k.List()
	for _, m := range all {
		if m.Owner == o {
			deleted = append(deleted, m)
			err = errors.Join(err, k.remove(m))
		}
	}
	return deleted, err
}

// Thin calls a function that removes some messages of a retired log, and returns their number. It
// does nothing unless this node has the log.
func (k *Keeper) Thin(
	ctx context.Context, id string, remove func(*broker.Log) (int, error),
) (removed int, _ error) {
	k.changing.Lock()
	defer k.changing.Unlock()
	m := k.Find(id)
	session, exists := k.broker.Session(id, "")
	if m == nil || !exists {
		return 0, nil
	}
	if err := k.broker.Stalled(); err != nil {
		return 0, err
	}
	l, err := broker.OpenLog(ctx, k.broker, broker.LogOptions{ID: id})
	if err != nil {
		return 0, err
	}
	removed, err = remove(l)
	m.Messages = l.Size().Messages
	l.Close(false)
	return removed, errors.Join(err, session.Park(), k.put(*m))
}

// sweep deletes the mailboxes whose time is over.
func (k *Keeper) sweep() {
	k.changing.Lock()
	defer k.changing.Unlock()
	k.unrecorded.Range(func(id, m any) bool {
		k.retire(id.(string), m.(Mailbox).Owner, true)
		return true
	})
	k.makeRoom()
	_ = k.losses.save()   // A full disk may have refused it so far. Close reports an error.
	all, _ := k.records() // A store reports its own failure.
	for _, m := range all {
		var err error
		switch {
		case !k.exists(m.ID): // An operator has removed its session.
			err = k.remove(m)
		case k.isReturning(m.ID):
		case clock.Now().After(k.Until(m)):
			err = k.discard(m, "no file has defined it for a day")
		}
		if err != nil {
			k.log.Warn(fmt.Sprintf("The mailbox %s cannot be deleted yet: %v.", m.ID, err))
		}
	}
}

// discard deletes a mailbox that no operator has asked to delete.
func (k *Keeper) discard(m Mailbox, cause string) error {
	if m.Messages > 0 {
		k.log.Warn(fmt.Sprintf("The %d messages of %v are deleted, because %s.",
			m.Messages, m.Owner, cause))
		k.losses.add(Loss{Mailbox: m, Cause: cause, At: clock.Now().UTC()})
		_ = k.losses.save() // The next sweep tries again.
	}
	return k.remove(m)
}

// remove deletes a mailbox. If the store cannot write, a later sweep deletes the records.
func (k *Keeper) remove(m Mailbox) error {
	k.unrecorded.Delete(m.ID)
	k.broker.RemoveSession(m.ID)
	if k.broker.Stalled() != nil {
		return nil
	}
	if cleanUp := k.cleanUp[m.Kind]; cleanUp != nil {
		cleanUp(m.ID)
	}
	return k.forget(m.ID)
}

// Losses returns the mailboxes with messages that this node has deleted by itself in the last hour.
func (k *Keeper) Losses() []Loss { return k.losses.recent() }
