//go:build e2e

package integration_test

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestPresenceAndSharedKeysSpanTheNodes(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "presence true", "shared_strategy g topic")
	var workers []*servertest.Client
	for i, m := range []*machine{a, b, c} {
		workers = append(workers, m.guest(fmt.Sprint("worker", i)))
		workers[i].Subscribe("$share/g/t/+", 0)
	}
	for i := range 3 * 20 {
		workers[i%3].Publish(fmt.Sprint("t/", i%20), "", 1)
	}
	got, total := map[string]bool{}, 0
	testenv.Until(t, "all messages arrive", func() bool {
		for i, w := range workers {
			for _, m := range w.Ping() {
				got[fmt.Sprintf("%s at %d", m.Topic, i)], total = true, total+1
			}
		}
		return total == 3*20
	})
	if len(got) != 20 {
		t.Errorf("a topic has several workers: %v", got)
	}
	state := func(want string) func() bool {
		return func() bool {
			m := a.Broker().Retained().Get("$SYS/broker/connection/client/worker2/state")
			return m != nil && string(m.Payload) == want
		}
	}
	testenv.Until(t, "another node's client is present", state("1"))
	c.stop()
	testenv.Until(t, "it has gone with its node", state("0"))
}

func TestAllNodesKnowASubscribeLineAtConnack(t *testing.T) {
	t.Parallel()
	a, b, _ := three(t)
	rules := api.ConsoleRules{Text: "default allow\nsubscribe client=dev* topic=cmd/%c qos=1"}
	testenv.Eventually(t, func() error { return a.try("PUT", "/rules/console", rules, nil) })
	backend := b.guest("backend")
	for i := range 100 {
		id := fmt.Sprint("dev", i)
		device := a.guest(id)
		if code := backend.Publish("cmd/"+id, "on", 1); code != mqtt.Success {
			t.Fatalf("%s: %v", id, code)
		}
		device.Acknowledge(device.Message())
		_ = device.Close()
	}
}
