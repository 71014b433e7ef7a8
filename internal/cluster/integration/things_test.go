package integration_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestShadowsAndJobsOfATenantWorkAtEachNode(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "things true", "tenant_from user:@")
	nodes := []*machine{a, b, c}
	balance(a, b, c) // a message at QoS 0 may be lost while its shard moves
	b.tenantWithFlow("acme")
	for i := range 18 {
		thing, qos := fmt.Sprint("t", i), byte(i/3%3)
		dev, topics := nodes[i%3].annOf(thing, "acme"), "$aws/things/"+thing
		dev.Subscribe(topics+"/shadow/update/accepted", 0)
		for version := range 2 {
			dev.Publish(topics+"/shadow/update", `{"state":{"reported":{"on":true}}}`, qos)
			if got := string(dev.Message().Payload); !strings.Contains(got,
				fmt.Sprint(`"version":`, version+1)) {
				t.Fatalf("%s at QoS %d: %s", thing, qos, got)
			}
		}
		dev.Publish(topics+"/jobs/get", "", 0)
		if got := string(dev.Message().Topic); got != topics+"/jobs/get/accepted" {
			t.Errorf("got %s", got)
		}
		var found json.RawMessage
		nodes[(i+1)%3].do("GET", "/things/"+thing+"?tenant=acme", nil, &found)
		if !strings.Contains(string(found), `"connected":true`) {
			t.Errorf("another node knows %s", found)
		}
	}
}
