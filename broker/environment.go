package broker

import (
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/calendar"
	"github.com/uniomq/unio/broker/internal/ledger"
	"github.com/uniomq/unio/broker/internal/membudget"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
)

// environment is what all parts of a broker share. It refers to none of them.
type environment struct {
	options     atomic.Pointer[Options] // Reconfigure replaces them, and nothing changes them.
	mode        mode
	afterCommit afterCommit
	// retainedValue returns the retained message of a topic in this broker's memory, or nil.
	retainedValue func(name string) *store.Message

	// Start sets these three.
	store   store.Store
	staller store.Staller // It is the store, if that can stall.
	hasDisk bool          // The store does not keep its queues in memory.

	mounts   mount.Table
	calendar calendar.Calendar
	counters counters
	memory   membudget.Budget
	ledger   ledger.Ledger
	// unstoredQueues has the queues of the sessions that are not stored.
	unstoredQueues queueroom.Pool
	// longQueues has the sum of longQueue.kept, and how many of these are not zero.
	longQueues struct{ weight, count atomic.Int64 }
	// restoredAt is when sessions last came from the store: at the start, or with a shard.
	restoredAt atomic.Pointer[time.Time]

	ctx context.Context // It ends with Shutdown.
	wg  sync.WaitGroup  // It counts the connections and the broker's own goroutines.
}

// stalled returns why the store cannot write now, or nil.
func (e *environment) stalled() error {
	if e.staller == nil {
		return nil
	}
	return e.staller.Stalled()
}

// hasCapacity reports whether the store and the memory have room for more messages.
func (e *environment) hasCapacity() bool { return !e.isFull() && !e.memory.IsExhausted() }

// lose counts and reports a message that the client with a store.Key will not get, or that the
// broker has refused from it.
func (e *environment) lose(key string, cause DropCause, topic string) {
	id, _ := store.SplitKey(key)
	e.loseFrom(key, cause, topic, id)
}

// loseFrom is lose for a message of another client, whose id is from.
func (e *environment) loseFrom(key string, cause DropCause, topic, from string) {
	id, _ := store.SplitKey(key)
	e.counters.dropped[cause].Add(1)
	o := e.options.Load()
	if o.Dropping != nil {
		o.Dropping(key, cause, topic, from)
	}
	if event := o.Events.Dropped; event != nil {
		event(id, cause, topic)
	}
	if len(o.tracers) > 0 {
		o.traceDropped(id, cause, topic)
	}
}

// drop is loseFrom for a message to the client of a session.
func (e *environment) drop(to *subscriber, cause DropCause, topic, from string) {
	if t := to.tally(); t != nil {
		t.Out.Dropped.Add(1)
	}
	if cause == DropQueueFull && to.Ref() == 0 { // a stored queue may also be over its Quota
		to.overflowed(e.options.Load())
	}
	e.loseFrom(to.key, cause, topic, from)
}

// reportPanic counts and reports a panic that was contained.
func (e *environment) reportPanic(c *Client, v any, packet []byte) {
	e.counters.panics.Add(1)
	if event := e.options.Load().Events.Panicked; event != nil {
		event(c, v, packet, debug.Stack())
	}
}

// containPanic is deferred, and reports a panic of a hook. No caller recovers from it: the
// connection has ended, or this is a goroutine of the broker itself.
func (e *environment) containPanic(c *Client) {
	if v := recover(); v != nil {
		e.reportPanic(c, v, nil)
	}
}

// isFull reports whether the broker must not store more messages or sessions.
func (e *environment) isFull() bool { return e.store.Full() || e.memory.IsShort() }

// attachAndWait asks the store for a session, and waits for the answer.
func (e *environment) attachAndWait(a store.Attach) (store.Attached, error) {
	type answer struct {
		at  store.Attached
		err error
	}
	ch := make(chan answer, 1)
	e.store.Attach(e.ctx, a, func(at store.Attached, err error) { ch <- answer{at, err} })
	ans := <-ch
	return ans.at, moved(ans.err)
}

// awaitStore returns the result of a transaction. It returns nil at once while the store is
// stalled: then later transactions wait behind this one, or fail with it.
func (e *environment) awaitStore(result <-chan error) error {
	for e.stalled() == nil {
		select {
		case err := <-result:
			return err
		case <-time.After(time.Second):
		}
	}
	return nil
}
