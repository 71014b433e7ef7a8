package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/partition"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/router"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/broker/internal/wheel"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
	"github.com/uniomq/unio/topic"
)

// ErrClosed is returned by Serve after Shutdown.
var ErrClosed = errors.New("broker: closed")

// Broker routes messages between the connections of its listeners.
type Broker struct {
	environment

	// Each part owns its state, and Make gives it the other parts that it needs.
	connections connections
	sessions    sessionTable
	router      messageRouter
	capacity    capacity
	quotas      quotas
	retained    retainedMessages
	wills       willPublisher
	willRecords willRecords
	orphans     orphanQueue
	trimmer     trimmer
	cluster     member // It has no Cluster unless it is the mode.

	engine     netio.Engine
	wheel      *wheel.Wheel // It has the keep alives and the connect timeouts.
	handshakes handshake.Budget
	arrivals   handshake.Rate

	draining     atomic.Bool   // See Drain.
	clientSerial atomic.Uint64 // This is the newest Client.Serial, if the broker is alone.
	rechecks     atomic.Uint64 // This is the number of calls of Recheck and RecheckLogins.

	// tracing is held while the options are replaced, and while a trace begins or ends.
	tracing sync.Mutex
	cancel  context.CancelFunc // It ends ctx.
}

// New returns a broker that has recovered the contents of its store. The broker does not listen
// yet: see Serve. New is Make followed by Start.
func New(o Options) (*Broker, error) {
	b := Make()
	if err := b.Start(o); err != nil {
		return nil, err
	}
	return b, nil
}

// Make returns a broker that has no store yet. So a program can make hooks that use the broker, and
// pass them to Start. Until Start the broker has no clients: Clients and Disconnect find none. Do
// not call Serve, Publish or Shutdown before Start.
func Make() *Broker {
	b := &Broker{wheel: wheel.New()}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.mode = &alone{router: &b.router, retained: &b.retained, willRecords: &b.willRecords}
	b.connectParts()
	b.setOptions(Options{})
	b.engine.NewRound = func() netio.Round { return new(round) }
	// Memory has no limit until the program sets one.
	b.SetRoom(None)
	b.handshakes.Limit = func() int { return b.options.Load().MaxUnacceptedBytes }
	b.handshakes.Err = errNoHandshakeMemory
	b.calendar.AffectsMessages = b.isJumpOfOwnDates
	// After a jump of the clock, sessions and retained messages may be due at other times.
	b.calendar.Jumped = func() {
		b.sessions.timers.Wake()
		b.retained.ExpectExpiry(0)
	}
	b.calendar.Reset(time.Time{})
	return b
}

// connectParts gives each part what it needs of the others.
func (b *Broker) connectParts() {
	env := &b.environment
	env.retainedValue = func(name string) *store.Message {
		if entry, found := b.retained.Get(name); found {
			return entry.Message
		}
		return nil
	}
	env.afterCommit = afterCommit{
		putRetained:       func(m *store.Message) { b.retained.Put(m) },
		reconcileRetained: b.retained.reconcile, trim: b.trimmer.add,
		noteGrowth: b.trimmer.pressures.noteGrowth,
		passOn:     func(d store.Delivery) { b.orphans.add(0, []store.Delivery{d}, func() {}) },
	}
	b.connections.running = &b.wg
	b.router = messageRouter{
		environment: env, findSession: b.sessions.Find,
		subscriptionRouter: router.New[*subscriber](&b.mounts),
	}
	set := retained.NewSet(b.retained.changed)
	b.retained = retainedMessages{
		environment: env, Set: set, shards: partition.NewIndex(set),
		searches: make(chan struct{}, maxSearches()),
	}
	b.quotas = quotas{
		environment: env, router: &b.router, retained: &b.retained, cluster: &b.cluster,
		findRetained: b.Retained().Get,
	}
	b.wills = willPublisher{
		environment: env, router: &b.router, capacity: &b.capacity, quotas: &b.quotas,
		retained: b.retained.shards,
	}
	b.willRecords = willRecords{environment: env, publisher: &b.wills}
	b.capacity = capacity{environment: env, router: &b.router}
	b.orphans = orphanQueue{environment: env, added: make(chan struct{}, 1)}
	b.sessions = sessionTable{
		environment: env, router: &b.router, orphans: &b.orphans,
		wills: &b.wills, timers: sessiontable.NewTimers(),
	}
	b.sessions.Init(newSubscriber)
	b.cluster = member{
		environment: env, router: &b.router, sessions: &b.sessions, retained: &b.retained,
		admission: admission{connections: &b.connections}, proxies: relay.Table{Context: b.ctx},
	}
	b.trimmer = trimmer{
		environment: env, sessions: &b.sessions, added: make(chan struct{}, 1),
		pressures: pressures{grown: make(chan struct{}, 1)},
	}
}

// Start sets the options, recovers the contents of the store, and starts the goroutines of the
// broker. An error comes from the store, and the caller must then close the store. Call Start only
// once.
func (b *Broker) Start(o Options) error {
	b.setOptions(o)
	b.store = o.Store
	if b.store == nil {
		b.store = memory.New()
	}
	b.staller, _ = b.store.(store.Staller)
	_, inMemory := b.store.(*memory.Store)
	b.hasDisk = !inMemory
	if l, ok := o.Limiter.(metering.Limiter); ok {
		b.ledger.Memory = l.Accounts()
	}
	b.calendar.Reset(o.LastRun)
	r := store.Recovery{
		Now: clock.Now(), Session: b.sessions.restore, Retained: b.retained.restoreStored,
		Orphaned: b.orphans.add,
	}
	left := new(undelivered)
	// A broker that is alone delivers the Parcels in the store's outboxes itself.
	r.Parcel = left.add
	if o.Cluster != nil {
		b.cluster.join(o.Cluster, &r)
	}
	if err := b.store.Start(b.wake, r); err != nil {
		return err
	}
	if err := b.loadJumps(); err != nil {
		return err
	}
	if o.Restored != nil && !b.mode.inCluster() {
		if err := o.Restored(); err != nil {
			return err
		}
	}
	b.restoredAt.Store(new(time.Now()))
	b.MeasureQueues()
	b.deliverAll(left) // All wills are later than these messages.
	if !b.mode.inCluster() {
		if err := b.willRecords.publishLeft(); err != nil {
			return err
		}
	}
	b.wg.Go(b.orphans.run)
	b.wg.Go(b.sessions.runTimers)
	b.wg.Go(func() { b.wheel.Run(b.ctx) })
	b.wg.Go(b.retained.sweep)
	b.wg.Go(b.trimmer.run)
	return nil
}

// Serve accepts connections from l until Shutdown, which closes l, or until l fails. It returns
// ErrClosed after Shutdown, and else the error of l.
func (b *Broker) Serve(l net.Listener) error { return b.ServeListener(l, ListenerOptions{}) }

// ServeListener is Serve with options for this listener. [MQTT-4.2.0-1]
func (b *Broker) ServeListener(l net.Listener, o ListenerOptions) error {
	ln := new(listener)
	ln.set(o)
	b.mounts.Add(o.Name, o.MountPoint)
	if !b.connections.addListener(l, ln) {
		_ = l.Close()
		return ErrClosed
	}
	defer b.connections.removeListener(l)
	for {
		nc, err := l.Accept()
		if err != nil {
			if b.connections.isClosed() {
				return ErrClosed
			}
			if wait(b.ctx.Done(), err) {
				continue
			}
			return err
		}
		b.accept(nc, ln)
	}
}

// ServeConn serves a connection that has come another way as if l had accepted it: with the options
// of l, and counted there. Serve or ServeListener must use l, otherwise nc is closed. The broker
// closes nc at the end. end ends the connection, with a cause as for Disconnect. It may be called
// at any time.
func (b *Broker) ServeConn(l net.Listener, nc net.Conn) (end func(cause error)) {
	ln := b.connections.listenerOf(l)
	if ln == nil {
		_ = nc.Close()
		return func(error) {}
	}
	c := b.accept(nc, ln)
	return func(cause error) {
		if c != nil {
			c.Close(administrative(cause))
		}
	}
}

// wait decides what to do after Accept has failed with err. If the reason may pass, such as a lack
// of file descriptors, it waits for 50 ms and returns true: the caller tries again. It returns
// false for any other error, and when stop is closed.
func wait(stop <-chan struct{}, err error) bool {
	var ne net.Error
	if !errors.As(err, &ne) || !ne.Timeout() && !isResourceError(err) {
		return false
	}
	t := time.NewTimer(50 * time.Millisecond)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-stop:
		return false
	}
}

// Reconfigure replaces the limits, the hooks and the events. The new ones apply to everything that
// happens after the call. What the broker has agreed on with a connected client at CONNECT does not
// change. The Store and the Cluster do not change either.
func (b *Broker) Reconfigure(o Options) { b.setOptions(o) }

func (b *Broker) setOptions(o Options) {
	o.setDefaults()
	o.delays = nil
	if o.Delay != nil {
		o.delays = &delay.Parser{Configured: o.Delay.MountPoints, Served: &b.mounts}
	}
	b.tracing.Lock()
	defer b.tracing.Unlock()
	// Running traces and taps are not the caller's options, and outlast Reconfigure.
	o.tracers, o.taps = nil, nil
	if old := b.options.Load(); old != nil {
		o.tracers, o.taps = old.tracers, old.taps
	}
	o.watch()
	b.engine.SetWriteTimeout(o.WriteTimeout)
	b.options.Store(&o)
	b.retained.WakeSweeper()
}

// ReconfigureListener replaces the options of a listener that Serve or ServeListener uses. They
// apply to connections that are accepted after the call.
func (b *Broker) ReconfigureListener(l net.Listener, o ListenerOptions) {
	if ln := b.connections.listenerOf(l); ln != nil {
		b.mounts.Add(o.Name, o.MountPoint)
		ln.set(o)
	}
}

// Clients returns the clients that are connected.
func (b *Broker) Clients() []*Client {
	all := b.connections.list()
	clients := make([]*Client, 0, len(all))
	for _, c := range all {
		if c.accepted() && c.ns.hasClients() {
			clients = append(clients, c.client)
		}
	}
	return clients
}

// Store returns the store of the broker, which has tables of values for the program. The broker has
// none before Start.
func (b *Broker) Store() store.Store { return b.store }

// WalkSubscriptions calls fn for each subscription of each session, until fn returns false. The
// order is undefined.
func (b *Broker) WalkSubscriptions(fn func(clientID string, s store.Subscription) bool) {
	b.router.Index().Walk(func(filter string, s topic.Subscription[*subscriber]) bool {
		return fn(s.Key.clientID(),
			store.Subscription{Filter: filter, Options: shownOptions(s.Options), ID: s.ID})
	})
}

// Shutdown stops the broker. It closes the listeners, sends DISCONNECT with ServerShuttingDown to
// v5 clients, publishes wills, gives the sessions to the store, and closes the store. A will with a
// delay stays with its stored session. The error is that of closing the store, or ErrClosed if
// Shutdown was called before.
//
// Shutdown waits until the clients have taken the data that is still to be written to them. When
// ctx ends, it closes the remaining connections at once.
func (b *Broker) Shutdown(ctx context.Context) error {
	if !b.connections.close() {
		return ErrClosed
	}
	conns := b.connections.list()

	if b.staller != nil {
		// Connections must not wait for a stalled store, or they would never end.
		b.staller.StopWaiting()
	}
	b.engine.EndLingering()
	for _, c := range conns {
		c.Close(mqtt.ServerShuttingDown)
	}
	b.cancel()
	done := make(chan struct{})
	go func() {
		b.wg.Wait()
		b.engine.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		for _, c := range conns {
			c.Abort(ctx.Err())
		}
		<-done
	}
	// If the clock has just been set, the store still gets the corrected deadlines.
	b.sessions.watchClock()
	b.calendar.NoteDate(time.Second)
	b.orphans.passOnAll() // what the sessions that have just ended leave in shared subscriptions
	b.engine.Close()
	return b.store.Close()
}

// DisconnectClient closes the connection of this client, and reports whether it was connected.
// Unlike Disconnect, it does not close a later connection that has the same client id. The cause is
// as for Disconnect.
func (b *Broker) DisconnectClient(client *Client, cause error) bool {
	c := b.sessions.connOfClient(client)
	if c != nil {
		c.Close(administrative(cause))
	}
	return c != nil
}

// Disconnect closes the connection with this client id, and reports whether there was one. If
// clients under several mount points have the client id, it closes the connections of all of them,
// but not those of tenants: see [Broker.DisconnectIn].
//
// The cause may wrap a mqtt.ReasonCode, which a v5 client receives; without one it is
// mqtt.AdministrativeAction. The event Disconnected gets the cause, so it can name an operator. The
// client does not see its text. [WithReason] adds a reason string for the client.
func (b *Broker) Disconnect(clientID string, cause error) bool {
	conns := b.sessions.connsOf(clientID)
	for _, c := range conns {
		c.Close(administrative(cause))
	}
	return len(conns) > 0
}

// administrative returns the cause for which the program closes a connection. Without a reason code
// it would look like an error of the network.
func administrative(cause error) error {
	if cause == nil {
		return mqtt.AdministrativeAction
	}
	if _, ok := errors.AsType[mqtt.ReasonCode](cause); ok {
		return cause
	}
	return fmt.Errorf("%w: %w", cause, mqtt.AdministrativeAction)
}
