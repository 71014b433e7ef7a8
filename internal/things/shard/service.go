// Package shard runs the changes of things on the owners of their shards. See ADR 108.
//
// Each shard has one goroutine, which takes MQTT requests from its mailbox and calls of an
// [Op]. It runs them in turn, and commits their changes, their messages and the end of the requests
// in one broker.Unit. So all state with one key changes atomically, and needs no lock.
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
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// maxBatch is the number of requests in one commit.
	maxBatch = 64
	// maxWaiting is the number of requests in one mailbox. Further ones are refused.
	maxWaiting = 10_000
	// maxThrottledBatch replaces maxBatch while requests are throttled, because rejecting one costs
	// little.
	maxThrottledBatch = 1024
	// retryInterval is the pause before a worker tries again after an error.
	retryInterval = 100 * time.Millisecond
)

// Service runs the transactions on things, shadows and jobs, with a worker goroutine for each shard
// that this node owns. A transaction is either a device's MQTT request, which waits in the shard's
// queue (its mailbox), or a call of a named operation (an Op).
type Service struct {
	// Budgets is charged for the CPU time of tenants. It may be nil, and is set before Start.
	Budgets *metering.Accounts

	// log is the broker's log.
	log *slog.Logger
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// values is the cluster's key-value store. It reads and writes data on whichever node owns it.
	values *sharded.Values
	// opRequest sends the calls of Ops to the owners of their keys.
	opRequest *sharded.Request[opCall, opResult]
	// ops has the function of each Op, by the Op's name.
	ops map[string]func(*Tx, json.RawMessage) (any, error)
	// timers are the timers that Start runs. Each does work that is due at a stored time, such
	// as timing out a job's executions.
	timers []*Timer
	// idleOp changes nothing, and reports whether the mailbox of its shard is empty.
	idleOp *Op[struct{}, bool]
	// removeOp deletes a record of a tenant, so that its size is no longer counted.
	removeOp Change[string]
	outboxOps
	// space counts and bounds the stored data of each tenant.
	space recordSpace
	// tenantLimits bounds the work and the memory of each tenant on this node.
	tenantLimits tenantLimits

	// calls has a channel for each shard, which hands calls of Ops to the shard's worker.
	calls []chan *shardCalls
	// started is true once Start has started the workers.
	started atomic.Bool
	// faults maps the name of each worker or timer that is failing to its last error.
	faults map[string]error
	// faultsMu guards faults.
	faultsMu sync.Mutex
	// goroutines waits for the workers and the timers.
	goroutines sync.WaitGroup
	// stop ends the workers and the timers.
	stop context.CancelFunc

	// Requests counts the MQTT requests that the workers have handled and committed.
	Requests atomic.Int64
}

// New returns a Service without operations.
func New(log *slog.Logger, b *broker.Broker, v *sharded.Values) *Service {
	s := &Service{
		faults: make(map[string]error),
		log:    log, broker: b, values: v, stop: func() {},
		ops: make(map[string]func(*Tx, json.RawMessage) (any, error)),
	}
	s.opRequest = sharded.Add(v, "things", func(r opCall) string { return r.Key }, s.serveOps)
	s.idleOp = NewOp(s, "idle",
		func(tx *Tx, _ struct{}) (bool, error) { return tx.mailboxEmpty, nil })
	s.addOutbox()
	s.addRemoval()
	s.SetMemoryLimit(0, true)
	return s
}

// A Handler answers a request from a mailbox. It sets the tenant and the key of tx.
type Handler func(tx *Tx, m *store.Message)

// Start returns when the shards that this node owns take requests, or have failed once.
func (s *Service) Start(mailboxes *broker.Service, handle Handler) {
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	var opening sync.WaitGroup
	s.calls = make([]chan *shardCalls, store.Shards)
	for i := range s.calls {
		s.calls[i] = make(chan *shardCalls)
		w := &worker{
			service: s, shard: byte(i), mailboxID: mailboxes.Mailbox(byte(i)), calls: s.calls[i],
			handle: handle,
		}
		w.onOpened = func() {}
		// In a cluster, requests wait for the mailbox, so Start need not.
		if !s.broker.InCluster() {
			opening.Add(1)
			w.onOpened = sync.OnceFunc(opening.Done)
		}
		s.goroutines.Go(func() { s.broker.RunOnOne(ctx, w.mailboxID, w.run) })
	}
	s.started.Store(true)
	opening.Wait()
	for _, t := range s.timers {
		s.goroutines.Go(func() { t.run(ctx) })
	}
}

// Started reports whether Start was called.
func (s *Service) Started() bool { return s.started.Load() }

// Close waits for the goroutines.
func (s *Service) Close() {
	s.stop()
	s.goroutines.Wait()
}

// Faults returns how many shards and timers fail, and one of their errors.
func (s *Service) Faults() (n int, example error) {
	s.faultsMu.Lock()
	defer s.faultsMu.Unlock()
	for _, err := range s.faults {
		n++
		example = err
	}
	return n, example
}

// setFault records the latest result of a worker or a timer. It logs the first error after a
// success.
func (s *Service) setFault(name string, err error) {
	s.faultsMu.Lock()
	isNew := err != nil && s.faults[name] == nil
	if err == nil {
		delete(s.faults, name)
	} else {
		s.faults[name] = err
	}
	s.faultsMu.Unlock()
	if isNew {
		s.log.Warn("things: work is retried", slog.String("part", name), slog.Any("error", err))
	}
}

// AwaitCommit waits for the commit that is under way in the shard of a key. A subscriber at QoS 0
// may have its responses before a Table shows its changes.
func (s *Service) AwaitCommit(c iot.Call, key string) {
	// The error is ignored, because a shard that cannot commit can still be read.
	_, _ = s.idleOp.Do(c, key, struct{}{})
}

// CheckDrained returns an error unless each shard has handled all requests that it had before the
// call.
func (s *Service) CheckDrained(ctx context.Context) error {
	keys := make([]string, store.Shards)
	for i := range keys {
		keys[i] = store.KeyIn(byte(i), "")
	}
	all, err := s.idleOp.DoAll(iot.Call{Context: ctx}, keys, struct{}{})
	for _, idle := range all {
		if !idle {
			return errors.New("requests to shadows are waiting")
		}
	}
	return err
}

// worker runs the transactions of one shard, one after another. They are the MQTT requests of
// devices, which wait in the shard's queue (its mailbox), and calls of named operations (Ops).
type worker struct {
	// service runs the transactions on the shards.
	service *Service
	// shard is the number of the shard.
	shard byte
	// mailboxID is the id of the shard's mailbox. It also names the worker in Service.faults.
	mailboxID string
	// calls delivers the calls of Ops for this shard.
	calls chan *shardCalls
	// handle handles a request from the mailbox.
	handle Handler
	// onOpened is called after each attempt to open the mailbox, so that Start can return.
	onOpened func()
}

// run works while this node owns the shard. After an error, the mailbox is opened again, so the
// requests that were not settled come again.
func (w *worker) run(ctx context.Context) {
	defer w.service.setFault(w.mailboxID, nil)
	defer w.service.space.replace(w.shard, nil)
	for {
		c, err := w.service.broker.Consume(ctx, broker.MailboxOptions{
			ID: w.mailboxID, Stored: true, Refuse: true, MaxMessages: maxWaiting,
			MaxBytes: broker.None,
			Exempt:   w.countRequest,
		})
		if err == nil {
			err = w.service.recount(w.shard)
		}
		w.onOpened()
		if err == nil {
			w.service.setFault(w.mailboxID, nil)
			err = w.consume(ctx, c)
		}
		if c != nil {
			c.Close(false)
		}
		w.service.tenantLimits.backlog.reset(w.shard)
		if !clock.Sleep(ctx, retryInterval) {
			return
		}
		w.service.setFault(w.mailboxID, err)
	}
}

// countRequest adds a request that enters the mailbox to its tenant's backlog. It is called as
// broker.MailboxOptions.Exempt, because the broker asks that about each request, and it exempts
// none.
func (w *worker) countRequest(m *store.Message) bool {
	if tenant, _ := broker.SplitTenant(m.Topic); tenant != "" {
		w.service.tenantLimits.backlog.add(w.shard, tenant, m)
	}
	return false
}

// release removes a finished batch and its requests from the counts of their tenants.
func (w *worker) release(b *batch, requests []store.Delivery, c *broker.Consumer) {
	limits := &w.service.tenantLimits
	for tenant, bytes := range b.charged {
		limits.responseBytes.Add(tenant, -bytes)
	}
	for _, request := range requests {
		if tenant, _ := broker.SplitTenant(request.Message.Topic); tenant != "" {
			limits.backlog.remove(w.shard, tenant, request.Message)
		}
	}
	// The store may have left out a counted request, so an empty mailbox resets the counts.
	if len(b.charged) > 0 && c.Waiting() == 0 {
		limits.backlog.reset(w.shard)
	}
}

// consume takes requests and calls in batches, and commits each batch. It returns when ctx ends or
// a commit fails.
func (w *worker) consume(ctx context.Context, c *broker.Consumer) error {
	buffer := make([]store.Delivery, 0, 4)
	for ctx.Err() == nil {
		requests := c.Next(buffer)
		calls := w.takeCalls(nil)
		if len(requests)+len(calls) == 0 {
			select {
			case <-ctx.Done():
				continue
			case <-c.Ready():
				continue
			case first := <-w.calls:
				requests = c.Next(buffer)
				calls = w.takeCalls([]*shardCalls{first})
			}
		}
		b := &batch{Service: w.service, ctx: ctx, mailboxEmpty: len(requests) < cap(buffer)}
		for i := range requests {
			w.serve(b, requests[i].Message)
		}
		for _, call := range calls {
			call.run(b)
		}
		err := w.commit(ctx, c, b.unit(requests))
		w.release(b, requests, c)
		for _, call := range calls {
			call.done <- err
		}
		clear(requests)
		if err != nil {
			return err
		}
		w.service.Requests.Add(int64(len(requests)))
		limit := maxBatch
		if b.anyThrottled {
			limit = maxThrottledBatch
		}
		if cap(buffer) > limit || !b.mailboxEmpty && cap(buffer) < limit {
			buffer = make([]store.Delivery, 0, min(2*cap(buffer), limit))
		}
	}
	return ctx.Err()
}

// takeCalls appends the calls that are waiting to calls, up to maxBatch in all. It does not block.
func (w *worker) takeCalls(calls []*shardCalls) []*shardCalls {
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

// serve handles a request from the mailbox. A tenant's request waits for one of the tenant's slots,
// and its size is charged to the tenant until the commit.
func (w *worker) serve(b *batch, m *store.Message) {
	limits := &w.service.tenantLimits
	tenant, _ := broker.SplitTenant(m.Topic)
	throttled := tenant != "" &&
		(limits.backlog.isFlooded(w.shard, tenant) || limits.responseBytes.UsedUp(tenant))
	b.anyThrottled = b.anyThrottled || throttled
	if tenant != "" && !throttled {
		// A request must be handled once it is taken, so the wait has no deadline. It is short,
		// because the holders of slots wait for nothing.
		_ = limits.handlerSlots.Acquire(context.Background(), tenant)
		defer limits.handlerSlots.Release(tenant)
		// The worker serves other tenants, too, so it does not wait for the budget of this one.
		defer w.service.Budgets.BeginWork(tenant).End()
	}
	// The error is ignored, because the handler answers errors itself, and run logs a panic.
	_ = b.run("", "", func(tx *Tx) error {
		tx.hops = m.Hops
		tx.ignoreFullStore = true
		tx.Throttled = throttled
		w.handle(tx, m)
		if tenant != "" {
			b.charge(tenant, tx.size())
		}
		return nil
	})
}

// commit commits a unit. It tries again for as long as a receiver has no space for one of the
// unit's messages.
func (w *worker) commit(ctx context.Context, c *broker.Consumer, u broker.Unit) error {
	if len(u.Settle)+len(u.Publish)+len(u.Put)+len(u.Delete) == 0 {
		return nil
	}
	var publishLater []*store.Message
	for done := make(chan error, 1); ; {
		err := c.Commit(u, func(err error) { done <- err })
		switch {
		case err == nil:
			select {
			case err = <-done:
			case <-ctx.Done():
				err = ctx.Err()
			}
			for i := 0; i < len(publishLater) && err == nil; i++ {
				// The broker counts a message that it refuses.
				_ = w.service.broker.Publish(publishLater[i])
			}
			w.service.setFault(w.mailboxID, nil)
			return err
		case errors.Is(err, mqtt.QuotaExceeded):
			w.service.setFault(w.mailboxID, fmt.Errorf("a response waits: %w", err))
			if !clock.Sleep(ctx, retryInterval) {
				return ctx.Err()
			}
		case errors.Is(err, broker.ErrMailboxClosed) || len(u.Publish) == 0:
			return err
		default:
			// A validation has refused a message. That must not stop the shard, so the unit is
			// committed without its messages, and they are published one by one afterwards.
			publishLater = u.Publish
			u.Publish = nil
		}
	}
}
