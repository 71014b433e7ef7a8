package brokerpart

import (
	"reflect"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/testkit/nodetest"
)

func TestLimitsTurnNoLimitIntoWhatTheEngineCallsIt(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.MaxInflightMessages, cfg.MaxQueuedMessages = 0, 0
	cfg.MaxSubscriptions, cfg.MaxSharedSubscriptions = 0, 0
	got := limits(cfg)
	want := broker.Limits{
		MaxPacketSize: 2_000_000, MaxInflight: broker.None, MaxQueuedMessages: broker.None,
		MaxUnaccepted: 10000, ConnectTimeout: 10 * time.Second, CheckRetainSource: true,
		MaxSubscriptions: broker.None, MaxSharedSubscriptions: broker.None,
		ReceiveMaximum: 65535, QueueMemory: resources.Memory(0).Queues(),
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestQueuesAreBoundedByRoomWithoutALine(t *testing.T) {
	t.Parallel()
	got := limits(nodetest.OnSocket(t, "memory_limit 80000000").Parse(t))
	if got.MaxQueuedMessages != 0 || got.QueueMemory != 10_000_000 || got.DropNewest {
		t.Errorf("got %+v", got)
	}
}

func TestTheReceiveMaximumIsWideUnlessItIsChosen(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		line           string
		change         func(*config.Config)
		receive, sends int
	}{
		{"", nil, 65535, 20},
		{"max_inflight_messages 20", nil, 20, 20},
		{"max_inflight_messages 0", nil, 65535, broker.None},
		{"memory_limit 67108864", nil, 16384, 20},
		{"", func(c *config.Config) { c.AsMosquitto = true }, 20, 20},
		{"", func(c *config.Config) { c.MaxInflightMessages = 5 }, 5, 5},
	} {
		cfg := nodetest.OnSocket(t, c.line).Parse(t)
		if c.change != nil {
			c.change(cfg)
		}
		if got := limits(cfg); int(got.ReceiveMaximum) != c.receive || got.MaxInflight != c.sends {
			t.Errorf("%+v: got %d and %d", c, got.ReceiveMaximum, got.MaxInflight)
		}
	}
}

func TestTheWindowOfABridgeIsWideUnlessItIsChosen(t *testing.T) {
	t.Parallel()
	const followsMaxInflight = 0
	for line, want := range map[string]int{
		"": broker.DefaultBridgeInflight, "max_inflight_messages 20": followsMaxInflight,
	} {
		cfg := nodetest.OnSocket(t, line).Parse(t)
		cfg.AsMosquitto = true // The container image runs under that name.
		if got := limits(cfg).MaxBridgeInflight; got != want {
			t.Errorf("%q gives %d, want %d", line, got, want)
		}
	}
}
