package main

import (
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// target is a broker that can be killed and started again.
type target interface {
	start(w *world) error // returns when clients can connect
	crash(w *world) error
	end(w *world) error // stops the broker without a crash
}

// actor is a client.
type actor interface {
	// play connects, and does the client's work until the connection ends. At the end of the run,
	// it returns errDone when all work is done.
	play(w *world) error
}

// world holds all clients. They run until the end of the program, and connect whenever a broker
// runs.
type world struct {
	r       *report
	seed    uint64
	prefix  string // of the topics of publishers; the broker removes it
	cluster bool   // the broker is several machines
	scarce  bool   // the broker may refuse what it must store
	limited bool   // the broker has its default limits, so publishers send little
	heir    *heir  // nil: no client has a will
	// the connections of the clients were closed while the broker ran
	cut atomic.Bool
	// the disk of a node fails, so that node may disconnect clients with 0x80
	diskFails atomic.Bool
	// apart reports whether a client may have reached a part of the broker that could not end its
	// stored session
	apart func() bool
	// withoutMajority is set while no part of the cluster has a majority. The manual then allows a
	// stale retained message, and a late will for a client that connects again.
	withoutMajority atomic.Bool
	rest            time.Duration // the longest pause of a client between two connections
	running         sync.WaitGroup

	publishers  []*publisher
	subscribers []*subscriber

	mu       sync.Mutex
	changed  sync.Cond
	near     []string // addresses of the broker, one for each machine; empty while no broker runs
	far      []string // of the broker that subscribers use; the same one, or behind a bridge
	random   *rand.Rand
	lives    int // how often the broker was started
	conns    map[net.Conn]struct{}
	draining bool // publishers send no new messages
	stopped  bool // all clients must end
}

func newWorld(r *report, seed uint64, prefix string) *world {
	w := &world{
		r: r, seed: seed, prefix: prefix, conns: make(map[net.Conn]struct{}),
		random: rand.New(rand.NewPCG(seed, 3000)), rest: 3 * time.Millisecond,
		apart: func() bool { return false },
	}
	w.changed.L = &w.mu
	for i, p := range []*publisher{
		{qos: 1, version: mqtt.V311},
		{qos: 2, version: mqtt.V311},
		{qos: 1, version: mqtt.V5},
		{qos: 2, version: mqtt.V5},
		{qos: 1, version: mqtt.V5, clean: true},
	} {
		p.name, p.done = string(rune('a'+i)), make(chan struct{})
		w.publishers = append(w.publishers, p)
	}
	for i, s := range []*subscriber{
		{version: mqtt.V311},
		{version: mqtt.V5},
		{version: mqtt.V5, leaves: true},
		{version: mqtt.V311, rare: 5},
	} {
		s.name, s.ready = string(rune('1'+i)), make(chan struct{})
		w.subscribers = append(w.subscribers, s)
	}
	var actors []actor
	for _, s := range w.subscribers {
		actors = append(actors, s)
	}
	for _, p := range w.publishers {
		actors = append(actors, p)
	}
	actors = append(actors, &retainer{}, &changer{}, &quitter{})
	for i, a := range actors {
		w.enter(a, uint64(i+1))
	}
	return w
}

// enter adds a client, with a number of its own.
func (w *world) enter(a actor, number uint64) {
	w.running.Go(func() { w.run(a, rand.New(rand.NewPCG(w.seed, number))) })
}

// run calls the actor's play again and again, until it returns errDone or the run ends.
func (w *world) run(a actor, r *rand.Rand) {
	for w.alive() {
		if errors.Is(a.play(w), errDone) {
			return
		}
		pause := time.NewTimer(time.Duration(r.Int64N(int64(w.rest))))
		<-pause.C
	}
}

// alive waits until a broker runs. It returns false if the clients must end.
func (w *world) alive() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.near) == 0 && !w.stopped {
		w.changed.Wait()
	}
	return !w.stopped
}

func (w *world) isDraining() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.draining
}

func (w *world) life() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lives
}

// open says at which addresses brokers run. Subscribers use the one at far.
func (w *world) open(near, far string) { w.openAll([]string{near}, []string{far}) }

// openAll is open for brokers with several machines. Clients connect to any of them.
func (w *world) openAll(near, far []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.near, w.far = near, far
	w.lives++
	w.changed.Broadcast()
}

// machines returns the addresses of the broker.
func (w *world) machines() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.near
}

// shut says that no broker runs, and closes all connections. After that no client receives a packet
// from the old broker.
func (w *world) shut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.near, w.far = nil, nil
	for nc := range w.conns {
		_ = nc.Close()
	}
	clear(w.conns)
}

func (w *world) dial(far bool) (net.Conn, error) {
	w.mu.Lock()
	all := w.near
	if far {
		all = w.far
	}
	if len(all) == 0 {
		w.mu.Unlock()
		return nil, net.ErrClosed
	}
	address := all[w.random.IntN(len(all))]
	w.mu.Unlock()
	return w.dialTo(address)
}

func (w *world) dialTo(address string) (net.Conn, error) {
	nc, err := net.DialTimeout("tcp", address, impatience) // a machine may be silent
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.near, address) && !slices.Contains(w.far, address) {
		_ = nc.Close()
		return nil, net.ErrClosed
	}
	w.conns[nc] = struct{}{}
	return nc, nc.SetDeadline(time.Now().Add(patience))
}

// serves waits until each publisher has got an acknowledgement. It returns false if that takes too
// long.
func (w *world) serves() bool {
	before := make([]int64, len(w.publishers))
	for i, p := range w.publishers {
		before[i] = p.served.Load()
	}
	return await(func() bool {
		for i, p := range w.publishers {
			if p.served.Load() == before[i] {
				return false
			}
		}
		return true
	})
}

// await waits until something is so. It returns false if that takes longer than a minute.
func await(so func() bool) bool {
	return holdsWithin(time.Minute, so)
}

func holdsWithin(timeout time.Duration, so func() bool) bool {
	return testenv.Poll(timeout, func() error {
		if so() {
			return nil
		}
		return os.ErrDeadlineExceeded
	}) == nil
}

// drain makes publishers send no new messages, and waits until all messages have arrived. Messages
// that are lost never do, so it also ends when the report has an expected fault.
func (w *world) drain(expected *regexp.Regexp) {
	w.mu.Lock()
	w.draining = true
	for nc := range w.conns { // every client then connects again, and sees that the run is draining
		_ = nc.Close()
	}
	clear(w.conns)
	w.mu.Unlock()
	var done atomic.Bool
	go func() {
		w.running.Wait()
		done.Store(true)
	}()
	over := func() bool { return done.Load() || expected != nil && w.r.has(expected) }
	for before := -1; before != w.r.deliveries(); { // a long queue may take its time
		before = w.r.deliveries()
		if holdsWithin(3*patience/2, over) {
			w.stop()
			return
		}
	}
	w.r.fault("not all clients have come to their end")
	w.stop()
}

func (w *world) stop() {
	w.end()
	w.running.Wait()
}

// end tells all clients to end, and closes their connections.
func (w *world) end() {
	w.mu.Lock()
	w.stopped = true
	w.changed.Broadcast()
	w.mu.Unlock()
	w.shut()
	for _, p := range w.publishers {
		p.once.Do(func() { close(p.done) })
	}
}
