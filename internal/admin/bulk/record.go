package bulk

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// In a cluster a record is in one shard, whose owner keeps it. Such a record has a longer ID.
const idLength, shardedIDLength = 12, 13

func (u *Undo) newID() string {
	owned, _ := u.b.Shards()
	for u.b.InCluster() && !owned.Empty() {
		if id := rand.Text()[:shardedIDLength]; owned.Has(store.ShardOf(id)) {
			return id
		}
	}
	return rand.Text()[:idLength]
}

func partKey(id string, i int) string {
	key := fmt.Sprintf("%s/%06d", id, i)
	if len(id) == shardedIDLength {
		return store.KeyIn(store.ShardOf(id), key+"/")
	}
	return key
}

// owns reports whether this broker may change a value.
func (u *Undo) owns(key string) bool {
	owned, _ := u.b.Shards()
	return owned.Has(store.ShardOf(key))
}

// keep adds messages to a record, and returns when the store has them.
func (u *Undo) keep(r *Record, all []*store.Message) error {
	defer u.hold()()
	if err := u.load(); err != nil {
		return err
	}
	for len(all) > 0 {
		n, size := 0, int64(0)
		for n < len(all) && size < partSize {
			size += all[n].Size()
			n++
		}
		if err := u.write(r, all[:n], size); err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}

// write adds a part to a record. size is that of its messages. The caller holds u.
func (u *Undo) write(r *Record, part []*store.Message, size int64) error {
	now, known := *r, slices.Contains(u.records, r)
	if !known { // it is new, or was forgotten while the job went on
		now = Record{ID: r.ID, Order: r.Order, At: time.Now()}
		now.Expires = now.At.Add(KeepDeleted)
	}
	if err := u.makeRoom(r, now.Bytes+size); err != nil {
		return err
	}
	now.Parts++
	now.Messages += len(part)
	now.Bytes += size
	if err := u.putPartWith(new(store.Tx), &now, now.Parts-1, part); err != nil {
		return err
	}
	*r = now
	if !known {
		u.records = append(u.records, r)
		u.schedule()
	}
	return nil
}

// putPartWith adds a record and one of its parts to tx, and commits that. The caller holds u.
func (u *Undo) putPartWith(tx *store.Tx, r *Record, number int, part []*store.Message) error {
	data, err := encodePart(part)
	if err != nil {
		return err
	}
	head, err := recordVersion.Marshal(*r)
	if err != nil {
		return err
	}
	if err := tx.Put(partTable, partKey(r.ID, number), data); err != nil {
		return err
	}
	if err := tx.Put(recordTable, r.ID, head); err != nil {
		return err
	}
	return u.commit(tx)
}

// makeRoom removes the oldest records, as far as that is needed for r to have a size. The caller
// holds u.
func (u *Undo) makeRoom(r *Record, size int64) error {
	if size > MaxUndo || u.b.Store().Full() {
		return ErrUndoFull
	}
	for {
		total, others := size, 0
		for _, other := range u.records {
			if other != r {
				total += other.Bytes
				others++
			}
		}
		if total <= MaxUndo && others < MaxRecords {
			return nil
		}
		if err := u.drop(slices.IndexFunc(u.records, func(other *Record) bool {
			return other != r
		})); err != nil {
			return err
		}
	}
}

// drop removes a record with its messages. The caller holds u.
func (u *Undo) drop(i int) error { return u.dropWith(new(store.Tx), i) }

// dropWith is drop in a transaction that may have other commands.
func (u *Undo) dropWith(tx *store.Tx, i int) error {
	r := u.records[i]
	tx.Delete(recordTable, r.ID)
	for part := range r.Parts {
		if key := partKey(r.ID, part); u.owns(key) { // a record may be from before the cluster
			tx.Delete(partTable, key)
		}
	}
	if err := u.commit(tx); err != nil {
		return err
	}
	u.records = slices.Delete(u.records, i, i+1)
	return nil
}

// commit commits a transaction and waits for it.
func (u *Undo) commit(tx *store.Tx) error {
	done := make(chan error, 1)
	tx.Wait, tx.Done = true, func(err error) { done <- err }
	u.b.Store().Commit(tx)
	err := <-done
	if errors.Is(err, store.ErrNotOwner) {
		return errors.New("jobs: this node does not own the shard that keeps the undo; " +
			"repeat the deletion, on a node with sessions")
	}
	return err
}

// load reads the records of an earlier process, or of an earlier owner. The caller holds u.
func (u *Undo) load() error {
	_, changes := u.b.Shards()
	if u.read && u.changes == changes {
		return nil
	}
	var all []*Record
	var newer error
	err := u.b.Store().Scan(store.Range{Table: recordTable}, func(key string, data []byte) bool {
		r := new(Record)
		if err := recordVersion.Unmarshal(data, r); errors.Is(err, format.ErrNewer) {
			newer = fmt.Errorf("deletion %s in the store: %w", key, err)
		} else if err != nil {
			*r = Record{ID: key} // it has expired, so that it is removed
		}
		if i := slices.IndexFunc(u.records, func(o *Record) bool { return o.ID == key }); i >= 0 {
			r = u.records[i] // a job may be adding to it
		}
		if u.owns(key) {
			all = append(all, r)
		}
		return newer == nil
	})
	if err = errors.Join(err, newer); err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b *Record) int { return a.At.Compare(b.At) })
	u.records, u.read, u.changes = all, true, changes
	return nil
}

// sweep removes the records that have expired.
func (u *Undo) sweep() {
	defer u.hold()()
	if u.closed || u.load() != nil {
		return // the next call of another method returns the error
	}
	for len(u.records) > 0 && !time.Now().Before(u.records[0].Expires) {
		if u.drop(0) != nil {
			break // the store has failed, and says so itself
		}
	}
	u.schedule()
}

// schedule starts the timer for the next record that expires. The caller holds u.
func (u *Undo) schedule() {
	next := time.Hour // a shard with records may come
	if len(u.records) > 0 {
		next = min(next, max(time.Until(u.records[0].Expires), time.Minute))
	}
	if !u.closed {
		u.timer.Reset(next)
	}
}

// readPart returns the messages of one part of a record.
func (u *Undo) readPart(id string, part int) (all []*store.Message, _ error) {
	data, found, err := u.b.Store().Get(partTable, partKey(id, part))
	if err == nil && !found {
		err = ErrNoRecord
	}
	if err == nil {
		all, err = decodePart(data)
	}
	if err != nil {
		return nil, fmt.Errorf("part %d of deletion %s: %w", part, id, err)
	}
	return all, nil
}
