package integration_test

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/lib/host"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func (d *desk) problems(kind string) []api.Finding {
	d.t.Helper()
	var all struct{ Items []api.Finding }
	d.do("GET", "/problems", nil, &all)
	return slices.DeleteFunc(all.Items, func(f api.Finding) bool { return f.Kind != kind })
}

func (d *desk) awaitProblem(kind, severity, text string) {
	d.t.Helper()
	testenv.Until(d.t, "a problem says "+text, func() bool {
		return slices.ContainsFunc(d.problems(kind), func(f api.Finding) bool {
			return f.Severity == severity && strings.Contains(f.Text, text)
		})
	})
}

func TestProblemsNameSharedIDsAndTopicsOfOtherBrokers(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	for range 4 {
		d.connect("twin")
	}
	c := d.connect("worker")
	c.Subscribe("$queue/jobs", 1)
	c.Publish("$delayed/5/jobs", "x", 1)
	d.awaitProblem("flapping", "warning", "share this client id")
	d.awaitProblem("unsupported", "warning", "$queue/")
	d.awaitProblem("unsupported", "warning", "$delayed/")
}

func TestAClientThatAcknowledgesInBatchesIsToldOfItsWindow(t *testing.T) {
	t.Parallel()
	d := start(t, func(c *config.Config) { c.MaxInflightMessages, c.MaxQueuedMessages = 2, 10 })
	collector := d.connect("collector")
	collector.Subscribe("t", 1)
	sensor := d.connect("sensor")
	for range 12 {
		sensor.Publish("t", "x", 1)
	}
	collector.Message()
	collector.Message()
	d.awaitProblem("slow", "warning", "raise max_inflight_messages")
}

func TestAQueueIsNamedHalfwayToLosingMessages(t *testing.T) {
	t.Setenv("UNIO_TEST_NOT_PARALLEL", "1") // memory_limit would count all parallel tests.
	// The room is an eighth of the memory, and one queue gets half of that: 2,000 such messages.
	const size = 32_000
	d := start(t, func(c *config.Config) { c.MemoryLimit = 2000 * 16 * (256 + 1 + size) })
	away := servertest.MustConnect(t, d.Addrs()[0],
		mqtt.Connect{Version: mqtt.V311, ClientID: "my logger"})
	away.Subscribe("t", 1)
	away.Send(&mqtt.Disconnect{})
	testenv.Until(t, "it has left", func() bool { return len(d.listed("state", "offline")) == 1 })
	sensor, payload := d.connect("sensor"), strings.Repeat("x", size)
	publish := func(n int) {
		for range n {
			if code := sensor.Publish("t", payload, 1); code.Failed() {
				t.Fatalf("a message is refused with %v", code)
			}
		}
	}
	publish(900)
	if found := d.problems("slow"); len(found) > 0 {
		t.Errorf("before halfway, the problems are %+v", found)
	}
	publish(400)
	d.awaitProblem("slow", "warning", "1300 messages are queued, and there is room for about 2000. "+
		"The queue grows by")
	d.awaitProblem("slow", "warning", "unio kick --remove "+terminal.Quote("my logger"))
	if found := d.problems("slow"); !found[0].Important {
		t.Errorf("Notify me would not send %+v", found[0])
	}
	publish(800)
	d.awaitProblem("slow", "warning", "loses a message for each new one")
}

func (d *desk) loseConnections(id string, n int) {
	d.t.Helper()
	for range n {
		d.connectClean(id).Close()
		testenv.Until(d.t, "it has left", func() bool { return len(d.listed("id", id)) == 0 })
	}
}

func TestEqualIDsBelowSeveralMountPointsDoNotFlapTogether(t *testing.T) {
	t.Parallel()
	d := startWith(t, servertest.OnSockets(t, "plain", "a", "b"), nil, func(c *config.Config) {
		c.Listeners[1].MountPoint, c.Listeners[2].MountPoint = "a/", "b/"
	})
	for _, address := range slices.Repeat(d.Addrs()[:3], 2) {
		steady := mqtt.Connect{Version: mqtt.V5, ClientID: "steady"}
		servertest.MustConnect(t, address, steady).Close()
	}
	for range 5 {
		d.comeAndGo("sleepy")
	}
	d.loseConnections("restless", 5)
	d.awaitProblem("flapping", "warning", "5 connections")
	if found := d.problems("flapping"); len(found) != 1 || found[0].Client != "restless" {
		t.Errorf("the problems are %+v", found)
	}
}

func TestFlappingNamesTheMostFrequentCause(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	d.loseConnections("restless", 5)
	d.comeAndGo("restless")
	d.awaitProblem("flapping", "warning", "6 connections in 10 minutes; most frequent cause: "+
		"the client closed the connection without DISCONNECT")
}

func TestTheClientsOfARemovedUserAreNotMissing(t *testing.T) {
	t.Parallel()
	d, path := withUsers(t)
	for i := range 7 {
		servertest.MustConnect(t, d.Addrs()[0], mqtt.Connect{
			Version: mqtt.V5, ClientID: fmt.Sprint("lamp-", i), HasUsername: true,
			Username: []string{"ann", "bob"}[i%2], HasPassword: true, Password: []byte("secret"),
		})
	}
	d.do("DELETE", "/users", nil, nil, "file", path, "name", "bob")
	d.do("PUT", "/users", map[string]string{"file": path, "name": "ann", "password": "other"}, nil)
	d.awaitProblem("missing", "warning", "4 clients left")
}

func TestAFailingFlowIsAnError(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		cfg.FlowFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "flows"), fmt.Sprintf(`
connector.down = {type = 'http', url = 'http://127.0.0.1:%d'}
flow.f = {sql = "SELECT * FROM 't'", action = [{connector = 'down'}]}`, testenv.FreePort(t)))
	})
	d.connect("c").Publish("t", "{}", 1)
	d.awaitProblem("flow", "error", "is failing")
}

func TestARefusalSaysThatItsFileIsNewer(t *testing.T) {
	t.Parallel()
	var cfg *config.Config
	passwords, rules := filepath.Join(t.TempDir(), "p"), filepath.Join(t.TempDir(), "acl")
	d := start(t, func(c *config.Config) {
		cfg = c
		c.Listeners[0].PasswordFile = testenv.WriteFile(t, passwords, "")
		c.Listeners[0].ACLFile = testenv.WriteFile(t, rules, "topic a")
	})
	d.do("PUT", "/users", map[string]string{"file": passwords, "name": "a", "password": "b"}, nil)
	if all := d.problems("settings"); len(all) > 0 {
		t.Errorf("after the broker's own change: %v", all)
	}
	testenv.WriteFile(t, passwords, "# changed")
	testenv.WriteFile(t, rules, "topic other")
	// A login knows only what the last check of the files has found.
	d.awaitProblem("settings", "warning", passwords+" is newer than the last reload")
	d.awaitProblem("settings", "warning", rules+" is newer than the last reload")
	servertest.Connect(t, d.Addrs()[0],
		mqtt.Connect{Version: mqtt.V5, ClientID: "c", Username: "new", HasUsername: true})
	d.awaitProblem("refused", "warning", "newer than the last reload")
	d.connect("c").Publish("other", "x", 1)
	d.awaitProblem("denied", "warning", "newer than the last reload")
	d.awaitProblem("refused", "info", "unknown user") // it has got in since
	if err := d.Reload(cfg); err != nil || len(d.problems("settings")) > 0 {
		t.Errorf("after a reload: %v, %v", err, d.problems("settings"))
	}
}

func TestALoginLinkWorksOnceAndNotAfterAChange(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	ann := map[string]string{"name": "ann", "password": "long enough", "role": "admin"}
	d.do("POST", "/accounts", ann, nil)
	d.awaitProblem("settings", "warning", "lost at the next restart")
	var link struct {
		Token string `json:"token"`
	}
	login := func() error {
		return d.operator.Do(t.Context(), "POST", "/login/link", nil, link, nil)
	}
	if login() == nil {
		t.Error("an empty token works")
	}
	d.do("POST", "/login-link", nil, &link)
	if first, second := login(), login(); first != nil || second == nil {
		t.Errorf("first %v, then %v", first, second)
	}
	d.do("POST", "/login-link", nil, &link)
	d.do("PATCH", "/accounts", map[string]string{"password": "another one"}, nil, "name", "ann")
	if login() == nil {
		t.Error("it outlives the password")
	}
}

func TestAMovedLineIsNoChange(t *testing.T) {
	t.Parallel()
	text := "max_queued_messages 5\nlistener 0 " + testenv.ShortDir(t) + "/s"
	cfg, _ := config.Parse("f", strings.NewReader(text))
	next, _ := config.Parse("f", strings.NewReader("max_keepalive 9\n"+text))
	d := startWith(t, cfg, nil, nil)
	next.Admin = cfg.Admin
	d.ReadConfig = func() (*config.Config, error) { return next, nil }
	var diff struct{ Added []string }
	d.do("GET", "/config/diff", nil, &diff)
	if len(diff.Added) != 1 {
		t.Errorf("added: %q", diff.Added)
	}
}

func TestTheOwnHostNameIsKnownAndAnotherGetsAPage(t *testing.T) {
	t.Parallel()
	port := uint16(testenv.FreePort(t))
	d := start(t, func(cfg *config.Config) {
		cfg.Admin.Listeners = append(cfg.Admin.Listeners,
			config.Listener{Address: "127.0.0.1", Port: port, Protocol: config.AdminAPI})
	})
	for name, want := range map[string]string{
		host.Names()[0] + ".local": "ok", "a&b.example:80": "<pre>admin_host a&amp;b.example</pre>",
	} {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", d.ConsoleURL()+"/healthz", nil)
		r.Host, r.Header["Accept"] = name, []string{"text/html"}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(answer.Body)
		_ = answer.Body.Close()
		if !strings.HasSuffix(string(body), want+"\n") {
			t.Errorf("%s: %s", name, body)
		}
	}
}

func TestOnlyFiltersThatNeverMatchedGetAHint(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	d.do("POST", "/publish", map[string]any{"topic": "kept", "payload": "eA==", "retain": true},
		nil)
	c := d.connect("c")
	for _, filter := range []string{"a/b", "a/+", "$share/g/a/#", "A/b", "/a/#", "kept"} {
		c.Subscribe(filter, 0)
	}
	d.Broker().MatchingFilters("A/b") // a question is no message
	d.connect("p").Publish("a/b", "x", 1)
	var got api.ClientDetail
	d.do("GET", "/client", nil, &got, "id", "c")
	if !slices.Equal(got.Unmatched, []string{"/a/#", "A/b"}) {
		t.Errorf("unmatched: %q", got.Unmatched)
	}
}

func TestDenialsOnManyTopicsKeepTheirReason(t *testing.T) {
	t.Parallel()
	d := start(t, func(c *config.Config) {
		c.Listeners[0].ACLFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "acl"), "topic a")
	})
	c := d.connect("c")
	for i := range 10 {
		c.Publish(fmt.Sprint("no/", i), "x", 1)
	}
	if all := d.problems("denied"); len(all) != 1 || all[0].Count != 10 || all[0].Text == "" {
		t.Errorf("the problems are %+v", all)
	}
}
