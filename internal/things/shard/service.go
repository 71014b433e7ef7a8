// Package shard runs the changes of things on the owners of their shards. See ADR 108.
//
// Each shard has one goroutine, which takes MQTT requests from its mailbox and calls of an [Op]. It
// runs them in turn, and commits their changes, their messages and the end of the requests in one
// broker.Unit. So all state with one key changes atomically, and needs no lock.
package shard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	maxBatch   = 64     // requests in one commit
	maxWaiting = 10_000 // requests in one mailbox; further ones are refused
	// maxRejections is maxBatch while requests are throttled, which costs little.
	maxRejections = 1024
	retryTime     = 100 * time.Millisecond
)

// Service has the goroutines of the shards that this node owns.
type Service struct {
	log    *slog.Logger
	broker *broker.Broker
	values *sharded.Values
	ask    *sharded.Question[request, result]
	ops    map[string]func(*Tx, json.RawMessage) (any, error)
	timers []*Timer
	idle   *Op[struct{}, bool]
	outboxOps
	tenants tenantLimits

	calls   []chan *call // by shard
	started atomic.Bool
	faults  sync.Map // by shard or timer: the last error
	running sync.WaitGroup
	stop    context.CancelFunc

	// Requests counts what has been taken from the mailboxes.
	Requests atomic.Int64
}

// New returns a Service without operations.
func New(log *slog.Logger, b *broker.Broker, v *sharded.Values) *Service {
	s := &Service{
		log: log, broker: b, values: v, stop: func() {},
		ops: make(map[string]func(*Tx, json.RawMessage) (any, error)),
	}
	s.ask = sharded.Add(v, "things", func(r request) string { return r.Key }, s.answer)
	s.idle = NewOp(s, "idle", func(tx *Tx, _ struct{}) (bool, error) { return tx.idle, nil })
	s.addOutbox()
	s.SetMemoryLimit(0, true)
	return s
}

// A Handler answers a request from a mailbox. It sets the tenant and the key of tx.
type Handler func(tx *Tx, m *store.Message)

// Start returns when the shards that this node owns take requests, or have failed once. In a
// cluster nothing is stored while ready returns an error.
func (s *Service) Start(mailboxes *broker.Service, handle Handler, ready func() error) {
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	var opening sync.WaitGroup
	_, clustered := s.broker.Shards()
	s.calls = make([]chan *call, store.Shards)
	for i := range s.calls {
		s.calls[i] = make(chan *call)
		w := &worker{
			s: s, shard: byte(i), id: mailboxes.Mailbox(byte(i)), calls: s.calls[i], handle: handle,
		}
		if w.opened = func() {}; clustered == 0 { // in a cluster, requests wait for the mailbox
			opening.Add(1)
			w.opened = sync.OnceFunc(opening.Done)
		}
		s.running.Go(func() {
			for ready() != nil && clock.Sleep(ctx, time.Second) {
				continue
			}
			s.broker.RunOnOne(ctx, w.id, w.run)
		})
	}
	s.started.Store(true)
	opening.Wait()
	for _, t := range s.timers {
		s.running.Go(func() { t.run(ctx) })
	}
}

// Started reports whether Start was called.
func (s *Service) Started() bool { return s.started.Load() }

// Close waits for the goroutines.
func (s *Service) Close() {
	s.stop()
	s.running.Wait()
}

// Faults returns how many shards and timers fail, and one of their errors.
func (s *Service) Faults() (n int, one error) {
	for _, err := range s.faults.Range {
		n, one = n+1, err.(error)
	}
	return n, one
}

func (s *Service) note(who string, err error) {
	if err == nil {
		s.faults.Delete(who)
	} else if _, known := s.faults.Swap(who, err); !known {
		s.log.Warn("things: work is retried", slog.String("part", who), slog.Any("error", err))
	}
}

// AwaitCommit waits for the commit that is under way in the shard of a key. A subscriber at QoS 0
// may have its responses before a Table shows its changes.
func (s *Service) AwaitCommit(c iot.Call, key string) {
	_, _ = s.idle.Do(c, key, struct{}{}) // a shard that commits nothing can still be read
}

// Drained returns an error unless each shard has handled all requests that it had before the call.
func (s *Service) Drained(ctx context.Context) error {
	keys := make([]string, store.Shards)
	for i := range keys {
		keys[i] = store.KeyIn(byte(i), "")
	}
	all, err := s.idle.DoAll(iot.Call{Context: ctx}, keys, struct{}{})
	for _, idle := range all {
		if !idle {
			return errors.New("requests to shadows are waiting")
		}
	}
	return err
}

type worker struct {
	s      *Service
	shard  byte
	id     string
	calls  chan *call
	handle Handler
	opened func()
}

// run works while this node owns the shard. After an error, the mailbox is opened again, so the
// requests that were not settled come again.
func (w *worker) run(ctx context.Context) {
	defer w.s.note(w.id, nil)
	for {
		c, err := w.s.broker.Consume(ctx, broker.MailboxOptions{
			ID: w.id, Stored: true, Refuse: true, MaxMessages: maxWaiting, MaxBytes: broker.None,
			Exempt: w.countRequest,
		})
		if w.opened(); err == nil {
			w.s.note(w.id, nil)
			err = w.consume(ctx, c)
			c.Close(false)
		}
		w.s.tenants.backlog.reset(w.shard)
		if !clock.Sleep(ctx, retryTime) {
			return
		}
		w.s.note(w.id, err)
	}
}

// countRequest is broker.MailboxOptions.Exempt, which is asked about each request that is queued.
// It exempts none.
func (w *worker) countRequest(m *store.Message) bool {
	if tenant, _ := broker.SplitTenant(m.Topic); tenant != "" {
		w.s.tenants.backlog.add(w.shard, tenant, m)
	}
	return false
}

// release takes a batch and its requests off the accounts of their tenants.
func (w *worker) release(b *batch, requests []store.Delivery, c *broker.Consumer) {
	t := &w.s.tenants
	for tenant, bytes := range b.charged {
		t.responses.Add(tenant, -bytes)
	}
	for _, request := range requests {
		if tenant, _ := broker.SplitTenant(request.Message.Topic); tenant != "" {
			t.backlog.remove(w.shard, tenant, request.Message)
		}
	}
	if len(b.charged) > 0 && c.Waiting() == 0 { // The store may have left out a counted request.
		t.backlog.reset(w.shard)
	}
}

func (w *worker) consume(ctx context.Context, c *broker.Consumer) error {
	buffer := make([]store.Delivery, 0, 4)
	for ctx.Err() == nil {
		requests, calls := c.Next(buffer), w.waiting(nil)
		if len(requests)+len(calls) == 0 {
			select {
			case <-ctx.Done():
				continue
			case <-c.Ready():
				continue
			case first := <-w.calls:
				requests, calls = c.Next(buffer), w.waiting([]*call{first})
			}
		}
		b := &batch{Service: w.s, ctx: ctx, idle: len(requests) < cap(buffer)}
		for i := range requests {
			w.serve(b, requests[i].Message)
		}
		for _, one := range calls {
			one.run(b)
		}
		err := w.commit(ctx, c, b.unit(requests))
		w.release(b, requests, c)
		for _, one := range calls {
			one.done <- err
		}
		if clear(requests); err != nil {
			return err
		}
		w.s.Requests.Add(int64(len(requests)))
		limit := maxBatch
		if b.throttled {
			limit = maxRejections
		}
		if cap(buffer) > limit || !b.idle && cap(buffer) < limit {
			buffer = make([]store.Delivery, 0, min(2*cap(buffer), limit))
		}
	}
	return ctx.Err()
}

func (w *worker) waiting(calls []*call) []*call {
	for len(calls) < maxBatch {
		select {
		case c := <-w.calls:
			calls = append(calls, c)
		default:
			return calls
		}
	}
	return calls
}

// serve handles a request. One of a tenant waits for a slot of that tenant, and is charged to it
// until the commit.
func (w *worker) serve(b *batch, m *store.Message) {
	t := &w.s.tenants
	tenant, _ := broker.SplitTenant(m.Topic)
	throttled := tenant != "" &&
		(t.backlog.isFlooded(w.shard, tenant) || t.responses.UsedUp(tenant))
	b.throttled = b.throttled || throttled
	if tenant != "" && !throttled {
		// A request must be handled once it is taken. Those who have slots wait for nothing.
		_ = t.serving.Acquire(context.Background(), tenant)
		defer t.serving.Release(tenant)
	}
	_ = b.run("", "", func(tx *Tx) error { // the handler answers errors, and run logs a panic
		tx.hops, tx.accepted, tx.Throttled = m.Hops, true, throttled
		w.handle(tx, m)
		if tenant != "" {
			b.charge(tenant, tx.size())
		}
		return nil
	})
}

// commit waits while a receiver has no room for a message of the unit.
func (w *worker) commit(ctx context.Context, c *broker.Consumer, u broker.Unit) error {
	if len(u.Settle)+len(u.Publish)+len(u.Put)+len(u.Delete) == 0 {
		return nil
	}
	var apart []*store.Message
	for done := make(chan error, 1); ; {
		err := c.Commit(u, func(err error) { done <- err })
		switch {
		case err == nil:
			select {
			case err = <-done:
			case <-ctx.Done():
				err = ctx.Err()
			}
			for i := 0; i < len(apart) && err == nil; i++ {
				_ = w.s.broker.Publish(apart[i]) // the broker counts a refusal
			}
			w.s.note(w.id, nil)
			return err
		case errors.Is(err, mqtt.QuotaExceeded):
			w.s.note(w.id, fmt.Errorf("a response waits: %w", err))
			if !clock.Sleep(ctx, retryTime) {
				return ctx.Err()
			}
		case errors.Is(err, broker.ErrMailboxClosed) || len(u.Publish) == 0:
			return err
		default: // a validation refuses a message, which must not stop the shard
			apart, u.Publish = u.Publish, nil
		}
	}
}
