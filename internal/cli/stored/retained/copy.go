package retained

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

const (
	// quietTime without a retained message ends a read: MQTT does not mark the last one.
	quietTime = 2 * time.Second
	// countTopic is where Mosquitto and Unio count them, with those of $SYS.
	countTopic = "$SYS/broker/retained messages/count"
)

// Messages are retained messages by topic.
type Messages map[string]*mqtt.Publish

// Read returns the retained messages. unseen is how many more the broker says it has, if it does.
func (b *Broker) Read(ctx context.Context) (all Messages, unseen int, err error) {
	all = Messages{}
	var mu sync.Mutex
	var arrived atomic.Bool
	c, err := b.connect(ctx, func(p *mqtt.Publish) {
		own := new(mqtt.Publish)
		if p.Retain && own.Decode(mqtt.V5, p.Append(nil, mqtt.V5)) == nil {
			arrived.Store(true)
			mu.Lock()
			defer mu.Unlock()
			all[string(p.Topic)] = own
		}
	})
	if err != nil {
		return nil, 0, err
	}
	defer c.Close()
	filters := b.filters
	if len(filters) == 0 {
		filters = []string{"$SYS/#", "#"}
	}
	for _, f := range filters {
		s := &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: f, Options: 2}}}
		ack, err := c.Subscribe(ctx, s)
		if err == nil && ack.Reasons[0].Failed() && f != "$SYS/#" {
			err = ack.Reasons[0]
		}
		if err != nil {
			return nil, 0, fmt.Errorf("%s: subscribe to %s: %w", b, f, err)
		}
	}
	if err := cmp.Or(awaitQuiet(ctx, c, &arrived), c.Disconnect(ctx, nil)); err != nil {
		return nil, 0, fmt.Errorf("%s: %w", b, err)
	}
	mu.Lock()
	defer mu.Unlock()
	if p := all[countTopic]; p != nil && len(b.filters) == 0 {
		count, _ := strconv.Atoi(string(p.Payload))
		unseen = count - len(all)
	}
	maps.DeleteFunc(all,
		func(name string, _ *mqtt.Publish) bool { return strings.HasPrefix(name, "$SYS/") })
	return all, unseen, nil
}

// Write publishes messages at their QoS. It reads them back, because QoS 0 has no acknowledgement.
func (b *Broker) Write(ctx context.Context, all Messages) error {
	if err := b.publish(ctx, all); err != nil {
		return fmt.Errorf("copy to %s: %w", b, err)
	}
	there, _, err := b.Read(ctx)
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return there[name] != nil && bytes.Equal(there[name].Payload, all[name].Payload)
	})
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("%d of %d messages are missing or differ at %s, such as %q: check its "+
			"rules and limits", len(missing), len(all), b, missing[0])
	}
	return err
}

func (b *Broker) publish(ctx context.Context, all Messages) error {
	c, err := b.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	var pending []<-chan struct{}
	for name, p := range all {
		d, err := c.Publish(ctx, p)
		if errors.Is(err, client.ErrPacketTooLarge) {
			continue // Write reports it
		}
		if err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
		if p.QoS > 0 {
			pending = append(pending, d.Done())
		}
	}
	for _, done := range pending {
		select {
		case <-done:
		case <-c.Done():
			return c.Err()
		}
	}
	return cmp.Or(roundTrip(ctx, c), c.Disconnect(ctx, nil))
}

// awaitQuiet returns when nothing has arrived for quietTime from a broker that responds promptly.
func awaitQuiet(ctx context.Context, c *client.Client, arrived *atomic.Bool) error {
	for clock.Sleep(ctx, quietTime) {
		asked := time.Now()
		err := roundTrip(ctx, c)
		if err != nil || !arrived.Swap(false) && time.Since(asked) < quietTime {
			return err
		}
	}
	return ctx.Err()
}

// roundTrip returns when the broker has read all earlier packets.
func roundTrip(ctx context.Context, c *client.Client) error {
	_, err := c.Unsubscribe(ctx, &mqtt.Unsubscribe{Filters: []string{"unio/no-such-filter"}})
	return err
}
