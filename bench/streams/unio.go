package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	admin "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/metrics"
	streams "github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// unio is a broker with default settings and the stream s, of the filter plant/#.
type unio struct {
	server
	env   []string // These are further variables of its environment.
	admin *admin.Client
}

// start starts the broker. keys are further lines of the stream's table.
func (u *unio) start(ctx context.Context, s *settings, keys string) error {
	if err := u.prepare(s.dir); err != nil {
		return err
	}
	conf := nodetest.Config{
		Dir: u.dir, DataDir: u.dir, Port: u.port, AdminSocket: filepath.Join(u.dir, "admin"),
		Lines: []string{"allow_anonymous true", "log_type error", "flow_file DIR/flows.toml"},
	}
	table := "[stream.s]\nfilters = ['plant/#']\n" + keys
	err := errors.Join(conf.WriteFile(),
		os.WriteFile(filepath.Join(u.dir, "flows.toml"), []byte(table), 0o600))
	if err != nil {
		return err
	}
	cmd := exec.Command(s.unio, "-c", conf.File())
	cmd.Env = append(os.Environ(), u.env...)
	if err := u.launch(cmd); err != nil {
		return err
	}
	return testenv.Poll(patience, func() error {
		u.admin, err = admin.New(admin.Options{Socket: conf.AdminSocket})
		if err != nil {
			return err
		}
		return u.admin.Ready(ctx)
	})
}

func (u *unio) connect(
	ctx context.Context, id string, on func(*mqtt.Publish),
) (*client.Client, error) {
	conn, err := (&client.Dialer{Address: u.address()}).Dial(ctx)
	if err != nil {
		return nil, err
	}
	return client.Connect(ctx, conn, client.Options{
		Connect: mqtt.Connect{Version: mqtt.V311, ClientID: id, CleanStart: true}, OnPublish: on,
	})
}

// together calls publish for each publisher at once, and returns the sum of their messages.
func together(publish func(number int) (int64, error)) (int64, error) {
	var sum atomic.Int64
	var all sync.WaitGroup
	failures := make([]error, publishers)
	for number := range publishers {
		all.Go(func() {
			n, err := publish(number)
			sum.Add(n)
			failures[number] = err
		})
	}
	all.Wait()
	return sum.Load(), errors.Join(failures...)
}

// append publishes at QoS 1 from all publishers while more returns true. Each sends a window of
// messages, and waits for their acknowledgements. It has topics topics.
func (u *unio) append(ctx context.Context, window, topics int, more func() bool) (int64, error) {
	return together(func(number int) (n int64, _ error) {
		c, err := u.connect(ctx, fmt.Sprint("device-", number), nil)
		if err != nil {
			return 0, err
		}
		defer func() { _ = c.Close() }()
		for more() {
			var last *client.Delivery
			for range window {
				topic := fmt.Appendf(nil, "plant/%d", int(n)%topics*publishers+number)
				p := mqtt.Publish{Topic: topic, Payload: newPayload(), QoS: 1}
				last, err = c.Publish(ctx, &p)
				if err != nil {
					return n, err
				}
				n++
			}
			select {
			case <-last.Done():
			case <-c.Done():
				return n, c.Err()
			}
		}
		return n, nil
	})
}

// appendMany appends a number of messages, as fast as possible.
func (u *unio) appendMany(ctx context.Context, n, topics int) error {
	var left atomic.Int64
	left.Store(int64(n))
	_, err := u.append(ctx, client.DefaultInflight, topics, func() bool {
		return left.Add(-client.DefaultInflight) >= 0
	})
	return err
}

// replay reads the first n messages of the stream with one subscription.
func (u *unio) replay(ctx context.Context, qos byte, n int64) error {
	got, done := int64(0), make(chan struct{})
	c, err := u.connect(ctx, "reader", func(*mqtt.Publish) {
		got++
		if got == n {
			close(done)
		}
	})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_, err = c.Subscribe(ctx, &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{
		{Filter: "$s/earliest/plant/#", Options: mqtt.SubscribeOptions(qos)},
	}})
	if err != nil {
		return err
	}
	return await(ctx, done)
}

func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-time.After(10 * patience):
		return errors.New("not all messages have come")
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (u *unio) status(ctx context.Context) (s streams.Stream, _ error) {
	return s, u.admin.Do(ctx, "GET", "/streams/s", nil, nil, &s)
}

// heap returns the least unio_heap_bytes over some time, which is close to the live heap after a
// collection.
func (u *unio) heap(ctx context.Context, over time.Duration) (float64, error) {
	least := math.Inf(1)
	for more := during(over); more(); clock.Sleep(ctx, over/50) {
		var stats struct{ Items []metrics.Stat }
		if err := u.admin.Do(ctx, "GET", "/stats", nil, nil, &stats); err != nil {
			return 0, err
		}
		for _, stat := range stats.Items {
			if stat.Name == "unio_heap_bytes" {
				least = min(least, stat.Values[0].Value)
			}
		}
	}
	return least, nil
}
