package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// devices are the clients of a fleet. Each has a clean session with a will, subscribes to a filter
// of its own, and publishes a retained status.
type devices struct {
	all      []*client.Client
	commands atomic.Int64 // They have got so many.
}

// atOnce is how many devices are connecting at any time.
const atOnce = 1000

// dial connects a client. Devices use many addresses of the loopback network, because one has too
// few ports.
func dial(door string, number int, o client.Options) (*client.Client, error) {
	from := &net.TCPAddr{IP: net.IPv4(127, 1, 0, byte(1+number%200))}
	nc, err := (&net.Dialer{LocalAddr: from}).Dial("tcp", door)
	if err != nil {
		return nil, err
	}
	return client.Connect(context.Background(), nc, o)
}

func subscribe(c *client.Client, filter string) error {
	answer, err := c.Subscribe(context.Background(), &mqtt.Subscribe{
		Subscriptions: []mqtt.Subscription{{Filter: filter, Options: 1}},
	})
	if err == nil && answer.Reasons[0] != 1 {
		err = fmt.Errorf("the subscription to %s is answered with %w", filter, answer.Reasons[0])
	}
	return err
}

// publish publishes a message at QoS 1, and waits for its acknowledgement.
func publish(c *client.Client, topic string, retain bool) error {
	sent, err := c.Publish(context.Background(), &mqtt.Publish{
		Topic: []byte(topic), Payload: []byte("on"), QoS: 1, Retain: retain,
	})
	if err != nil {
		return err
	}
	select {
	case <-sent.Done():
	case <-c.Done():
		return fmt.Errorf("the publisher of %s has lost its connection: %w", topic, c.Err())
	}
	if sent.Reason() != mqtt.Success && sent.Reason() != mqtt.NoMatchingSubscribers {
		return fmt.Errorf("the message to %s is answered with %w", topic, sent.Reason())
	}
	return nil
}

func deviceID(number int) string { return fmt.Sprintf("device-%08d", number) }

// forEach calls fn for all numbers below count, in atOnce goroutines, and returns their errors.
func forEach(count int, fn func(number int) error) error {
	var workers sync.WaitGroup
	errs := make([]error, atOnce)
	for first := range atOnce {
		workers.Go(func() {
			for n := first; n < count && errs[first] == nil; n += atOnce {
				errs[first] = fn(n)
			}
		})
	}
	workers.Wait()
	return errors.Join(errs...)
}

// connect connects so many devices to one node.
func (d *devices) connect(door string, count int) error {
	d.all = make([]*client.Client, count)
	return forEach(count, func(number int) error {
		id := deviceID(number)
		will := &mqtt.Will{Topic: "status/" + id, Payload: []byte("off"), QoS: 1, Retain: true}
		c, err := dial(door, number, client.Options{
			Connect:   mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true, Will: will},
			OnPublish: func(*mqtt.Publish) { d.commands.Add(1) },
		})
		if err != nil {
			return err
		}
		d.all[number] = c
		if err := subscribe(c, "dev/"+id+"/#"); err != nil {
			return err
		}
		return publish(c, will.Topic, true)
	})
}

// command sends each device a message from a client of one node, and waits until all have it.
func (d *devices) command(door string) error {
	c, err := dial(door, 0, client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: "commands", CleanStart: true},
	})
	if err != nil {
		return err
	}
	defer c.Close()
	err = forEach(len(d.all), func(number int) error {
		return publish(c, "dev/"+deviceID(number)+"/command", false)
	})
	if err == nil && !await(func() bool { return d.commands.Load() >= int64(len(d.all)) }) {
		err = fmt.Errorf("%d of %d commands have arrived", d.commands.Load(), len(d.all))
	}
	return err
}

// awaitWills calls fail, and waits until a client of one node has the wills of all devices.
func (d *devices) awaitWills(door string, fail func()) error {
	var wills atomic.Int64
	c, err := dial(door, 0, client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: "wills", CleanStart: true},
		OnPublish: func(p *mqtt.Publish) {
			if string(p.Payload) == "off" {
				wills.Add(1)
			}
		},
	})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := subscribe(c, "status/#"); err != nil {
		return err
	}
	fail()
	if !await(func() bool { return wills.Load() >= int64(len(d.all)) }) {
		return fmt.Errorf("%d of %d wills have arrived", wills.Load(), len(d.all))
	}
	return nil
}

func (d *devices) close() {
	for _, c := range d.all {
		if c != nil {
			_ = c.Close() // Its node may be gone.
		}
	}
}

// statusCost returns the CPU time of a retained message, in microseconds, while atOnce devices at
// the first node each have one in flight.
func (fl *fleet) statusCost() (float64, error) {
	const messagesEach = 30
	d := devices{all: make([]*client.Client, atOnce)}
	defer d.close()
	err := forEach(atOnce, func(number int) (err error) {
		d.all[number], err = dial(fl.all[0].door, number, client.Options{
			Connect: mqtt.Connect{Version: mqtt.V5, ClientID: deviceID(number), CleanStart: true},
		})
		return err
	})
	if err != nil {
		return 0, err
	}
	before := fl.cpu()
	err = forEach(atOnce*messagesEach, func(number int) error {
		device := number % atOnce
		return publish(d.all[device], "status/"+deviceID(device), true)
	})
	return float64((fl.cpu() - before).Microseconds()) / (atOnce * messagesEach), err
}
