package shard

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// batch collects the changes and the messages of the transactions in one shard that share one
// commit.
type batch struct {
	*Service
	// ctx ends when the worker stops or loses its shard.
	ctx context.Context
	// mailboxEmpty is true if no more MQTT requests were waiting for the shard than those of this
	// batch.
	mailboxEmpty bool
	// pendingValues has the new values by table and key. A nil value is a deletion.
	pendingValues map[[2]string][]byte
	// pendingMessages are the messages that the commit will publish.
	pendingMessages []*store.Message

	// charged has the bytes that the batch counts against each tenant's limit for commits in
	// progress (tenantLimits.responseBytes).
	charged map[string]int64
	// anyThrottled is true if a request of the batch was rejected because its tenant had too many.
	anyThrottled bool
}

// charge counts bytes against a tenant's share of the commits in progress.
func (b *batch) charge(tenant string, bytes int64) {
	if b.charged == nil {
		b.charged = make(map[string]int64)
	}
	b.charged[tenant] += bytes
	b.tenantLimits.responseBytes.Add(tenant, bytes)
}

// Tx is the transaction of one request in a shard. It reads and writes the values that have its
// key.
type Tx struct {
	// Tenant is the tenant whose tables the transaction uses. It is empty for the broker's own
	// things.
	Tenant string
	// Key says whose data the transaction uses, such as the name of a thing. It selects the shard.
	Key string
	// Now is the time at which the transaction began.
	Now time.Time
	// Throttled is true if the Handler must reject the request, because its tenant has too many.
	Throttled bool

	*batch
	// writes are the values that the transaction has written, in order. One without data is a
	// deletion.
	writes []store.Value
	// messages are the messages that the transaction has published.
	messages []*store.Message
	// tasks are the follow-ups that the transaction has added: work outside the shard that runs
	// after the commit.
	tasks []task
	// hops is how many brokers and flows the MQTT request has come through. The messages of the
	// transaction get this count too, so that loops end.
	hops uint8
	// ignoreFullStore is true if a full store must not fail the transaction, for example because
	// its request has been acknowledged already.
	ignoreFullStore bool
	// ignoreRecordLimit is true if the limits on the tenant's stored data must not fail the
	// transaction. See IgnoringLimits.
	ignoreRecordLimit bool
	// recordGrowth is the number of bytes by which the transaction changes the size of the
	// tenant's stored data.
	recordGrowth int64
	// err is the first error that was passed to Fail, or nil.
	err error
}

// size returns the bytes that the request adds to the commit.
func (tx *Tx) size() (bytes int64) {
	for _, v := range tx.writes {
		bytes += int64(len(v.Data))
	}
	for _, m := range tx.messages {
		bytes += m.Size()
	}
	return bytes
}

// catchPanic calls fn, and turns a panic into an error. Otherwise stored work would crash the
// broker again at each start.
func (s *Service) catchPanic(fn func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("things: a request has caused a panic", slog.Any("panic", v),
				slog.String("stack", string(debug.Stack())))
			err = iot.Internal.Errorf("an internal error; see the broker's log")
		}
	}()
	return fn()
}

// run runs fn as a transaction. It adds the transaction's changes and messages to the batch, unless
// it fails.
func (b *batch) run(tenant, key string, fn func(*Tx) error) error {
	tx := &Tx{Tenant: tenant, Key: key, Now: clock.Now(), batch: b}
	err := b.catchPanic(func() error { return fn(tx) })
	tx.Fail(err)
	if tx.err != nil {
		return tx.err
	}
	if b.pendingValues == nil {
		b.pendingValues = make(map[[2]string][]byte)
	}
	for _, v := range tx.writes {
		b.pendingValues[[2]string{v.Table, v.Key}] = v.Data
	}
	b.pendingMessages = append(b.pendingMessages, tx.messages...)
	if tx.recordGrowth != 0 {
		b.space.add(store.ShardOf(tx.Key), tx.Tenant, tx.recordGrowth)
	}
	return nil
}

// unit returns the broker.Unit that commits the batch and settles the requests.
func (b *batch) unit(requests []store.Delivery) broker.Unit {
	u := broker.Unit{Settle: requests, Publish: b.pendingMessages}
	for tableAndKey, data := range b.pendingValues {
		v := store.Value{Table: tableAndKey[0], Key: tableAndKey[1], Data: data}
		if data == nil {
			u.Delete = append(u.Delete, v)
		} else {
			u.Put = append(u.Put, v)
		}
	}
	return u
}

// Call returns a context for reading from other shards. The transaction's own shard waits
// meanwhile.
func (tx *Tx) Call() iot.Call { return iot.Call{Context: tx.ctx, Tenant: tx.Tenant} }

// Fail makes the transaction fail with err, whatever its function returns. The first error is kept.
// Fail does nothing if err is nil.
func (tx *Tx) Fail(err error) {
	if tx.err == nil {
		tx.err = err
	}
}

// RollbackOnError undoes the transaction if Fail was called or err is not nil. It returns the error
// from Fail, or else err.
func (tx *Tx) RollbackOnError(err error) error {
	if tx.err != nil {
		err = tx.err
	}
	if err != nil {
		tx.writes = nil
		tx.messages = nil
		tx.tasks = nil
		tx.err = nil
		tx.recordGrowth = 0
	}
	return err
}

// load returns a value as the transaction sees it, with the uncommitted writes of its batch. It
// returns nil if there is none.
func (tx *Tx) load(table, key string) []byte {
	for _, v := range slices.Backward(tx.writes) {
		if v.Table == table && v.Key == key {
			return v.Data
		}
	}
	if data, ok := tx.pendingValues[[2]string{table, key}]; ok {
		return data
	}
	data, _, err := tx.broker.Store().Get(table, key)
	tx.Fail(err)
	return data
}

// store writes a value, or deletes it if data is nil. It fails the transaction if the store or the
// tenant has no space.
func (tx *Tx) store(table, key string, data []byte) {
	if data != nil && !tx.ignoreFullStore && !tx.broker.HasRoom() && tx.load(table, key) == nil {
		tx.Fail(errors.New("the disk is full, or memory is short"))
	}
	if tx.Tenant != "" && tenantOfTable(table) != "" {
		old := tx.load(table, key)
		growth := recordSize(table, key, len(data)) - recordSize(table, key, len(old))
		tx.recordGrowth += growth
		if growth > 0 && tx.recordGrowth > 0 && !tx.ignoreRecordLimit && tx.err == nil {
			tx.Fail(tx.takeRecordSpace(tx.Call(), tx.recordGrowth))
		}
	}
	tx.writes = append(tx.writes, store.Value{Table: table, Key: key, Data: data})
}

// IgnoringLimits calls fn, whose writes neither a full store nor a tenant's limit refuses. It is
// for the writes that a deletion or a revocation needs.
func (tx *Tx) IgnoringLimits(fn func()) {
	ignoredFullStore := tx.ignoreFullStore
	ignoredRecordLimit := tx.ignoreRecordLimit
	tx.ignoreFullStore = true
	tx.ignoreRecordLimit = true
	fn()
	tx.ignoreFullStore = ignoredFullStore
	tx.ignoreRecordLimit = ignoredRecordLimit
}

// WithShardKey calls fn with Key set to the key of the shard itself, for records that exist once in
// each shard.
func (tx *Tx) WithShardKey(fn func()) {
	key := tx.Key
	tx.Key = store.KeyIn(store.ShardOf(key), "")
	fn()
	tx.Key = key
}

// Publish sends a message at QoS 1 with the commit. The topic is without the tenant's prefix.
func (tx *Tx) Publish(topic string, payload []byte) {
	tx.messages = append(tx.messages, &store.Message{
		Topic: broker.TenantPrefix(tx.Tenant) + topic, Payload: payload, QoS: 1, Hops: tx.hops,
	})
}

// PublishJSON publishes an object as JSON. If the object has no timestamp, it gets one in seconds
// since 1970.
func (tx *Tx) PublishJSON(topic string, o iot.Object) {
	if o["timestamp"] == nil {
		o["timestamp"] = tx.Now.Unix()
	}
	payload, err := plainjson.Marshal(o)
	tx.Fail(err)
	tx.Publish(topic, payload)
}
