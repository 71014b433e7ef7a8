package bridge

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/store"
)

func TestAQueueOnTheDiskIsLargeUnlessALineLimitsIt(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]room{
		"":                             {floor: store.Limit{Messages: 1_000_000, Bytes: 1 << 30}},
		"persistence false":            {},
		"cleansession true":            {},
		"max_queued_messages 1000":     {},
		"max_queued_bytes 5":           {floor: store.Limit{Messages: 1_000_000}},
		"bridge_max_queued_messages 7": {messages: 7},
		"bridge_max_queued_messages 0": {messages: broker.None},
	} {
		cfg := servertest.Configure(t, "persistence true", "connection x", "address 127.0.0.1",
			"topic t", line)
		if got := roomOf(&cfg.Bridges[0], cfg); got != want {
			t.Errorf("with %q: %+v; want %+v", line, got, want)
		}
	}
}
