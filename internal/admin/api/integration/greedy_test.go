package integration_test

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// startLimited starts a broker with memory_limit and the empty tenants acme and zebra. log may be
// nil.
//
// The limit applies to the whole process, which keeps the brokers of parallel tests in memory until
// the last of them has ended. So a test that calls startLimited must not be parallel.
func startLimited(t *testing.T, log *slog.Logger) *tenants {
	t.Helper()
	// Setenv panics in a parallel test.
	t.Setenv("UNIO_TEST_NOT_PARALLEL", "1")
	cfg := servertest.Configure(t, "tenant_from user:@", fmt.Sprint("memory_limit ", 512<<20))
	d := &tenants{desk: startWith(t, cfg, log, nil)}
	for _, name := range []string{"acme", "zebra"} {
		d.do("POST", "/tenants", map[string]any{"name": name}, nil)
	}
	d.do("PUT", "/tenants/acme/users/ann", map[string]any{"password": "secret"}, nil)
	d.key = d.keyOf("acme")
	return d
}

func TestEachBodyHasALimitOfDepth(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	const invalid = http.StatusUnprocessableEntity
	deep := strings.Repeat("[", 65) + strings.Repeat("]", 65)
	for _, path := range []string{"/login", "/publish", "/traces"} {
		d.asks("POST", path, deep, invalid, "64 levels")
	}
	d.asks("PUT", "/connectors/c", deep, invalid, "64 levels")
	d.asks("POST", "/publish", `{"topic":"x","text":"`+deep+`"}`, http.StatusNoContent)
	d.key = d.keyOfTheBroker()
	d.asks("POST", "/config/validate", deep, invalid, "64 levels")
}

func (d *tenants) keyOfTheBroker() string {
	d.t.Helper()
	var k struct{ Secret string }
	d.do("POST", "/keys", map[string]any{"name": "own", "scopes": []string{"config:*"}}, &k)
	return k.Secret
}

func TestAFlatBodyGetsAShortAnswer(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	const invalid = http.StatusUnprocessableEntity
	values := `{"topic":"x","user_properties":[` + strings.Repeat("0,", 400_000) + `0]}`
	d.asks("POST", "/publish", values, invalid, "10000 values")
	d.asks("POST", "/publish", `{"`+strings.Repeat("n", 1025)+`" :1}`, invalid, "1024 bytes")
	unknown := `{"topic":"x","text":"` + strings.Repeat(",", 100_000) + `"`
	for i := range 500 {
		unknown += fmt.Sprintf(`,"m%d":1`, i)
	}
	text := d.asks("POST", "/publish", unknown+"}", invalid, "the first 100 errors")
	if len(text) > 20_000 {
		t.Errorf("the answer has %d bytes", len(text))
	}
}

func TestAFloodOfRequestsLeavesTheRecordsOfOthers(t *testing.T) {
	log := &testenv.Buffer{}
	d := startLimited(t, slog.New(slog.NewTextHandler(log, nil)))
	long := `{"client":"` + strings.Repeat("x", 1_000_000) + `"}`
	d.asks("POST", "/traces", long, http.StatusUnprocessableEntity, "65535 bytes")
	var audit struct{ Items []admin.AuditRecord }
	d.do("GET", "/audit", nil, &audit, "limit", "1")
	if n := len(audit.Items[0].Details["client"]); n == 0 || n > 300 || len(log.String()) > 10_000 {
		t.Errorf("the record has %d bytes, and the log %d", n, len(log.String()))
	}
	ofTenant := d.client(d.key)
	for range 1100 {
		message := map[string]any{"topic": "x"}
		d.do("POST", "/publish", message, nil)
		if err := ofTenant.Do(t.Context(), "POST", "/publish", nil, message, nil); err != nil {
			t.Fatal(err)
		}
	}
	d.do("GET", "/audit", nil, &audit, "limit", "500")
	if last := audit.Items[499]; last.Operation != "create-tenant" {
		t.Errorf("the oldest record on the page is %+v", last)
	}
	if n := strings.Count(log.String(), "operator_tenant"); n > 601 {
		t.Errorf("the tenant has caused %d lines", n)
	}
}

func TestOpenRequestsOfATenantRefuseOnlyItsOwn(t *testing.T) {
	d := startLimited(t, nil)
	var open []net.Conn
	testenv.Until(t, "a request is refused", func() bool {
		c, _ := d.begin(d.key, "POST", "/api/v1/publish", "Content-Length: 1000000")
		open = append(open, c)
		status, text := d.send("GET", "/clients", "")
		return status == http.StatusTooManyRequests && strings.Contains(text, "8388608 bytes")
	})
	if status, text := d.read(d.keyOf("zebra"), "GET", "/api/v1/clients"); status != http.StatusOK {
		t.Errorf("the other tenant gets %d %s", status, text)
	}
	for _, c := range open {
		_ = c.Close()
	}
	testenv.Until(t, "the tenant is served again", func() bool {
		status, _ := d.send("GET", "/clients", "")
		return status == http.StatusOK
	})
}

func TestAnAnswerToATenantHasALargestSize(t *testing.T) {
	d := startLimited(t, nil)
	c := d.enter("1", "ann@acme")
	for i := range 140 {
		p := mqtt.Publish{
			Topic: fmt.Append(nil, i, strings.Repeat("x", 65_000)), Payload: []byte("1"),
			QoS: 1, Retain: true,
		}
		if code := c.PublishPacket(p); code.Failed() {
			t.Fatalf("message %d gets %v", i, code)
		}
	}
	for _, path := range []string{"/retained", "/topics"} {
		d.asks("GET", path+"?limit=500", "", http.StatusUnprocessableEntity, "8388608 bytes")
		d.asks("GET", path+"?limit=2", "", http.StatusOK)
	}
}

func TestPropertiesCountForTheRatesOfATenant(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	d.do("PATCH", "/tenants/acme", map[string]any{"limits": "limit per=tenant bytes=10000/h"}, nil)
	long := strings.Repeat("x", 3000)
	message := fmt.Sprintf(`{"topic":%q,"content_type":%q}`, long, long)
	d.asks("POST", "/publish", message, http.StatusNoContent)
	d.send("POST", "/publish", message) // the last one may overdraw the rate
	d.asks("POST", "/publish", message, http.StatusTooManyRequests)
}

func TestATenantNamesNoResponseTopicOfAnother(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	c, r := d.begin(d.key, "POST", "/api/v1/publish", "Content-Length: 48")
	fmt.Fprint(c, `{"topic":"x","response_topic":"$tenant/zebra/a"}`)
	answer := d.response(r)
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusForbidden {
		t.Errorf("the answer is %s", answer.Status)
	}
}

func TestProblemsFindTopicsOfOtherBrokersBelowAPrefix(t *testing.T) {
	t.Parallel()
	ofTenants := startTenants(t)
	mounted := start(t, func(cfg *config.Config) { cfg.Listeners[0].MountPoint = "site/" })
	for d, c := range map[*desk]*servertest.Client{
		ofTenants.desk: ofTenants.acme, mounted: mounted.connect("c"),
	} {
		c.Subscribe("$queue/jobs", 1)
		c.Subscribe("$stream/jobs", 1)
		c.Subscribe("a/$exclusive/jobs", 1)
		c.Publish("$delayed/5/jobs", "x", 1)
		for _, prefix := range []string{"$queue/", "$stream/", "$delayed/"} {
			d.awaitProblem("unsupported", "warning", prefix)
		}
		all := d.problems("unsupported")
		if len(all) != 3 || (all[0].Tenant == "acme") == (d == mounted) {
			t.Errorf("the problems are %+v", all)
		}
	}
}

func TestATenantDoesNotHideTheProblemsOfAnother(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	d.zebra.Subscribe("$queue/jobs", 0)
	for i := range 30 {
		c := d.enter(fmt.Sprint("many", i), "ann@acme")
		c.Subscribe("$queue/a", 0)
		c.Subscribe("$queue/b", 0)
	}
	all := d.problems("unsupported")
	if len(all) != 20 || all[19].Tenant != "zebra" {
		t.Errorf("the problems are %+v", all)
	}
}

func TestTenantsWithoutAMemoryLimitAreAProblem(t *testing.T) {
	startTenants(t).awaitProblem("settings", "warning", "set memory_limit")
	asksForIt := func(f api.Finding) bool { return strings.Contains(f.Text, "set memory_limit") }
	for _, d := range []*desk{startLimited(t, nil).desk, start(t, nil)} {
		if slices.ContainsFunc(d.problems("settings"), asksForIt) {
			t.Errorf("the problems are %+v", d.problems("settings"))
		}
	}
}
