package broker

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// willRecords keeps the wills of sessions that are not stored in a table of the store, so that they
// outlive a crash of a broker that is alone. In a cluster the other brokers keep them: see
// willKeeper.
//
// A record is committed before CONNACK, but nobody waits for its sync. The store keeps the order of
// commits, so a crash that loses a record also loses all that its client has published since. The
// record is deleted in the transaction that publishes the will.
type willRecords struct {
	*environment
	publisher *willPublisher

	// newest is the number of the latest record. Each connection has its own, so a will that waits
	// for a hook cannot delete that of the client's next connection.
	newest atomic.Uint64
	// unwritten is how many bytes of records the store has not taken yet.
	unwritten atomic.Int64
	// recovered is closed when logins need not wait for the wills of the last run any more. It is
	// nil if there were none.
	recovered <-chan struct{}
}

// maxUnwrittenWills is how many bytes of records may wait for the store before logins do, too.
const maxUnwrittenWills = 4 << 20

// write gives the store a will, unless it has no room for one.
func (r *willRecords) write(w *will) {
	if !r.hasDisk || r.isFull() {
		return
	}
	number, data := r.newest.Add(1), encodeWillRecord(&w.Will)
	bt := r.newBatch()
	if err := bt.stage().Put(format.WillTable, willRecordKey(number), data); err != nil {
		bt.finish(nil)
		return // No packet is large enough for this.
	}
	w.record = number
	cost, written := int64(len(data))+deferredCost, make(chan error, 1)
	mustWait := r.unwritten.Add(cost) > maxUnwrittenWills
	bt.commit.isLazy = true
	bt.commit.then = func(err error) {
		r.unwritten.Add(-cost)
		written <- err
	}
	bt.finish(nil)
	if mustWait {
		_ = r.awaitStore(written) // After an error the will is still in memory.
	}
}

// discard deletes the record of a will that must not be published. w may be nil. The store syncs
// that at once, because a device that has left in order must not be reported as lost.
func (r *willRecords) discard(w *will) {
	if w == nil || w.record == 0 {
		return
	}
	bt := r.newBatch()
	defer bt.finish(nil)
	bt.deleteWillRecord(w)
}

// deleteWillRecord stages the deletion of a will's record, if it has one.
func (bt *batch) deleteWillRecord(w *will) {
	if w.record != 0 {
		bt.stage().Delete(format.WillTable, willRecordKey(w.record))
	}
}

// publishLeft publishes the wills whose connections have ended with the last run. Those for which a
// hook may wait do not hold up the start, because the hook may need the running broker.
func (r *willRecords) publishLeft() error {
	left, err := r.readAll()
	if err != nil || len(left) == 0 {
		return err
	}
	var slow sync.WaitGroup
	for _, w := range left {
		if r.publisher.mayBlockOn(w) {
			slow.Go(func() { r.publish(w) })
		} else {
			r.publish(w)
		}
	}
	// A hook that hangs must not lock out all clients.
	ctx, cancel := context.WithTimeout(r.ctx, r.options.Load().ConnectTimeout/2)
	r.recovered = ctx.Done()
	r.wg.Go(func() {
		defer cancel()
		slow.Wait()
	})
	return nil
}

// awaitLeft returns when the wills of the last run are published. Otherwise one of them could
// overwrite what its client publishes after it has come back.
func (r *willRecords) awaitLeft() {
	if r.recovered != nil {
		<-r.recovered
	}
}

// publish publishes a will of the last run, whose session does not exist any more.
func (r *willRecords) publish(w *will) {
	bt := r.newBatch()
	defer bt.finish(nil)
	if m := r.publisher.acceptWill(w); m != nil {
		r.publisher.routeWill(bt, w.client, nil, m, 0)
	}
	bt.deleteWillRecord(w)
}

// readAll returns the wills that the store has, in the order of their connections.
func (r *willRecords) readAll() (all []*will, _ error) {
	var damage error
	err := r.store.Scan(store.Range{Table: format.WillTable}, func(key string, data []byte) bool {
		w, err := decodeWillRecord(key, data)
		if err != nil {
			damage = fmt.Errorf("%q in the table %s: %w", key, format.WillTable, err)
			return false
		}
		all = append(all, w)
		r.newest.Store(w.record)
		return true
	})
	if err != nil {
		return nil, fmt.Errorf("read the wills of the last run: %w", err)
	}
	return all, damage
}

// willRecordKey returns a key whose bytes have the order of the numbers.
func willRecordKey(number uint64) string {
	return string(binary.BigEndian.AppendUint64(nil, number))
}

// encodeWillRecord returns the version, a byte that is 1 if the will has an expiry, and the will.
func encodeWillRecord(w *store.Will) []byte {
	data := []byte{byte(format.Will), 0}
	if w.HasExpiry {
		data[1] = 1
	}
	return wire.AppendWill(data, w)
}

func decodeWillRecord(key string, data []byte) (*will, error) {
	d := wire.Decoder{P: data}
	if err := format.Will.Reads(int(d.Byte())); err != nil {
		return nil, err
	}
	hasExpiry := d.Byte() == 1
	stored := d.Will(hasExpiry)
	if d.Bad || len(key) != len(willRecordKey(0)) {
		return nil, wire.ErrMalformed
	}
	w := storedWill(stored)
	w.record = binary.BigEndian.Uint64([]byte(key))
	return w, nil
}
