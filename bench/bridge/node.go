package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

var errStopped = errors.New("no more messages cross")

// patience is how long the measurement waits for the next message.
const patience = 20 * time.Second

// node is a broker.
type node struct {
	program, dir string
	persistence  bool
	port         int
	ports        testenv.Ports
	process      *testenv.Process
}

// start starts the broker, with more lines for its configuration. It returns when clients can
// connect.
func (n *node) start(lines string) (err error) {
	if n.port == 0 {
		if n.port, err = n.ports.Free(); err != nil {
			return err
		}
	}
	conf := nodetest.Config{
		Dir: n.dir, Port: n.port,
		Lines: []string{"allow_anonymous true", "log_type error", "max_queued_messages 0", lines},
	}
	if n.persistence {
		conf.DataDir = n.dir
	}
	if err := conf.WriteFile(); err != nil {
		return err
	}
	cmd := exec.Command(n.program, "-c", conf.File())
	cmd.Stderr = os.Stderr
	if n.process, err = testenv.Launch(cmd); err != nil {
		return err
	}
	return testenv.Poll(patience, func() error {
		nc, err := net.Dial("tcp", n.address())
		if err != nil {
			return err
		}
		return nc.Close()
	})
}

func (n *node) address() string { return fmt.Sprint("127.0.0.1:", n.port) }

func (n *node) stop() {
	if n.process != nil {
		_ = n.process.Stop() // the measurement does not depend on the status
	}
}

// cpu returns the processor time that the broker has used. It is 0 if the system cannot tell.
func (n *node) cpu() time.Duration {
	d, err := bench.CPUTime(n.process.Cmd.Process.Pid)
	if err != nil {
		return 0
	}
	return d
}

// connect connects a client that keeps its session.
func (n *node) connect(id string, got func()) (*client.Client, error) {
	nc, err := net.Dial("tcp", n.address())
	if err != nil {
		return nil, err
	}
	return client.Connect(context.Background(), nc, client.Options{
		Connect: mqtt.Connect{Version: mqtt.V311, ClientID: id}, Inflight: 1000, Queue: 10_000,
		OnPublish: func(*mqtt.Publish) { got() },
	})
}

// ahead is how many messages may be on their way at once.
const ahead = 2000

// cross publishes messages at near, and returns how long it takes until all have arrived at far.
func cross(near, far *node, qos byte, messages int) (time.Duration, error) {
	topic := fmt.Sprint("q", qos)
	room := make(chan struct{}, ahead)
	sub, err := far.connect("subscriber", func() { room <- struct{}{} })
	if err != nil {
		return 0, err
	}
	defer sub.Close()
	_, err = sub.Subscribe(context.Background(), &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{
		{Filter: topic, Options: mqtt.SubscribeOptions(qos)},
	}})
	if err != nil {
		return 0, err
	}
	pub, err := near.connect("publisher", func() {})
	if err != nil {
		return 0, err
	}
	defer pub.Close()
	message := &mqtt.Publish{Topic: []byte(topic), Payload: make([]byte, 64), QoS: qos}
	send := func() error { _, err := pub.Publish(context.Background(), message); return err }
	for ready := false; !ready; { // until the bridge is connected
		if err := send(); err != nil {
			return 0, err
		}
		select {
		case <-room:
			ready = true
		case <-time.After(100 * time.Millisecond):
		}
	}
	for late := true; late; { // what was sent at QoS 1 and 2 meanwhile
		select {
		case <-room:
		case <-time.After(500 * time.Millisecond):
			late = false
		}
	}
	began := time.Now()
	for sent, received := 0, 0; received < messages; {
		if sent < messages && sent-received < ahead {
			if err := send(); err != nil {
				return 0, err
			}
			sent++
			continue
		}
		select {
		case <-room:
			received++
		case <-time.After(patience):
			return 0, fmt.Errorf("%w: %d of %d have arrived", errStopped, received, messages)
		}
	}
	return time.Since(began), nil
}

// fill publishes messages at QoS 1, and returns when all are acknowledged.
func fill(n *node, messages int) error {
	pub, err := n.connect("publisher", func() {})
	if err != nil {
		return err
	}
	defer pub.Close()
	var last *client.Delivery
	for range messages {
		last, err = pub.Publish(context.Background(),
			&mqtt.Publish{Topic: []byte("q1"), Payload: make([]byte, 64), QoS: 1})
		if err != nil {
			return err
		}
	}
	<-last.Done()
	return nil
}

// drain returns how long it takes until a number of messages has arrived.
func drain(n *node, messages int) (time.Duration, error) {
	var got atomic.Int64
	all := make(chan struct{})
	sub, err := n.connect("subscriber", func() {
		if got.Add(1) == int64(messages) {
			close(all)
		}
	})
	if err != nil {
		return 0, err
	}
	defer sub.Close()
	_, err = sub.Subscribe(context.Background(), &mqtt.Subscribe{
		Subscriptions: []mqtt.Subscription{{Filter: "q1", Options: 1}},
	})
	if err != nil {
		return 0, err
	}
	began := time.Now()
	for last := int64(-1); ; last = got.Load() {
		select {
		case <-all:
			return time.Since(began), nil
		case <-time.After(patience):
			if got.Load() == last {
				return 0, fmt.Errorf("%w: %d of %d have arrived", errStopped, last, messages)
			}
		}
	}
}
