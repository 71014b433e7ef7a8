package shard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"runtime/debug"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// batch is what one commit will do.
type batch struct {
	*Service
	ctx      context.Context
	idle     bool // the mailbox has no further requests
	values   map[[2]string][]byte
	messages []*store.Message

	charged   map[string]int64 // what it has added to tenantLimits.responses, by tenant
	throttled bool             // one of its requests was
}

func (b *batch) charge(tenant string, bytes int64) {
	if b.charged == nil {
		b.charged = make(map[string]int64)
	}
	b.charged[tenant] += bytes
	b.tenants.responses.Add(tenant, bytes)
}

// Tx is one request in a shard. It reads and writes the values with its key.
type Tx struct {
	Tenant, Key string
	Now         time.Time
	// Throttled says that the Handler must reject the request, because its tenant has too many.
	Throttled bool

	*batch
	writes   []store.Value
	messages []*store.Message
	tasks    []task
	hops     uint8
	accepted bool  // the request is acknowledged, so it is too late to refuse it
	forced   bool  // see Regardless
	growth   int64 // of the tenant's records: see recordMemory
	err      error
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

// recovered turns a panic into an error. Stored work would cause it again at each start.
func (s *Service) recovered(fn func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("things: a request has caused a panic", slog.Any("panic", v),
				slog.String("stack", string(debug.Stack())))
			err = iot.Internal.Errorf("an internal error; see the broker's log")
		}
	}()
	return fn()
}

// run keeps what fn has done, unless it fails.
func (b *batch) run(tenant, key string, fn func(*Tx) error) error {
	tx := &Tx{Tenant: tenant, Key: key, Now: clock.Now(), batch: b}
	if err := b.recovered(func() error { return fn(tx) }); err != nil || tx.err != nil {
		return cmp.Or(tx.err, err)
	}
	if b.values == nil {
		b.values = make(map[[2]string][]byte)
	}
	for _, v := range tx.writes {
		b.values[[2]string{v.Table, v.Key}] = v.Data
	}
	b.messages = append(b.messages, tx.messages...)
	if tx.growth != 0 {
		b.tenants.records.add(tx.Tenant, tx.growth)
	}
	return nil
}

func (b *batch) unit(requests []store.Delivery) broker.Unit {
	u := broker.Unit{Settle: requests, Publish: b.messages}
	for at, data := range b.values {
		if v := (store.Value{Table: at[0], Key: at[1], Data: data}); data == nil {
			u.Delete = append(u.Delete, v)
		} else {
			u.Put = append(u.Put, v)
		}
	}
	return u
}

// Call returns a context for reading from other shards. Meanwhile this one waits.
func (tx *Tx) Call() iot.Call { return iot.Call{Context: tx.ctx, Tenant: tx.Tenant} }

// Fail makes the request fail with the first error, whatever it returns. err may be nil.
func (tx *Tx) Fail(err error) { tx.err = cmp.Or(tx.err, err) }

// Reset undoes the request if err is not nil or it has failed, and returns that error.
func (tx *Tx) Reset(err error) error {
	if err = cmp.Or(tx.err, err); err != nil {
		tx.writes, tx.messages, tx.tasks, tx.err = nil, nil, nil, nil
		tx.growth = 0
	}
	return err
}

func (tx *Tx) load(table, key string) []byte {
	for _, v := range slices.Backward(tx.writes) {
		if v.Table == table && v.Key == key {
			return v.Data
		}
	}
	if data, ok := tx.values[[2]string{table, key}]; ok {
		return data
	}
	data, _, err := tx.broker.Store().Get(table, key)
	tx.Fail(err)
	return data
}

func (tx *Tx) store(table, key string, data []byte) {
	if data != nil && !tx.accepted && !tx.broker.HasRoom() && tx.load(table, key) == nil {
		tx.Fail(errors.New("the disk is full, or memory is short"))
	}
	if records := &tx.tenants.records; tx.Tenant != "" && records.limit.Load() > 0 {
		growth := recordSize(table, key, data) - recordSize(table, key, tx.load(table, key))
		tx.growth += growth
		if growth > 0 && tx.growth > 0 && !tx.forced {
			tx.Fail(records.check(tx.Tenant, tx.growth))
		}
	}
	tx.writes = append(tx.writes, store.Value{Table: table, Key: key, Data: data})
}

// Regardless calls fn, whose writes a full disk does not refuse. It is for what a deletion needs.
func (tx *Tx) Regardless(fn func()) {
	accepted, forced := tx.accepted, tx.forced
	tx.accepted, tx.forced = true, true
	fn()
	tx.accepted, tx.forced = accepted, forced
}

// ShardKey calls fn while tx has the key of the shard itself.
func (tx *Tx) ShardKey(fn func()) {
	key := tx.Key
	tx.Key = store.KeyIn(store.ShardOf(key), "")
	fn()
	tx.Key = key
}

// Publish sends a message at QoS 1 with the commit. The topic is that within the tenant.
func (tx *Tx) Publish(topic string, payload []byte) {
	tx.messages = append(tx.messages, &store.Message{
		Topic: broker.TenantPrefix(tx.Tenant) + topic, Payload: payload, QoS: 1, Hops: tx.hops,
	})
}

// PublishJSON is Publish for an object, to which it adds the time in seconds.
func (tx *Tx) PublishJSON(topic string, o iot.Object) {
	if o["timestamp"] == nil {
		o["timestamp"] = tx.Now.Unix()
	}
	payload, err := json.Marshal(o)
	tx.Fail(err)
	tx.Publish(topic, payload)
}
