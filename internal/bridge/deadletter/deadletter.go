// Package deadletter keeps the messages that the remote broker of a bridge has refused, until an
// operator retries or deletes them.
//
// A letter is a value in the store, in the shard of the bridge's mailbox. So one transaction moves
// a message between the queue and the letters, and in a cluster both move together. Releases that
// do not know the table leave it alone. The package starts no goroutine.
package deadletter

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// A bridge keeps so many letters and bytes. Beyond that, a new letter displaces the oldest ones.
const (
	maxLetters = part.MaxDeadLetters
	maxBytes   = 64 << 20
)

// maxCause is how many bytes of the remote broker's explanation a letter keeps.
const maxCause = 200

// Letters are the dead letters of a bridge that runs on this node.
type Letters struct {
	store   store.Store
	link    *broker.Link
	mailbox string
	dropped func()
	seed    maphash.Seed
	// taking is held while letters are taken, so that two retries do not mix their order. Only
	// requests of operators wait for it.
	taking sync.Mutex

	mu sync.Mutex
	// index has the letters by id, without those that are being taken.
	index []entry
	bytes int64 // This is the sum of the sizes in index.
	// newest is the id of the last letter, and committed that of the last one that the store has.
	newest, committed uint64
	uncommitted       store.Waiting
	cause             string // This is why the newest letter was refused.
}

// An entry is what stays in memory of a letter.
type entry struct {
	id   uint64
	size int64
	// value is a hash of a retained message, and 0 for any other.
	value uint64
	// topic is a hash of the topic if this is the newest letter that would set its retained
	// message, and otherwise 0.
	topic uint64
}

// Open reads the letters of a Link whose mailbox is stored and has an id. The store must have
// finished the commits of earlier Links. dropped is called for each letter that is lost.
func Open(s store.Store, l *broker.Link, mailbox string, dropped func()) (*Letters, error) {
	ls := &Letters{
		store: s, link: l, mailbox: mailbox, dropped: dropped, seed: maphash.MakeSeed(),
	}
	err := scan(s, mailbox, 0, func(id uint64, data []byte) bool {
		letter, _ := decode(id, data) // A request that needs the letter reports the error.
		ls.add(ls.entryOf(id, data, &letter.Delivery))
		ls.newest, ls.committed, ls.cause = id, id, letter.Cause
		return true
	})
	return ls, err
}

// add appends an entry. mu is held.
func (ls *Letters) add(e entry) {
	for i := len(ls.index) - 1; i >= 0 && e.topic != 0; i-- {
		if older := &ls.index[i]; older.topic == e.topic && older.id < e.id {
			older.topic = 0
			break
		}
	}
	ls.index = append(ls.index, e)
	ls.bytes += e.size
}

func (ls *Letters) entryOf(id uint64, data []byte, d *store.Delivery) entry {
	e := entry{id: id, size: int64(len(data))}
	if d.Retain {
		m := d.Message
		e.topic = maphash.String(ls.seed, m.Topic)
		e.value = maphash.Comparable(ls.seed,
			[...]uint64{e.topic, maphash.Bytes(ls.seed, m.Payload), uint64(m.Accepted)})
	}
	return e
}

// Keep is for broker.Peer. It makes a letter of a refused message, and never waits.
func (ls *Letters) Keep(r broker.Refusal, tx *store.Tx) (done func(error)) {
	letter := Letter{Delivery: r.Delivery, Failed: clock.Now(), Cause: r.Reason.String()}
	if r.Detail != "" {
		letter.Cause += " (" + clip.End(r.Detail, maxCause) + ")"
	}
	data := letter.encode()
	ls.mu.Lock()
	defer ls.mu.Unlock()
	e := ls.entryOf(ls.newest+1, data, &r.Delivery)
	// Otherwise each connect would displace other letters with the same retained messages.
	if r.IsRepeat && e.value != 0 &&
		slices.ContainsFunc(ls.index, func(other entry) bool { return other.value == e.value }) {
		return nil
	}
	// A store that cannot write holds its transactions in memory, which must not take the queue.
	isStalled := ls.uncommitted.Messages >= maxLetters || ls.uncommitted.Bytes >= maxBytes
	if isStalled || tx.Put(table, keyOf(ls.mailbox, e.id), data) != nil {
		ls.dropped()
		return nil
	}
	ls.add(e)
	ls.newest, ls.cause = e.id, letter.Cause
	ls.uncommitted.Messages++
	ls.uncommitted.Bytes += e.size
	ls.displace(tx)
	return func(err error) { ls.noteCommit(e, err) }
}

// displace stages the deletion of the oldest letters beyond the bounds. The newest one always
// stays. The last retained message of each topic goes last, because the remote broker would lack
// that value for good. mu is held.
func (ls *Letters) displace(tx *store.Tx) {
	for len(ls.index) > maxLetters || len(ls.index) > 1 && ls.bytes > maxBytes {
		older := ls.index[:len(ls.index)-1]
		i := max(slices.IndexFunc(older, func(e entry) bool { return e.topic == 0 }), 0)
		tx.Delete(table, keyOf(ls.mailbox, ls.index[i].id))
		ls.bytes -= ls.index[i].size
		copy(ls.index[1:], ls.index[:i])
		ls.index = ls.index[1:]
		ls.dropped()
	}
}

// noteCommit is called at the end of a letter's transaction. After a failure, the message is still
// in the queue.
func (ls *Letters) noteCommit(e entry, err error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.uncommitted.Messages--
	ls.uncommitted.Bytes -= e.size
	if err == nil {
		ls.committed = max(ls.committed, e.id)
		return
	}
	ls.removeFromIndex(ls.countUpTo(e.id-1), ls.countUpTo(e.id))
}

// countUpTo returns how many letters of the index have an id up to one. mu is held.
func (ls *Letters) countUpTo(id uint64) int {
	n, isFound := slices.BinarySearchFunc(ls.index, id,
		func(e entry, id uint64) int { return cmp.Compare(e.id, id) })
	if isFound {
		n++
	}
	return n
}

// removeFromIndex removes and returns a part of the index. mu is held.
func (ls *Letters) removeFromIndex(from, to int) []entry {
	removed := slices.Clone(ls.index[from:to])
	for _, e := range removed {
		ls.bytes -= e.size
	}
	ls.index = slices.Delete(ls.index, from, to)
	return removed
}

// Status returns the number of letters, and why the newest one was refused.
func (ls *Letters) Status() (n int, cause string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	n = ls.countUpTo(ls.committed)
	if n == 0 {
		return 0, ""
	}
	return n, ls.cause
}

// A page has so many letters, and ends with the one that reaches so many bytes.
const (
	lettersPerPage = 20
	bytesPerPage   = 16 << 20
)

// List returns the first letters after the one with an id.
func (ls *Letters) List(after uint64) (page []Letter, _ error) {
	var unreadable error
	bytes := 0
	err := scan(ls.store, ls.mailbox, after, func(id uint64, data []byte) bool {
		var letter Letter
		letter, unreadable = decode(id, data)
		page, bytes = append(page, letter), bytes+len(data)
		return unreadable == nil && len(page) < lettersPerPage && bytes < bytesPerPage
	})
	if unreadable != nil {
		return nil, unreadable
	}
	return page, err
}

// Count returns how many letters the store has for a mailbox.
func Count(s store.Store, mailbox string) (n int64) {
	// A store reports its own failure.
	_ = scan(s, mailbox, 0, func(uint64, []byte) bool {
		n++
		return true
	})
	return n
}

// DeleteAll deletes the letters of a mailbox that is closed.
func DeleteAll(s store.Store, mailbox string) error {
	var keys []string
	err := scan(s, mailbox, 0, func(id uint64, _ []byte) bool {
		keys = append(keys, keyOf(mailbox, id))
		return true
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	return state.Commit(s, func(tx *store.Tx) error {
		for _, key := range keys {
			tx.Delete(table, key)
		}
		return nil
	})
}
