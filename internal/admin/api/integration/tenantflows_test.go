package integration_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// flowTenants starts a broker with the tenants acme and zebra, whose clients are not connected. The
// first listener is theirs. At the second one, clients without a tenant may use all topics.
func flowTenants(t *testing.T, file string, lines ...string) *tenants {
	t.Helper()
	dir := testenv.ShortDir(t)
	path := func(name, text string) string {
		return testenv.WriteFile(t, filepath.Join(dir, name), text)
	}
	cfg := servertest.Configure(t, append(lines, "tenant_from user:@",
		"flow_allow_hosts 127.0.0.0/8", "tenant_allow_hosts 127.0.0.1",
		"flow_file "+path("flows", file), "flow_key_file "+filepath.Join(dir, "key"),
		"listener 0 "+filepath.Join(dir, "own"))...)
	cfg.Listeners[1].AllowAnonymous = true
	d := &tenants{desk: startWith(t, cfg, nil, nil)}
	for _, name := range []string{"acme", "zebra"} {
		d.create(name)
	}
	d.key = d.keyOf("acme")
	return d
}

func (d *tenants) create(name string) {
	d.t.Helper()
	d.do("POST", "/tenants", map[string]any{"name": name}, nil)
	d.do("PUT", "/tenants/"+name+"/users/ann", map[string]any{"password": "secret"}, nil)
}

func (d *tenants) outsider(id string, filters ...string) *servertest.Client {
	d.t.Helper()
	c, _ := servertest.Connect(d.t, d.Addrs()[1], mqtt.Connect{Version: mqtt.V5, ClientID: id})
	return subscribed(c, filters...)
}

func subscribed(c *servertest.Client, filters ...string) *servertest.Client {
	for _, filter := range filters {
		c.Subscribe(filter, 1)
	}
	return c
}

// flowOf has an operator of the broker make a flow for a tenant.
func (d *tenants) flowOf(tenant, name, sql string, actions ...flow.Keys) {
	d.t.Helper()
	d.do("PUT", "/flows/"+name, flow.Definition{SQL: sql, Actions: actions}, nil, "tenant", tenant)
}

// has expects a message whose "TOPIC PAYLOAD" begins with a text, and has nothing foreign.
func (d *tenants) has(c *servertest.Client, want string) string {
	d.t.Helper()
	p := c.Message()
	c.Acknowledge(p)
	got := fmt.Sprintf("%s %s", p.Topic, p.Payload)
	if !strings.HasPrefix(got, want) || foreign.MatchString(got) {
		d.t.Fatalf("got %s, want %s", got, want)
	}
	return got
}

func (d *tenants) await(path, want string) {
	d.t.Helper()
	testenv.Eventually(d.t, func() error {
		if _, text := d.send("GET", path, ""); !strings.Contains(text, want) {
			return fmt.Errorf("%s has no %s: %s", path, want, text)
		}
		return nil
	})
}

func (d *tenants) silent(all ...*servertest.Client) {
	d.t.Helper()
	for _, c := range all {
		for _, p := range c.Ping() {
			d.t.Errorf("got %s %s", p.Topic, p.Payload)
		}
	}
}

// webhook returns the URL of a server, and the bodies that it gets. It rejects those with "bad".
func webhook(t *testing.T) (string, chan string) {
	got := make(chan string, 100)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- string(body)
		if strings.Contains(string(body), "bad") {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	t.Cleanup(web.Close)
	return web.URL, got
}

func (d *tenants) posted(got chan string, want string) {
	d.t.Helper()
	if body := testenv.Receive(d.t, got); strings.TrimSpace(body) != want {
		d.t.Errorf("the target has got %s, want %s", body, want)
	}
}

func TestPresenceAndEventsStayInTheirTenant(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, "", "presence true")
	const state, gone = "$SYS/broker/connection/client/dev/state", "$events/client/disconnected"
	const emqx = "$SYS/brokers/unio/clients/dev/disconnected"
	own := d.outsider("watcher", state, gone, emqx)
	states := subscribed(d.enter("states", "ann@acme"), state, "#")
	events := subscribed(d.enter("events", "ann@acme"), gone)
	others := subscribed(d.enter("others", "ann@acme"), emqx)
	zebra := subscribed(d.enter("states", "ann@zebra"), state, gone, emqx)
	dev := d.enter("dev", "ann@acme")
	d.has(states, state+" 1")
	d.enter("dev", "ann@zebra")
	d.has(zebra, state+" 1")
	for _, name := range []string{state, gone, emqx} {
		if code := dev.Publish(name, "x", 1); code != mqtt.NotAuthorized {
			t.Errorf("%s: %v", name, code)
		}
	}
	_ = dev.Close()
	d.has(states, state+" 0")
	d.has(events, gone+` {"clientid":"dev"`)
	d.has(others, emqx+` {"clientid":"dev"`)
	d.silent(own, zebra, states)
	retained := d.Broker().Retained()
	testenv.Until(t, "nothing stays of the client",
		func() bool { return retained.Get("$tenant/acme/"+state) == nil })
	if m := retained.Get("$tenant/zebra/" + state); m == nil || string(m.Payload) != "1" {
		t.Errorf("the state in the other tenant is %v", m)
	}
}

func TestFlowsOfTwoTenantsSeeNothingOfEachOther(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, `[flow.hot]
sql = "SELECT topic FROM '$tenant/+/in/#'"
action = [{topic = "all", payload = "${topic}"}]`)
	acmeURL, acmeGot := webhook(t)
	zebraURL, zebraGot := webhook(t)
	const sql = `SELECT topic, payload FROM '#' WHERE topic <> 'out'`
	d.asks("PUT", "/connectors/web", `{"type":"http","url":"`+acmeURL+`"}`, http.StatusNoContent)
	d.asks("PUT", "/flows/hot", `{"sql":"`+sql+`","actions":[{"connector":"web"},{"topic":"out"}]}`,
		http.StatusNoContent)
	for _, name := range []string{"web", "zebra"} {
		d.do("PUT", "/connectors/"+name, flow.Keys{"type": "http", "url": zebraURL}, nil,
			"tenant", "zebra")
	}
	d.flowOf("zebra", "hot", sql, flow.Keys{"connector": "web"}, flow.Keys{"topic": "out"})
	d.flowOf("zebra", "zebra", `SELECT * FROM 'x'`, flow.Keys{"topic": "y"})
	own := d.outsider("1", "#", "$flow/#")
	acme := subscribed(d.enter("1", "ann@acme"), "out")
	letters := subscribed(d.enter("2", "ann@acme"), "$flow/dead/hot")
	zebra := subscribed(d.enter("1", "ann@zebra"), "out", "$flow/#")

	zebra.Publish("in/1", "z", 1)
	d.posted(zebraGot, `{"topic":"in/1","payload":"z"}`)
	d.gets(zebra, `out {"topic":"in/1","payload":"z"}`)
	d.gets(own, "all $tenant/zebra/in/1")
	acme.Publish("$hidden", "from #", 1)
	acme.Publish("in/1", "bad", 1)
	d.posted(acmeGot, `{"topic":"in/1","payload":"bad"}`)
	d.gets(acme, `out {"topic":"in/1","payload":"bad"}`)
	d.gets(own, "all $tenant/acme/in/1")
	d.has(letters, `$flow/dead/hot {`)
	d.await("/flows/hot/dead-letters", `"topic":"in/1"`)
	d.await("/flows", `"dead_letters":1`)
	d.asks("POST", "/flows/hot/dead-letters/retry", "", http.StatusOK, `"count":1`)
	d.posted(acmeGot, `{"topic":"in/1","payload":"bad"}`)
	d.silent(own, zebra, acme)
	if len(zebraGot) > 0 {
		t.Errorf("the other target has got %s", <-zebraGot)
	}

	d.asks("GET", "/flows", "", http.StatusOK, `"name":"hot"`, `"topics":["#"]`)
	d.asks("GET", "/connectors", "", http.StatusOK, `"name":"web"`)
	d.asks("POST", "/flow-sql/try", `{"sql":"SELECT topic FROM 'a'","topic":"a"}`, http.StatusOK,
		`{\"topic\":\"a\"}`)
	for _, path := range []string{
		"/flows/zebra", "/flows/zebra+hot", "/flows/hot?tenant=zebra", "/connectors/zebra",
		"/flows/zebra/dead-letters", "/flows/zebra/trace", "/flows?tenant=zebra",
	} {
		d.asks("GET", path, "", http.StatusNotFound)
	}
	d.asks("DELETE", "/flows/zebra", "", http.StatusNotFound)
	d.asks("POST", "/flows/zebra/pause", "", http.StatusNotFound)
	d.asks("GET", "/validations", "", http.StatusForbidden)
	if text := d.shows("/flows", `"in_file":true`); strings.Contains(text, `"in_file":false`) {
		t.Errorf("the flows of the broker are %s", text)
	}
	err := d.operator.Do(t.Context(), "PUT", "/flows/f", nil,
		flow.Definition{SQL: sql, Actions: []flow.Keys{{"connector": "acme+web"}}}, nil)
	if err == nil || !strings.Contains(err.Error(), "there is no") {
		t.Errorf("a flow of the broker with the connector of a tenant: %v", err)
	}
}

func TestWhatTheFlowsOfATenantCannotHave(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, "[connector.file]\ntype = 'http'\nurl = 'http://127.0.0.1:1'\n"+
		"[schema.s]\ntype = 'json'\ntext = '{}'")
	d.do("PUT", "/connectors/made", flow.Keys{"type": "http", "url": "http://127.0.0.1:1"}, nil)
	d.do("PUT", "/tenants/acme/rules",
		map[string]any{"rules": "deny read,write topic=secret\nallow read,write topic=#,$SYS/#,$events/#"}, nil)
	const all = `{"sql":"SELECT * FROM 'a'","actions":[`
	for body, want := range map[string]string{
		all + `{"connector":"file"}]}`:                          "there is no",
		all + `{"connector":"made"}]}`:                          "there is no",
		all + `{"topic":"secret"}]}`:                            "may not publish to secret",
		all + `{"topic":"$SYS/x"}]}`:                            "may not publish",
		all + `{"topic":"$events/client/connected"}]}`:          "may not publish",
		all + `{"topic":"b","workers":5}]}`:                     "at most 4",
		all + `{"topic":"b","max_queued_messages":100001}]}`:    "at most 100000",
		all + `{"topic":"b","max_queued_bytes":100000000}]}`:    "max_queued_bytes",
		all + `{"topic":"b","queue_full":"refuse"}]}`:           "cannot refuse",
		all + `{"topic":"` + strings.Repeat("b", 9000) + `"}]}`: "bytes of JSON",

		`{"sql":"SELECT * FROM 'secret'","actions":[{"topic":"b"}]}`:                      "may not sub",
		`{"sql":"SELECT * FROM '$events/#'","actions":[{"topic":"b"}]}`:                   "delivered",
		`{"sql":"SELECT schema_decode('s', '') AS x FROM 'a'","actions":[{"topic":"b"}]}`: "no schema",
	} {
		d.asks("PUT", "/flows/f", body, http.StatusUnprocessableEntity, want)
	}
	d.asks("PUT", "/connectors/c", `{"type":"file","path":"x"}`, http.StatusUnprocessableEntity,
		"only a connector in flow_file")
	d.asks("GET", "/connectors", "", http.StatusOK, `"items":[]`)
	for i := range 10 {
		d.asks("PUT", fmt.Sprint("/flows/f", i), all+`{"topic":"b"}]}`, http.StatusNoContent)
	}
	d.asks("PUT", "/flows/f", all+`{"topic":"b"}]}`, http.StatusUnprocessableEntity, "at most 10")
}

func TestEventsReachOnlyTheFlowsOfTheirTenant(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, `[flow.all]
sql = "SELECT topic, payload.clientid AS id FROM '$tenant/+/$events/session/unsubscribed'"
action = [{topic = "all"}]`)
	d.flowOf("acme", "f", `SELECT clientid, topic FROM '$events/session/subscribed', `+
		`'$events/message/dropped'`, flow.Keys{"topic": "seen"})
	d.await("/flows", `"state":"running"`)
	own := d.outsider("outsider", "all")
	own.Publish("$tenant/acme/denied", "", 1)
	subscribed(d.enter("zebra", "ann@zebra"), "zebra")
	acme := subscribed(d.enter("1", "ann@acme"), "$share/g/seen")
	d.gets(acme, `seen {"clientid":"1","topic":"$share/g/seen"}`)
	acme.Publish("$events/session/subscribed", `{"clientid":"forged","topic":"x"}`, 1)
	acme.Publish("$SYS/x", "", 1)
	d.gets(acme, `seen {"clientid":"1","topic":"$SYS/x"}`)
	acme.Send(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{"$share/g/seen"}})
	d.gets(own, `all {"topic":"$tenant/acme/$events/session/unsubscribed","id":"1"}`)
}

func TestInterceptorsKeepAMessageInItsTenant(t *testing.T) {
	t.Parallel()
	asked := make(chan string, 10)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		asked <- string(body)
		to := map[bool]string{true: "acme", false: "zebra"}[strings.Contains(string(body), "stay")]
		fmt.Fprintf(w, `{"topic":"$tenant/%s/moved"}`, to)
	}))
	defer web.Close()
	d := flowTenants(t, `connector.web = {type = "http", url = "`+web.URL+`"}
validation.hook = {sql = "SELECT * FROM '$tenant/+/ask/+'", connector = "web", timeout = "30s"}
validation.never = {sql = "SELECT * FROM '$tenant/+/wrong' WHERE qos > 2", on_failure = "redirect"}`,
		"plugin mosquitto_sparkplug_aware")
	filters := []string{"moved", "$invalid/#", "$sparkplug/#"}
	acme := subscribed(d.enter("1", "ann@acme"), filters...)
	zebra, own := subscribed(d.enter("1", "ann@zebra"), filters...), d.outsider("1", filters...)
	pub := d.enter("pub", "ann@acme")
	if code := pub.Publish("ask/leave", "x", 1); !code.Failed() {
		t.Errorf("a message that the hook moves to another tenant: %v", code)
	}
	if body := <-asked; !strings.Contains(body, `"tenant":"acme"`) {
		t.Errorf("the hook has got %s", body)
	}
	for _, name := range []string{"ask/stay", "wrong", "spBv1.0/g/NBIRTH/n"} {
		pub.Publish(name, "x", 1)
	}
	d.gets(acme, "moved x", "$invalid/wrong x", "$sparkplug/certificates/spBv1.0/g/NBIRTH/n x")
	d.silent(zebra, own)
}

func TestAFlowPublishesAtTheRateOfItsTenant(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, "")
	d.do("PATCH", "/tenants/acme",
		map[string]any{"limits": "limit per=tenant messages=20/s burst=1 over=refuse"}, nil)
	d.flowOf("acme", "f", `FOREACH payload.all AS n DO n FROM 'in'`,
		flow.Keys{"topic": "out", "payload": "${n}"})
	c, began := subscribed(d.enter("1", "ann@acme"), "out"), time.Now()
	c.Publish("in", `{"all":[1,2,3,4,5,6]}`, 1)
	d.gets(c, "out 1", "out 2", "out 3", "out 4", "out 5", "out 6")
	if took := time.Since(began); took < 250*time.Millisecond {
		t.Errorf("7 messages at 20 a second took %v", took)
	}
	d.await("/usage", `"flow_results":6`)
}

func TestFlowsFollowTheStateOfTheirTenant(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, "")
	url, got := webhook(t)
	setUp := func() {
		d.do("PUT", "/connectors/web", flow.Keys{"type": "http", "url": url}, nil, "tenant", "acme")
		d.flowOf("acme", "f", `SELECT payload FROM 'in'`, flow.Keys{"connector": "web"})
	}
	state := func(to string) { d.do("PATCH", "/tenants/acme", map[string]any{"state": to}, nil) }
	queue := func(payload string) {
		d.do("POST", "/flows/f/pause", nil, nil, "tenant", "acme")
		d.enter("1", "ann@acme").Publish("in", payload, 1)
		state("suspended")
		d.do("POST", "/flows/f/resume", nil, nil, "tenant", "acme")
	}
	setUp()
	queue("bad")
	var list struct{ Items []flow.Status }
	d.do("GET", "/flows", nil, &list, "tenant", "acme")
	if f := list.Items[0]; f.Actions[0].State != flow.Paused || f.Actions[0].Queue != 1 ||
		!strings.Contains(f.Problem, "not active") || len(got) > 0 {
		t.Errorf("the flow of a suspended tenant is %+v", f)
	}
	state("active")
	d.posted(got, `{"payload":"bad"}`)
	d.await("/flows", `"dead_letters":1`)

	queue("of the earlier tenant")
	d.do("DELETE", "/tenants/acme", nil, nil)
	testenv.Until(t, "the name is free", func() bool {
		return d.operator.Do(t.Context(), "GET", "/tenants/acme", nil, nil, nil) != nil
	})
	for s := range d.Broker().Sessions() {
		t.Errorf("a session stays: %s", s.ID())
	}
	d.create("acme")
	d.key = d.keyOf("acme")
	d.asks("GET", "/flows", "", http.StatusOK, `"items":[]`)
	d.asks("GET", "/connectors", "", http.StatusOK, `"items":[]`)
	setUp()
	d.enter("1", "ann@acme").Publish("in", "new", 1)
	d.posted(got, `{"payload":"new"}`)
	d.await("/flows", `"dead_letters":0`)
}

func TestATenantsFlowReachesOnlyItsHostsAndIsNoErrorOfTheBroker(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, "")
	d.do("PUT", "/connectors/web", flow.Keys{"type": "http", "url": "http://127.0.0.2:1"}, nil,
		"tenant", "acme")
	d.flowOf("acme", "f", `SELECT * FROM "t"`, flow.Keys{"connector": "web"})
	d.enter("c", "ann@acme").Publish("t", "{}", 1)
	d.awaitProblem("flow", "warning", "unless tenant_allow_hosts has it")
}
