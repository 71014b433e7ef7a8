package integration_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// foreign matches what the operators of acme must never see: the names of the other tenant, the
// prefix, and the fields about nodes and listeners.
var foreign = regexp.MustCompile(`(?i)zebra|\$tenant|"(node|listener|mount_point)"`)

// tenants is a broker with the tenants acme and zebra. Both have a client 1 of the user ann, which
// has subscribed to the topic 1, and has retained a message there.
type tenants struct {
	*desk
	file        string // of the accounts
	acme, zebra *servertest.Client
	key         string // of acme, with all scopes
}

func startTenants(t *testing.T) *tenants {
	t.Helper()
	d := &tenants{file: filepath.Join(t.TempDir(), "admin.json")}
	cfg := servertest.Configure(t, "tenant_from user:@", "admin_file "+d.file)
	d.desk = startWith(t, cfg, nil, nil)
	for _, name := range []string{"acme", "zebra"} {
		d.do("POST", "/tenants", map[string]any{"name": name}, nil)
		d.do("PUT", "/tenants/"+name+"/users/ann", map[string]any{"password": "secret"}, nil)
	}
	d.do("PUT", "/tenants/zebra/users/zebra-user", map[string]any{"password": "secret"}, nil)
	d.key = d.keyOf("acme")
	d.asks("GET", "/topics", "", http.StatusOK) // the tree begins to count
	d.acme, d.zebra = d.enter("1", "ann@acme"), d.enter("1", "ann@zebra")
	other := d.enter("zebra-client", "zebra-user@zebra")
	other.Subscribe("$share/zebra/zebra/+", 1)
	retain(other, "zebra-topic", "zebra")
	for payload, c := range map[string]*servertest.Client{"own": d.acme, "zebra": d.zebra} {
		c.Subscribe("1", 1|4) // no local
		retain(c, "1", payload)
	}
	return d
}

func retain(c *servertest.Client, topic, payload string) {
	_ = c.PublishPacket(mqtt.Publish{ // it fails the test itself
		Topic: []byte(topic), Payload: []byte(payload), QoS: 1, Retain: true,
	})
}

func (d *tenants) enter(id, user string) *servertest.Client {
	d.t.Helper()
	p := mqtt.Connect{
		Version: mqtt.V5, ClientID: id, Username: user, HasUsername: true,
		Password: []byte("secret"), HasPassword: true,
	}
	p.Properties.SetSessionExpiry(3600)
	c, ack := servertest.Connect(d.t, d.Addrs()[0], p)
	if ack.Reason != mqtt.Success {
		d.t.Fatalf("%s is refused: %v", user, ack.Reason)
	}
	return c
}

func (d *tenants) keyOf(tenant string) string {
	d.t.Helper()
	scopes := accounts.Admin.Scopes()
	var k struct{ Secret string }
	d.do("POST", "/keys",
		map[string]any{"name": tenant, "tenant": tenant, "scopes": scopes[:len(scopes)-1]}, &k)
	return k.Secret
}

// send sends a request with the key of acme. The answer must have nothing foreign.
func (d *tenants) send(method, path, body string) (status int, text string) {
	d.t.Helper()
	if !strings.HasPrefix(path, "/api/") && !strings.HasPrefix(path, "/metrics") {
		path = "/api/v1" + path
	}
	c, r := d.begin(d.key, method, path, "Content-Type: application/json",
		fmt.Sprint("Content-Length: ", len(body)))
	defer c.Close()
	_, _ = io.WriteString(c, body) // a refusal need not wait for it
	a := d.response(r)
	defer a.Body.Close()
	all, err := io.ReadAll(a.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	// emVicmE is zebra in Base64
	text = string(all)
	if foreign.MatchString(text) || strings.Contains(text, "emVicmE") {
		d.t.Errorf("%s %s shows %s", method, path, text)
	}
	return a.StatusCode, text
}

// asks is send for an answer with a status and some texts.
func (d *tenants) asks(method, path, body string, status int, want ...string) string {
	d.t.Helper()
	got, text := d.send(method, path, body)
	for _, part := range append(want, "") {
		if got != status || !strings.Contains(text, part) {
			d.t.Errorf("%s %s: %d %s; want %d %s", method, path, got, text, status, part)
		}
	}
	return text
}

// follow begins a stream of acme. next returns the data of its next event, or "" at its end.
func (d *tenants) follow(topic string) (next func() string) {
	d.t.Helper()
	c, r := d.begin(d.key, "GET", "/api/v1/events?topic="+url.QueryEscape(topic))
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	a := d.response(r) //nolint:bodyclose // the connection is closed
	if a.StatusCode != http.StatusOK {
		d.t.Fatalf("%s: %s", topic, a.Status)
	}
	lines := bufio.NewScanner(a.Body)
	return func() string {
		for lines.Scan() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				if foreign.MatchString(data) {
					d.t.Errorf("%s shows %s", topic, data)
				}
				return data
			}
		}
		if os.IsTimeout(lines.Err()) {
			d.t.Errorf("%s: %v", topic, lines.Err())
		}
		return ""
	}
}

func TestEachOperationRefusesATenantOrKeepsToIt(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	d.do("POST", "/traces", map[string]any{"client": "zebra-client"}, nil) // it has the id 1
	d.do("POST", "/traces", map[string]any{"tenant": "zebra"}, nil)
	all, _ := d.describe()
	for _, path := range []string{
		"/metrics", "/metrics/clients", "/api/v1/backup", "/api/v1/mqtt", "/events?topics=stats",
		"/events?topics=timeline:1", "/clients?node=1", "/clients?listener=a",
		"/client?id=1&mount_point=$tenant/zebra/",
	} {
		if !strings.HasPrefix(path, "/api/") && !strings.HasPrefix(path, "/metrics") {
			path = "/api/v1" + path
		}
		status, text := d.read(d.key, "GET", path)
		if status != http.StatusForbidden || !strings.Contains(text, "not_for_tenants") {
			t.Errorf("%s: %d %s", path, status, text)
		}
	}
	answered := 0
	for _, reading := range []bool{true, false} { // while there is still something to see
		for _, o := range all {
			if (o.method == "get") != reading {
				continue
			}
			for _, name := range []string{"acme", "zebra"} {
				path := strings.NewReplacer("{name}", name, "{user}", "nobody").Replace(o.url())
				if name == "zebra" && !strings.HasPrefix(o.path, "/api/v1/tenants/") {
					continue
				}
				status, text := d.send(o.method, path, "")
				if refused := strings.Contains(text, "not_for_tenants"); refused == o.Tenants {
					t.Errorf("%s, marked %v: %d %s", o.ID, o.Tenants, status, text)
				}
				if status >= 500 || name == "zebra" && status < 400 {
					t.Errorf("%s %s: %d %s", o.method, path, status, text)
				}
				if status == http.StatusOK {
					answered++
				}
			}
		}
	}
	if answered < 15 {
		t.Errorf("only %d operations have answered", answered)
	}
	d.zebra.Ping() // it is still connected, and the next lines find its subscription and the trace
	d.do("DELETE", "/client/subscription", nil, nil,
		"id", "1", "mount_point", "$tenant/zebra/", "filter", "1")
	d.shows("/traces/1", "zebra-client")
}

func TestATenantSeesItsOwnWithoutThePrefix(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	const ok, done, unknown = http.StatusOK, http.StatusNoContent, http.StatusNotFound
	d.asks("GET", "/me", "", ok, `"tenant":"acme"`)
	d.asks("GET", "/clients", "", ok, `"total":1,`, `"connected":1}`)
	d.asks("GET", "/clients?id=1", "", ok, `"total":1,`)
	d.asks("GET", "/clients?tenant=zebra", "", unknown)
	d.asks("PUT", "/client/subscription?id=1", `{"filter":"$share/g/a/+","qos":1}`, done)
	d.asks("GET", "/client?id=1", "", ok, `"filter":"1"`, `"filter":"$share/g/a/+"`)
	d.asks("GET", "/subscriptions", "", ok, `"total":2`, `"filter":"1","subscribers":1`)
	d.asks("GET", "/subscriptions?topic=a/b", "", ok, `"total":1`, `$share/g/a/+`)
	d.asks("GET", "/subscriptions/clients?filter=$share/g/a/%2B", "", ok, `"client":"1"`)
	d.asks("GET", "/retained?filter=$tenant/%23", "", ok, `"items":[]`)
	d.asks("GET", "/retained", "", ok, `"topic":"1"`, `"payload":"b3du"`)
	d.asks("GET", "/retained/message?topic=$tenant/zebra/1", "", unknown)
	d.asks("GET", "/topics/find?text=e", "", ok, `"items":[]`) // the prefix has an e
	testenv.Until(t, "the message is counted", func() bool {
		return strings.Contains(d.asks("GET", "/topics", "", ok, `"topic":"1"`), `"messages":1,`)
	})
	for topic, want := range map[string]string{"tree:": `"topic":"1"`, "client:1": `"user":"ann"`} {
		if got := d.follow(topic)(); !strings.Contains(got, want) {
			t.Errorf("%s: %s", topic, got)
		}
	}

	d.asks("POST", "/publish", `{"topic":"x","text":"1","retain":true}`, http.StatusForbidden)
	d.asks("POST", "/publish", `{"topic":"$SYS/x"}`, http.StatusForbidden)
	d.asks("POST", "/publish", `{"topic":"1","text":"hello","qos":1}`, done)
	if p := d.acme.Message(); string(p.Topic) != "1" || string(p.Payload) != "hello" {
		t.Errorf("got %v", p)
	}
	d.asks("POST", "/client/disconnect?id=1", "", done)
	testenv.Until(t, "the client is offline", func() bool {
		return strings.Contains(d.asks("GET", "/client?id=1", "", ok), "an operator disconnected")
	})
	d.asks("GET", "/client/queue?id=1", "", ok, `"topic":"1"`)
	if got := d.zebra.Ping(); len(got) > 0 {
		t.Errorf("the other tenant got %v", got)
	}

	var p page
	d.do("GET", "/clients", nil, &p, "tenant", "zebra")
	if p.Total != 2 {
		t.Errorf("the broker's operator finds %+v", p)
	}
	for tenant, want := range map[string]int{"acme": 1, "zebra": 0, "": 0} {
		var p struct{ Items []struct{} }
		testenv.Until(t, "the timeline tells the clients apart", func() bool {
			d.do("GET", "/timeline", nil, &p,
				"client", "1", "tenant", tenant, "event", "disconnected")
			return len(p.Items) == want
		})
	}
}

func TestATenantWatchesAndTracesOnlyItsClients(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	var began struct{ ID int }
	text := d.asks("POST", "/traces", `{"client":"1","payload":100}`, http.StatusOK)
	if err := json.Unmarshal([]byte(text), &began); err != nil {
		t.Fatal(err)
	}
	d.asks("POST", "/traces", `{"tenant":"zebra"}`, http.StatusNotFound)
	d.asks("POST", "/traces", `{"topic":"x"}`, http.StatusOK)
	d.asks("POST", "/traces", `{}`, http.StatusConflict, "too_many_traces")
	next, seen := d.follow("tap:#"), make(chan string, 1)
	go func() { seen <- next() }()
	testenv.Until(t, "the tap shows a message", func() bool {
		d.zebra.Publish("zebra-live", "zebra", 1)
		d.acme.Publish("live", "own", 1)
		return len(seen) > 0
	})
	if got := <-seen; !strings.Contains(got, `"topic":"live"`) {
		t.Errorf("the tap shows %s", got)
	}
	d.zebra.Publish("$SYS/zebra", "", 1) // both are dropped
	d.acme.Publish("$SYS/own", "", 1)
	path := fmt.Sprint("/traces/", began.ID)
	d.asks("GET", path+"/records?format=json", "", http.StatusOK, `"topic":"live"`, `"dropped"`)
	d.asks("GET", path+"/records?format=pcapng", "", http.StatusOK, "live")
	d.key = d.keyOf("zebra")
	d.asks("GET", "/traces", "", http.StatusOK, `"items":[]`)
	stream := fmt.Sprint("/events?topic=trace:", began.ID)
	for _, path := range []string{path, path + "/records", stream} {
		d.asks("GET", path, "", http.StatusNotFound)
	}
	d.asks("DELETE", path, "", http.StatusNotFound)
}

func TestOperatorsEndWithTheirTenant(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	d.asks("POST", "/traces", `{}`, http.StatusOK)
	next := d.follow("client:1")
	d.do("PATCH", "/tenants/acme", map[string]any{"state": "suspended"}, nil)
	for next() != "" {
		continue
	}
	d.asks("GET", "/clients", "", http.StatusForbidden, "tenant_suspended")
	d.do("PATCH", "/tenants/acme", map[string]any{"state": "active"}, nil)
	d.asks("GET", "/clients", "", http.StatusOK)
	d.do("DELETE", "/tenants/acme", nil, nil)
	testenv.Until(t, "the name is free", func() bool {
		again := map[string]any{"name": "acme"}
		return d.operator.Do(t.Context(), "POST", "/tenants", nil, again, nil) == nil
	})
	if text, _ := os.ReadFile(d.file); !strings.Contains(string(text), `"version": 1`) {
		t.Errorf("an older release cannot read the file without tenants: %s", text)
	}
	d.asks("GET", "/clients", "", http.StatusUnauthorized)
	d.key = d.keyOf("acme")
	d.asks("GET", "/traces", "", http.StatusOK, `"items":[]`)
	d.asks("GET", "/topics", "", http.StatusOK, `"items":[]`)
	if text, _ := os.ReadFile(d.file); !strings.Contains(string(text), `"version": 2`) {
		t.Errorf("with a key of a tenant: %s", text)
	}
}

func TestProblemsTellTheClientsOfTenantsApart(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	for range 3 {
		d.enter("1", "ann@acme")
		d.enter("1", "ann@zebra")
	}
	d.enter("1", "ann@acme")
	testenv.Eventually(t, func() error {
		var all struct{ Items []api.Finding }
		d.do("GET", "/problems", nil, &all)
		for _, f := range all.Items {
			if f.Kind == "flapping" && f.Tenant == "acme" && f.Count == 4 { // the takeovers
				return nil
			}
		}
		return fmt.Errorf("%+v", all.Items)
	})
}

// The store may be from a backup, or not persistent, while the accounts are in their own file.
func TestANewTenantInheritsNoKeyOfOneThatHasVanished(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	d.desk = startWith(t, servertest.Configure(t, "tenant_from user:@", "admin_file "+d.file), nil,
		nil)
	d.do("POST", "/tenants", map[string]any{"name": "acme"}, nil)
	d.asks("GET", "/retained", "", http.StatusUnauthorized)
}

func TestTheKeyOfATenantPublishesWithinItsRate(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	d.do("PATCH", "/tenants/acme", map[string]any{"limits": "limit per=tenant messages=2/h"}, nil)
	d.acme.Publish("x", "", 1)
	d.asks("POST", "/publish", `{"topic":"x"}`, http.StatusNoContent)
	d.asks("POST", "/publish", `{"topic":"x"}`, http.StatusTooManyRequests)
}
