package integration_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestBasicIngestAndLifecycleEventsOfATenantInACluster(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "things true", "tenant_from user:@")
	nodes := []*machine{a, b, c}
	b.tenantWithFlow("acme")
	c.awaitFlowOf("acme", flow.Running, 0)
	var spies []*servertest.Client
	for i, m := range nodes {
		spy := m.annOf(fmt.Sprint("spy", i), "acme")
		spy.Subscribe("$aws/rules/#", 1)
		spy.Subscribe("$share/g/$aws/rules/#", 1)
		spies = append(spies, spy)
	}
	out, watcher := a.annOf("out", "acme"), a.annOf("watcher", "acme")
	out.Subscribe("out", 0)
	watcher.Subscribe("$aws/events/presence/connected/dev", 0)
	var version int64
	for i, m := range nodes {
		dev := m.annOf("dev", "acme")
		var e struct{ VersionNumber int64 }
		err := json.Unmarshal(watcher.Message().Payload, &e)
		if err != nil || e.VersionNumber <= version {
			t.Errorf("the version %d follows %d: %v", e.VersionNumber, version, err)
		}
		version = e.VersionNumber
		testenv.Until(t, "the node knows the flow",
			func() bool { return dev.Publish("$aws/rules/f/x", fmt.Sprint(i), 1) == mqtt.Success })
		if got := string(out.Message().Payload); got != fmt.Sprint("acme ", i) {
			t.Errorf("got %s from node %d", got, i)
		}
		for name, want := range map[string]mqtt.ReasonCode{
			"$aws/rules/unknown/x":               mqtt.TopicNameInvalid,
			"$aws/events/presence/connected/dev": mqtt.NotAuthorized,
		} {
			if code := dev.Publish(name, "{}", 1); code != want {
				t.Errorf("%s: %v", name, code)
			}
		}
	}
	for _, spy := range spies {
		if got := spy.Ping(); len(got) > 0 {
			t.Errorf("a subscriber has got %s", got[0].Topic)
		}
	}
}
