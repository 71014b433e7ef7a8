//go:build e2e

package compat

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// load is clients that keep using a cluster while its nodes are killed or replaced. Its writers
// repeat each step until the cluster has acknowledged it, so the number of a writer's steps is the
// account of what must be there afterwards.
type load struct {
	t          *testing.T
	nodes      atomic.Pointer[[]*node] // those to which the clients connect
	gate       sync.RWMutex            // each step holds it for reading
	ending     atomic.Bool             // the writers begin no further step
	writers    []*writer
	writing    sync.WaitGroup
	goroutines sync.WaitGroup // of writers and readers; they end with the test
}

// writer is a client that stores one thing after the other.
type writer struct {
	name         string
	acknowledged atomic.Int64 // the steps below this number
	failure      atomic.Pointer[error]
}

// retryPause is how long a client waits after a failure.
const retryPause = 100 * time.Millisecond

func newLoad(t *testing.T, nodes []*node) *load {
	l := &load{t: t}
	l.use(nodes...)
	t.Cleanup(l.goroutines.Wait)
	return l
}

// use spreads the clients over some nodes.
func (l *load) use(nodes ...*node) { l.nodes.Store(&nodes) }

// node returns the node for the client with a number.
func (l *load) node(client int) *node {
	nodes := *l.nodes.Load()
	return nodes[client%len(nodes)]
}

// sleep reports whether the test still runs after a pause.
func (l *load) sleep(pause time.Duration) bool {
	select {
	case <-l.t.Context().Done():
		return false
	case <-time.After(pause):
		return true
	}
}

// write starts a writer, which calls step with rising numbers and a pause in between.
func (l *load) write(name string, pause time.Duration, step func(number int) error) *writer {
	w := &writer{name: name}
	l.writers = append(l.writers, w)
	complete := func() bool {
		l.gate.RLock()
		defer l.gate.RUnlock()
		for {
			err := step(w.count())
			w.failure.Store(&err)
			if err == nil {
				w.acknowledged.Add(1)
				return true
			}
			if !l.sleep(retryPause) {
				return false
			}
		}
	}
	l.writing.Add(1)
	l.goroutines.Go(func() {
		defer l.writing.Done()
		for !l.ending.Load() {
			if !complete() || !l.sleep(pause) {
				return
			}
		}
	})
	return w
}

func (w *writer) count() int { return int(w.acknowledged.Load()) }

// String names the writer's progress and its last failure.
func (w *writer) String() string {
	var failure error
	if last := w.failure.Load(); last != nil {
		failure = *last
	}
	return fmt.Sprintf("%s after %d steps (%v)", w.name, w.count(), failure)
}

// advance waits until the cluster has acknowledged some more steps of each writer.
func (l *load) advance(steps int) {
	l.t.Helper()
	goals := make([]int, len(l.writers))
	for i, w := range l.writers {
		goals[i] = w.count() + steps
	}
	testenv.Eventually(l.t, func() error {
		var late []error
		for i, w := range l.writers {
			if w.count() < goals[i] {
				late = append(late, fmt.Errorf("%v has not reached %d", w, goals[i]))
			}
		}
		return errors.Join(late...)
	})
}

// await calls a function that waits for writers, and fails the test if that takes too long.
func (l *load) await(wait func()) {
	l.t.Helper()
	done := make(chan struct{})
	go func() {
		wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(testenv.Patience):
		l.t.Fatalf("a step is not acknowledged: %v", l.writers)
	}
}

// hold lets the writers complete their steps, and keeps them from further ones while change runs.
func (l *load) hold(change func()) {
	l.t.Helper()
	locked, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	l.goroutines.Go(func() {
		l.gate.Lock()
		defer l.gate.Unlock()
		close(locked)
		<-release
	})
	l.await(func() { <-locked })
	change()
}

// end lets the writers complete their steps, and stops them.
func (l *load) end() {
	l.t.Helper()
	l.ending.Store(true)
	l.await(l.writing.Wait)
}

// connect returns a client whose connection is closed when the test's function returns.
func (l *load) connect(addr net.Addr, p mqtt.Connect) (*servertest.Client, mqtt.Connack, error) {
	c, ack, err := servertest.TryConnect(l.t, addr, p)
	if err != nil {
		return nil, ack, err
	}
	c.Timeout = testenv.Patience / 2
	context.AfterFunc(l.t.Context(), func() { _ = c.Close() })
	return c, ack, nil
}

// resume is like connect for a client with a stored session. If that is gone, the test fails.
func (l *load) resume(n *node, id string) (*servertest.Client, error) {
	c, ack, err := l.connect(n.addr, durable(id))
	if err == nil && !ack.SessionPresent {
		l.t.Errorf("the session of %s is gone at %s", id, n.addr)
	}
	return c, err
}

// publisher sends each message to a topic of its own. After a failure it resumes its session, and
// goes on with the exchange as the standard demands.
type publisher struct {
	*writer
	load   *load
	number int
	qos    byte
	retain bool

	client   *servertest.Client // nil without a connection
	at       *node              // of client
	sent     bool               // the current message may have arrived
	received bool               // the broker has answered the current message with PUBREC
}

// publish starts a publisher.
func (l *load) publish(number int, qos byte, retain bool, pause time.Duration) *publisher {
	p := &publisher{load: l, number: number, qos: qos, retain: retain}
	leave(connect(l.t, l.node(number).addr, durable(p.id())))
	p.writer = l.write(p.id(), pause, p.step)
	return p
}

func (p *publisher) id() string { return fmt.Sprint("publisher", p.number) }

// topic returns the topic of a message, or a filter if message is a wildcard.
func (p *publisher) topic(message any) string { return fmt.Sprint("load/", p.number, "/", message) }

func (p *publisher) step(number int) (err error) {
	n := p.load.node(p.number)
	if p.client != nil && p.at != n {
		p.disconnect()
	}
	if p.client == nil {
		p.at = n
		p.client, err = p.load.resume(n, p.id())
		if err != nil {
			return err
		}
	}
	if err := p.exchange(number); err != nil {
		p.disconnect()
		return err
	}
	p.sent, p.received = false, false
	return nil
}

func (p *publisher) disconnect() {
	_ = p.client.Close()
	p.client = nil
}

func (p *publisher) exchange(number int) error {
	m := message(p.topic(number), fmt.Sprint(number), p.qos)
	m.PacketID, m.Retain, m.Dup = uint16(1+number%60000), p.retain, p.sent
	p.sent = true
	if p.qos == 1 {
		return p.request(&m, mqtt.PUBACK, m.PacketID)
	}
	if !p.received {
		if err := p.request(&m, mqtt.PUBREC, m.PacketID); err != nil {
			return err
		}
		p.received = true
	}
	return p.request(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: m.PacketID}, mqtt.PUBCOMP, m.PacketID)
}

// request sends a packet, and waits for its acknowledgement.
func (p *publisher) request(packet mqtt.Packet, kind mqtt.Type, id uint16) error {
	if err := p.client.TrySend(packet); err != nil {
		return err
	}
	answer, err := p.client.TryReceive()
	if err != nil {
		return err
	}
	ack, ok := answer.(*mqtt.Ack)
	if !ok || ack.Kind != kind || ack.PacketID != id || ack.Reason.Failed() {
		return fmt.Errorf("got %v %+v, want %v %d", answer.Type(), answer, kind, id)
	}
	return nil
}

// inbox counts how often each topic has arrived somewhere.
type inbox struct {
	mu     sync.Mutex
	counts map[string]int
}

func (in *inbox) add(topic string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.counts == nil {
		in.counts = map[string]int{}
	}
	in.counts[topic]++
}

func (in *inbox) count(topic string) int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.counts[topic]
}

// read keeps the client of a stored session connected until the test ends, and returns what it
// gets. A message at QoS 2 that is repeated before its PUBREL counts once.
func (l *load) read(number int, id string) *inbox {
	in, unreleased := new(inbox), map[uint16]bool{}
	l.goroutines.Go(func() {
		for l.sleep(retryPause) {
			c, err := l.resume(l.node(number), id)
			if err != nil {
				continue
			}
			for err == nil {
				err = in.receive(c, unreleased)
			}
			_ = c.Close()
		}
	})
	return in
}

// receive takes one packet, and answers it.
func (in *inbox) receive(c *servertest.Client, unreleased map[uint16]bool) error {
	packet, err := c.TryReceive()
	if err != nil {
		return err
	}
	switch p := packet.(type) {
	case *mqtt.Publish:
		if p.QoS < 2 {
			in.add(string(p.Topic))
			return c.TrySend(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
		}
		if !unreleased[p.PacketID] {
			in.add(string(p.Topic))
		}
		unreleased[p.PacketID] = true
		return c.TrySend(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID})
	case *mqtt.Ack:
		delete(unreleased, p.PacketID)
		return c.TrySend(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
	default:
		return fmt.Errorf("got %v", p.Type())
	}
}
