package things_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

const lampShadow = "$aws/things/lamp/shadow/"

func TestAShadowByMQTT(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := s.connect("lamp", "", lampShadow+"+/+", lampShadow+"name/+/+/+")
	ask := func(operation, payload string, want ...string) {
		t.Helper()
		c.Publish(lampShadow+operation, payload, 0)
		s.gets(c, want...)
	}
	ask("get", `{"clientToken":"t"}`, `get/rejected {"code":404,..."clientToken":"t"}`)
	ask("update", `{"state":{"desired":{"on":true,"list":[1]}}}`,
		`update/accepted {"state":{"desired":{"list":[1],"on":true}},"metadata":{"desired":{"list":[{"timestamp":1`,
		`update/documents {"previous":null,"current":{"state":{"desired":..."version":1},"timestamp"`,
		`update/delta {"state":{"list":[1],"on":true},"metadata":..."version":1`)
	ask("update", `{"state":{"desired":{"list":null},"reported":{"on":true}},"version":1}`,
		"update/accepted", `update/documents {"previous":{..."version":1},"current":{..."version":2}`)
	ask("update", `{"state":{},"version":1}`, `update/rejected {"code":409`)
	ask("update", `{"state":{"desired":{"x":"`+strings.Repeat("x", 8192)+`"}}}`,
		`update/rejected {"code":413`)
	ask("name/a/update", `{"state":{"reported":{"n":12345678901234567890}}}`,
		`name/a/update/accepted ...12345678901234567890..."version":1`, "documents")

	s.restart()
	c = s.connect("lamp", "", lampShadow+"+/+")
	ask("get", "", `get/accepted {"state":{"desired":{"on":true},"reported":{"on":true}},..."version":2`)
	ask("delete", "", `delete/accepted {"version":2,`)
	ask("delete", "", `delete/rejected {"code":404`)
	ask("update", `{"state":{"reported":{"a":1}}}`, `accepted ..."version":3`, `"previous":null`)
	s.has(s.get("/things/lamp"), `"registered":false,"shadows":["","a"]`)
	s.do("POST", "/things/lamp/shadow", object{"state": object{"desired": object{"a": 2}}}, nil)
	s.gets(c, "accepted", "documents", `delta {"state":{"a":2}`)
}

func TestAClientCannotForgeResponsesOrUseAnotherThing(t *testing.T) {
	t.Parallel()
	s := start(t)
	spy, lamp := s.connect("spy", "", "$aws/#"), s.connect("lamp", "", lampShadow+"get/+")
	for _, topic := range []string{
		lampShadow + "update/accepted", lampShadow + "update/delta", lampShadow + "other",
		"$aws/things/lamp/jobs/notify", "$aws/things/lamp/jobs/get/accepted",
		"$aws/things/spy/shadow/get", "$aws/things/spy/jobs/get", "$aws/certificates/create/json",
		"$aws/events/thing/lamp/deleted",
	} {
		s.publishes(lamp, topic, false)
	}
	for topic, allow := range map[string]string{
		"shadow/update/delta": "false", "shadow/get&retain=true": "false", "jobs/notify": "false",
		"shadow/get": "true", "jobs/get": "true",
	} {
		s.has(s.get("/explain?action=publish&client=lamp&listener="+url.QueryEscape(s.dir+"/mqtt")+
			"&topic=$aws/things/lamp/"+topic), `"allow":`+allow)
	}
	if code, _ := spy.TrySubscribe("$aws/things/+/shadow/#", 0); code != mqtt.NotAuthorized {
		t.Errorf("a subscription to all things: %v", code)
	}
	retained := mqtt.Publish{Topic: []byte(lampShadow + "get"), QoS: 1, Retain: true}
	if !lamp.PublishPacket(retained).Failed() {
		t.Error("a request is retained")
	}
	s.publishes(lamp, lampShadow+"get", true)
	s.gets(lamp, "other/rejected", "get/rejected")
	for _, p := range spy.Ping() {
		if strings.HasPrefix(string(p.Topic), "$aws/things/") {
			t.Errorf("another client gets %s", p.Topic)
		}
	}
	if s.try("POST", "/publish", object{"topic": lampShadow + "update/delta"}, nil) == nil {
		t.Error("an operator publishes a response")
	}
}

func TestThingsBelongToTheirTenantAndEndWithIt(t *testing.T) {
	t.Parallel()
	s := start(t)
	own := s.key
	add := func(name string) *servertest.Client {
		s.do("POST", "/tenants", object{"name": name}, nil)
		s.do("PUT", "/tenants/"+name+"/users/ann", object{"password": "x"}, nil)
		s.do("POST", "/thing-keys?tenant="+name, object{"name": "k", "admin": true}, &s.key)
		return s.connect("lamp", "ann@"+name+"?SDK=Go&Version=1:x", lampShadow+"+/+", "t")
	}
	const empty = `iotdata GET /things/lamp/shadow => 404
		iotdata GET /things/lamp/shadow?name=n => 404
		GET /things => "things":[]
		GET /jobs => "jobs":[]
		GET /policies => "policies":[]
		iot-jobs-data GET /things/lamp/jobs => "queuedJobs":[]`
	b, a := add("b"), add("a")
	s.script(`POST /things/lamp
		POST /policies/p {"policyDocument":` + policy("Allow * *") + `}
		PUT /jobs/j {"targets":["thing/lamp"],"document":"{}"}
		GET /jobs/j ~> "numberOfQueuedThings":1
		iotdata POST /things/lamp/shadow?name=n {"state":{}}
		iotdata POST /things/lamp/shadow {"state":{"desired":{"of":"a"}}}
		iotdata POST /topics/t of a`)
	s.gets(a, lampShadow+"update/accepted", "documents", "delta", "t of a")
	b.Publish(lampShadow+"get", "", 0)
	s.gets(b, `get/rejected {"code":404`)
	old := s.key
	s.key = own
	s.script(empty)

	s.key = old
	s.do("PATCH", "/tenants/a", object{"state": "suspended"}, nil)
	s.script("GET /things => 403")
	s.do("DELETE", "/tenants/a", nil, nil)
	testenv.Until(t, "a is gone", func() bool {
		return s.try("GET", "/tenants/a", nil, nil) != nil
	})
	add("a")
	s.script(empty)
	s.key = old
	s.script("GET /things => 403")
}

func TestAValidationThatRefusesAResponseDoesNotStopTheShard(t *testing.T) {
	t.Parallel()
	s := newSite(t, "flow_file DIR/flows")
	s.file("flows", "[validation.v]\nsql = \"SELECT * FROM '"+lampShadow+
		"update/documents' WHERE qos > 5\"")
	s.run()
	c := s.connect("lamp", "", lampShadow+"update/+")
	for version := range 2 {
		c.Publish(lampShadow+"update", `{"state":{}}`, 0)
		s.gets(c, fmt.Sprintf(`accepted ..."version":%d`, version+1))
	}
}

func TestADeltaHasEmptyObjectsThatAreNotReported(t *testing.T) {
	t.Parallel()
	start(t).script(`iotdata POST /things/lamp/shadow {"state":{"desired":{"a":{},"b":{},"c":{}}}}
		iotdata POST /things/lamp/shadow {"state":{"reported":{"a":{"x":1},"b":1}}}
		iotdata GET /things/lamp/shadow => "delta":{"b":{},"c":{}}`)
}

func TestADeletionIgnoresAPayloadThatIsNotJSON(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := s.connect("lamp", "", lampShadow+"delete/+")
	s.script(`iotdata POST /things/lamp/shadow {"state":{"desired":{"a":1}}}`)
	c.Publish(lampShadow+"delete", "please", 1)
	s.gets(c, `delete/accepted {"version":1`)
}

func TestDeletedShadowsDoNotCountForTheLimit(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := s.connect("lamp", "", lampShadow+"name/+/+/rejected")
	const update, most = `{"state":{"desired":{"a":1}}}`, 500
	for i := range most + 150 {
		c.Publish(fmt.Sprint(lampShadow, "name/", i, "/update"), update, 0)
		if i >= most {
			c.Publish(fmt.Sprint(lampShadow, "name/", i, "/delete"), "", 0)
		} else if i == most-1 {
			c.Publish(lampShadow+"name/over/update", update, 0)
			c.Publish(lampShadow+"name/0/delete", "", 0)
		}
	}
	c.Publish(lampShadow+"name/end/get", "", 0)
	s.gets(c, "over/update/rejected ...at most 500", "end/get/rejected")
	index, _, err := s.Broker().Store().Get("things//shadows", "lamp")
	s.check(err)
	if n := strings.Count(string(index), ":1") - 1; n != 100 {
		t.Errorf("%d deleted shadows are remembered", n)
	}
}

func TestShadowsCountForTheStoredLimitOfTheirTenant(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.addTenant("a")
	s.do("PATCH", "/tenants/a", object{"limits": "limit per=tenant stored=20k"}, nil)
	large := ` {"state":{"desired":{"a":"` + strings.Repeat("x", 8000) + `"}}}`
	s.script("iotdata POST /things/1/shadow" + large + "\niotdata POST /things/2/shadow" + large)
	full := func() {
		t.Helper()
		s.script("iotdata POST /things/3/shadow" + large + " => 410 ...limit stored")
		c := s.connect("lamp", "ann@a:x", lampShadow+"update/+")
		c.Publish(lampShadow+"update", large, 1)
		s.gets(c, `update/rejected {"code":410`)
		retained := mqtt.Publish{Topic: []byte("t"), Payload: []byte(large), QoS: 1, Retain: true}
		if code := c.PublishPacket(retained); code != mqtt.QuotaExceeded {
			t.Errorf("a retained message gets %v", code)
		}
	}
	full()
	s.has(s.get("/usage?tenant=a"), `"stored_bytes":16`)
	s.restart()
	full()
	s.script("iotdata DELETE /things/1/shadow\niotdata POST /things/3/shadow" + large)

	// A new tenant of the same name begins with nothing.
	s.do("DELETE", "/tenants/a", nil, nil)
	testenv.Until(t, "the tenant is deleted", func() bool {
		return s.try("GET", "/tenants/a", nil, nil) != nil
	})
	s.addTenant("a")
	s.do("PATCH", "/tenants/a", object{"limits": "limit per=tenant stored=20k"}, nil)
	s.script("iotdata POST /things/1/shadow" + large + "\niotdata POST /things/2/shadow" + large)
}
