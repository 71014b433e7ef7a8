package storetest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Slow is a store that executes Attach and Commit later, in order, in a goroutine of its own. A
// store on a disk does the same. Get and Scan let their callers wait.
type Slow struct {
	store.Store
	delay func() time.Duration

	mu     sync.Mutex
	work   []func()
	more   sync.Cond
	closed bool
	done   chan struct{}
}

// NewSlow returns a slow version of s. Each operation begins after the time that delay returns.
// One goroutine at a time calls delay, so it may draw from a seeded generator.
func NewSlow(s store.Store, delay func() time.Duration) *Slow {
	d := &Slow{Store: s, done: make(chan struct{})}
	d.delay = func() time.Duration {
		d.mu.Lock()
		defer d.mu.Unlock()
		return delay()
	}
	d.more.L = &d.mu
	return d
}

// Start implements store.Store.
func (d *Slow) Start(wake func([]any), r store.Recovery) error {
	go d.run()
	return d.Store.Start(wake, r)
}

func (d *Slow) run() {
	defer close(d.done)
	for {
		d.mu.Lock()
		for len(d.work) == 0 && !d.closed {
			d.more.Wait()
		}
		if len(d.work) == 0 {
			d.mu.Unlock()
			return
		}
		f := d.work[0]
		d.work = d.work[1:]
		d.mu.Unlock()
		// A timer that is due at once can crash the race detector in a bubble (golang/go#78156).
		time.Sleep(d.delay())
		f()
	}
}

func (d *Slow) later(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		go f()
		return
	}
	d.work = append(d.work, f)
	d.more.Signal()
}

// Attach implements store.Store.
func (d *Slow) Attach(ctx context.Context, a store.Attach, done func(store.Attached, error)) {
	d.later(func() { d.Store.Attach(ctx, a, done) })
}

// Commit implements store.Store.
func (d *Slow) Commit(tx *store.Tx) { d.later(func() { d.Store.Commit(tx) }) }

// Get implements store.Store.
func (d *Slow) Get(table, key string) (data []byte, found bool, err error) {
	<-time.After(d.delay())
	return d.Store.Get(table, key)
}

// Scan implements store.Store.
func (d *Slow) Scan(r store.Range, fn func(key string, data []byte) bool) error {
	<-time.After(d.delay())
	return d.Store.Scan(r, fn)
}

// Close implements store.Store.
func (d *Slow) Close() error {
	d.mu.Lock()
	d.closed = true
	d.more.Signal()
	d.mu.Unlock()
	<-d.done
	return d.Store.Close()
}

// Errors of a store that runs on several machines, for [Failing].
var (
	// ErrNoQuorum means that the store can reach too few machines. It can store nothing durable for
	// now.
	ErrNoQuorum = fmt.Errorf("no quorum: %w", mqtt.ServerUnavailable)
	// ErrOwnerLost means that another machine now has the sessions and their clients.
	ErrOwnerLost = fmt.Errorf("another machine owns the session: %w", mqtt.SessionTakenOver)
)

// Failing is a store whose Attach, Commit, Get and Scan fail while Err returns an error.
type Failing struct {
	store.Store
	Err func() error
}

// Attach implements store.Store.
func (f *Failing) Attach(ctx context.Context, a store.Attach, done func(store.Attached, error)) {
	if err := f.Err(); err != nil {
		done(store.Attached{}, err)
		return
	}
	f.Store.Attach(ctx, a, done)
}

// Commit implements store.Store.
func (f *Failing) Commit(tx *store.Tx) {
	if err := f.Err(); err != nil {
		tx.Done(err)
		return
	}
	f.Store.Commit(tx)
}

// Get implements store.Store.
func (f *Failing) Get(table, key string) (data []byte, found bool, err error) {
	if err := f.Err(); err != nil {
		return nil, false, err
	}
	return f.Store.Get(table, key)
}

// Scan implements store.Store.
func (f *Failing) Scan(r store.Range, fn func(key string, data []byte) bool) error {
	if err := f.Err(); err != nil {
		return err
	}
	return f.Store.Scan(r, fn)
}
