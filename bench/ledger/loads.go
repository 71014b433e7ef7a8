//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// A load repeats one operation. Each operation ends before the next one begins, so the speed of the
// machine does not decide how the broker batches them.
type load struct {
	name       string
	operations int
	// run repeats the operation n times. The clients that it leaves connected end with the broker.
	run func(ctx context.Context, c *clients, n int) error
	// needsLogin says that the listener has TLS and a password file.
	needsLogin bool
	// holds says that each operation leaves something in the broker's memory.
	holds bool
	// isTimed says that its figures depend on the time that passes, so the gate leaves it out.
	isTimed bool
	// syncs says that each operation waits for the disk if there is persistence. It is then timed.
	syncs bool
}

// start is the row of a broker that starts and stops. The other rows have what they add to it.
const start = "start"

var loads = []load{
	{name: "connect", operations: 5000, run: connectAndDisconnect},
	{name: "connect-tls", operations: 100, run: connectAndDisconnect, needsLogin: true},
	{name: "subscribe", operations: 2000, run: subscribe, holds: true},
	{name: "message-qos-0", operations: 10_000, run: passMessages(0)},
	{name: "message-qos-1", operations: 10_000, run: passMessages(1)},
	{name: "retained", operations: 2000, run: retain, holds: true, syncs: true},
	{name: "stored", operations: 2000, run: store, holds: true, syncs: true},
	{name: "idle-connection", operations: 2000, run: connectAndStay, holds: true},
	{name: "idle-second", operations: 60, run: wait, isTimed: true},
}

const (
	userName, password = "device", "a password"
	payloadBytes       = 64
	// perOwner is how many filters a client takes, and how many messages a session. It is below the
	// default limits.
	perOwner = 500
)

// clients connects to one broker.
type clients struct {
	address string
	tls     *tls.Config // It is nil for a listener without a login.
	open    []*client.Client
}

func deviceID(i int) string { return fmt.Sprintf("device-%06d", i) }

func topicOf(owner, i int) string { return fmt.Sprintf("site/%06d/%06d", owner, i) }

// dial connects a client, which the caller must end.
func (c *clients) dial(ctx context.Context, o client.Options) (*client.Client, error) {
	conn, err := (&client.Dialer{Address: c.address, TLS: c.tls}).Dial(ctx)
	if err != nil {
		return nil, err
	}
	if c.tls != nil {
		o.Connect.HasUsername, o.Connect.Username = true, userName
		o.Connect.HasPassword, o.Connect.Password = true, []byte(password)
	}
	return client.Connect(ctx, conn, o)
}

// stay connects a client with a clean session that stays until close.
func (c *clients) stay(
	ctx context.Context, id string, onPublish func(*mqtt.Publish),
) (*client.Client, error) {
	connect := mqtt.Connect{ClientID: id, CleanStart: true}
	one, err := c.dial(ctx, client.Options{Connect: connect, OnPublish: onPublish})
	if err == nil {
		c.open = append(c.open, one)
	}
	return one, err
}

func (c *clients) close() {
	for _, one := range c.open {
		_ = one.Close()
	}
}

func subscribeTo(ctx context.Context, one *client.Client, filter string, qos byte) error {
	answer, err := one.Subscribe(ctx, &mqtt.Subscribe{
		Subscriptions: []mqtt.Subscription{{Filter: filter, Options: mqtt.SubscribeOptions(qos)}},
	})
	if err == nil && answer.Reasons[0] != mqtt.ReasonCode(qos) {
		return fmt.Errorf("subscribe to %s: %w", filter, answer.Reasons[0])
	}
	return err
}

// publish sends a message with the usual payload, and waits until it is acknowledged.
func publish(ctx context.Context, one *client.Client, message mqtt.Publish) error {
	message.Payload = make([]byte, payloadBytes)
	delivery, err := one.Publish(ctx, &message)
	if err != nil || message.QoS == 0 {
		return err
	}
	return await(ctx, delivery.Done())
}

func await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func connectAndDisconnect(ctx context.Context, c *clients, n int) error {
	for i := range n {
		connect := mqtt.Connect{ClientID: deviceID(i), CleanStart: true}
		one, err := c.dial(ctx, client.Options{Connect: connect})
		if err != nil {
			return err
		}
		if err := one.Disconnect(ctx, nil); err != nil {
			return err
		}
	}
	return nil
}

func connectAndStay(ctx context.Context, c *clients, n int) error {
	for i := range n {
		one, err := c.stay(ctx, deviceID(i), nil)
		if err != nil {
			return err
		}
		if err := subscribeTo(ctx, one, topicOf(i, 0), 0); err != nil {
			return err
		}
	}
	return nil
}

func subscribe(ctx context.Context, c *clients, n int) error {
	for owner := range n / perOwner {
		one, err := c.stay(ctx, deviceID(owner), nil)
		if err != nil {
			return err
		}
		for i := range perOwner {
			if err := subscribeTo(ctx, one, topicOf(owner, i), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// passMessages returns a load in which one client publishes, and another receives.
func passMessages(qos byte) func(context.Context, *clients, int) error {
	return func(ctx context.Context, c *clients, n int) error {
		arrived := make(chan struct{}, n)
		subscriber, err := c.stay(ctx, "subscriber", func(*mqtt.Publish) { arrived <- struct{}{} })
		if err != nil {
			return err
		}
		if err := subscribeTo(ctx, subscriber, topicOf(0, 0), qos); err != nil {
			return err
		}
		publisher, err := c.stay(ctx, "publisher", nil)
		if err != nil {
			return err
		}
		message := mqtt.Publish{Topic: []byte(topicOf(0, 0)), QoS: qos}
		for range n {
			if err := publish(ctx, publisher, message); err != nil {
				return err
			}
			if err := await(ctx, arrived); err != nil {
				return err
			}
		}
		return nil
	}
}

// publishToOwners sends messages at QoS 1, each to a topic of its own.
func publishToOwners(ctx context.Context, c *clients, n int, isRetained bool) error {
	publisher, err := c.stay(ctx, "publisher", nil)
	if err != nil {
		return err
	}
	for i := range n {
		message := mqtt.Publish{Topic: []byte(topicOf(i/perOwner, i)), QoS: 1, Retain: isRetained}
		if err := publish(ctx, publisher, message); err != nil {
			return err
		}
	}
	return nil
}

func retain(ctx context.Context, c *clients, n int) error {
	return publishToOwners(ctx, c, n, true)
}

// store queues messages for sessions whose clients are away.
func store(ctx context.Context, c *clients, n int) error {
	for owner := range n / perOwner {
		one, err := c.dial(ctx, client.Options{Connect: mqtt.Connect{ClientID: deviceID(owner)}})
		if err != nil {
			return err
		}
		err = subscribeTo(ctx, one, fmt.Sprintf("site/%06d/#", owner), 1)
		if err != nil {
			_ = one.Close()
			return err
		}
		if err := one.Disconnect(ctx, nil); err != nil {
			return err
		}
	}
	return publishToOwners(ctx, c, n, false)
}

func wait(ctx context.Context, _ *clients, seconds int) error {
	clock.Sleep(ctx, time.Duration(seconds)*time.Second)
	return ctx.Err()
}
