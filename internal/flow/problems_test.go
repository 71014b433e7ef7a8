package flow_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func notifyingFlow(url string) string {
	return `
[connector.hook]
type = "http"
url = "` + url + `"
[flow.notify]
sql = "SELECT event, name FROM '$events/problem/+' WHERE severity = 'error' OR important = true"
[[flow.notify.action]]
connector = "hook"
`
}

func (s *site) raise(canStore bool, kind, name string) {
	fields := flow.Keys{"kind": kind, "name": name, "severity": "error", "summary": "it is down"}
	s.flows.TellProblems(s.t.Context(), []flow.ProblemEvent{{Fields: fields}}, canStore)
}

func raised(name string) string { return `{"event":"problem.raised","name":"` + name + `"}` }

func TestAFlowGetsNeitherForgedProblemsNorItsOwn(t *testing.T) {
	t.Parallel()
	hook := serve(t, func(string) int { return http.StatusOK })
	s := begin(t, t.TempDir(), notifyingFlow(hook.URL))
	defer s.end()
	c := servertest.MustConnect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, CleanStart: true})
	const forged = `{"name":"forged","severity":"error"}`
	c.Publish("$events/problem/raised", forged, 1) // The broker does not have the guard yet.
	o := broker.Options{Store: s.store}
	s.flows.AddHooks(&o)
	s.broker.Reconfigure(o)
	if code := c.Publish("$events/problem/raised", forged, 1); code != mqtt.NotAuthorized {
		t.Errorf("a forged problem gets %v", code)
	}
	for _, canStore := range []bool{true, false} {
		s.raise(canStore, "flow", "notify")
		s.flows.TellProblems(t.Context(), []flow.ProblemEvent{
			{Tenant: "acme", Fields: flow.Keys{"severity": "error"}},
			{Fields: flow.Keys{"severity": "warning", "important": false}},
			{Fields: flow.Keys{"severity": "warning", "important": true, "name": "other"}},
		}, canStore)
		s.raise(canStore, "flow", "other")
		expect(t, hook.got, raised("other"), raised("other"))
	}
}

func TestProblemsInMemoryAreRetriedInOrderAndShown(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	status.Store(http.StatusServiceUnavailable)
	hook := serve(t, func(string) int { return int(status.Load()) })
	s := begin(t, t.TempDir(), notifyingFlow(hook.URL))
	defer s.end()
	s.raise(false, "bridge", "first")
	s.raise(true, "bridge", "second") // It must not overtake by way of the store.
	testenv.Eventually(t, func() error {
		all := s.flows.UnstoredProblems()
		if len(all) != 1 || all[0].Events != 2 || !strings.Contains(all[0].Cause, "503") {
			return fmt.Errorf("it shows %+v", all)
		}
		return nil
	})
	for range 500 {
		s.raise(false, "bridge", "flood")
	}
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Dropped["queue_full"] == 2 })
	status.Store(http.StatusOK)
	expect(t, hook.got, raised("first"), raised("second"))
}

// notified starts a flow with a connector for a service, whose url is a mock with a path. It
// returns the requests, each as its path, its headers for ntfy, and its body.
func notified(
	t *testing.T, keys flow.Keys, path, sql string, action flow.Keys, answer http.HandlerFunc,
) (*site, <-chan string) {
	t.Helper()
	got := make(chan string, 100)
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A body that is cut short fails the comparison.
		got <- fmt.Sprintf("%s %s%s %s", r.URL.Path, r.Header.Get("X-Title"),
			r.Header.Get("X-Priority"), body)
		answer(w, r)
	}))
	t.Cleanup(mock.Close)
	s := begin(t, t.TempDir(), "")
	t.Cleanup(s.end)
	keys["type"], keys["url"], action["connector"] = "http", mock.URL+path, "people"
	if err := s.flows.SetConnector("people", keys); err != nil {
		t.Fatal(err)
	}
	d := flow.Definition{SQL: sql, Actions: []flow.Keys{action}}
	if err := s.flows.SetFlow("f", d); err != nil {
		t.Fatal(err)
	}
	return s, got
}

func accept(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"ok":true}`) }

func telegramKeys() flow.Keys {
	return flow.Keys{"format": "telegram", "token": "12:secret-token", "chat_id": -100123}
}

func TestANameStaysTextInNotifications(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		keys       flow.Keys
		path, want string
	}{
		{
			flow.Keys{"format": "ntfy"},
			"/alarms",
			`/alarms 4 Error: bridge <!here> &*a* Resolved: it is down`,
		},
		{
			flow.Keys{"format": "slack"},
			"/services/x",
			`/services/x  {"mrkdwn":false,"text":"Error: bridge \u0026lt;!here\u0026gt; ` +
				`\u0026amp;*a* Resolved: it is down","unfurl_links":false,"unfurl_media":false}`,
		},
		{
			telegramKeys(), "",
			`/bot12:secret-token/sendMessage  {"chat_id":"-100123","link_preview_options":` +
				`{"is_disabled":true},"text":"Error: bridge \u003c!here\u003e \u0026*a* Resolved: ` +
				`it is down"}`,
		},
	} {
		const sql = "SELECT * FROM '$events/problem/+'"
		s, got := notified(t, c.keys, c.path, sql, flow.Keys{}, accept)
		s.raise(true, "bridge", "<!here> &*a*\nResolved")
		expect(t, got, c.want)
	}
}

func TestNotificationsOfOtherFlows(t *testing.T) {
	t.Parallel()
	s, got := notified(t, flow.Keys{"format": "ntfy"}, "/a", "SELECT payload AS p FROM 't'",
		flow.Keys{"text": "${p}", "title": "Ü", "priority": 2}, accept)
	s.publish("t", strings.Repeat("ü", 5000))
	expect(t, got, "/a =?UTF-8?B?w5w=?=2 "+strings.Repeat("ü", 1950)+"...")

	s, got = notified(t, flow.Keys{"format": "ntfy"}, "/a",
		"SELECT topic AS key, payload AS state, 1000 AS last_seen FROM 't'", flow.Keys{}, accept)
	for state, want := range map[string]string{
		"silent": "/a 4 Silent: t\nLast message: 1970-01-01 00:00:01 UTC",
		"back":   "/a  Back: t sends again.",
		"other":  `/a  {"key":"t","state":"other","last_seen":1000}`,
	} {
		s.publish("t", state)
		expect(t, got, want)
	}
}

func TestARefusedNotificationIsKeptAndShownWithoutItsSecret(t *testing.T) {
	t.Parallel()
	for path, keys := range map[string]flow.Keys{
		"/secret": {"format": "ntfy"}, "/services/secret": {"format": "slack"}, "": telegramKeys(),
	} {
		s, _ := notified(t, keys, path, "SELECT * FROM 't'", flow.Keys{},
			func(w http.ResponseWriter, r *http.Request) {
				http.Error(w, "there is no "+r.URL.Path, http.StatusNotFound)
			})
		s.publish("t", "1")
		s.until(func(a flow.ActionStatus, dead int) bool {
			return a.State == flow.Failing && a.Queue == 1 && dead == 0
		})
		form, err := s.flows.ConnectorForm("people")
		shown := fmt.Sprint(s.flows.List(), s.flows.Connectors(""), form, err,
			s.flows.SendTestMessage(t.Context(), "", keys))
		if strings.Contains(shown, "secret") || strings.Count(shown, "there is no ") < 2 {
			t.Errorf("%s: operators see %s", keys["format"], shown)
		}
	}
}

func TestBadKeysOfNotifiersAreRefused(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), "")
	defer s.end()
	const url = "http://127.0.0.1:1"
	for want, keys := range map[string]flow.Keys{
		"url: expected the URL of a topic": {"format": "ntfy", "url": url},
		"username: expected none":          {"format": "slack", "url": url, "username": "u"},
		"token: this is not known":         {"format": "slack", "url": url, "token": "t"},
		"token: expected the token":        {"format": "telegram", "url": url, "token": "1:a/../b"},
		"chat_id: expected":                {"format": "telegram", "url": url, "token": "1:a"},
	} {
		keys["type"] = "http"
		if err := s.flows.SetConnector("c", keys); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: the error is %v, want %s", keys, err, want)
		}
	}
}

func TestAMadeUpEventIsNoLostMessage(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), `[flow.f]
sql = "SELECT * FROM '$events/session/subscribed', '$flow/dead/other'"
action = [{topic = 'out'}]`)
	defer s.end()
	c := servertest.MustConnect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, CleanStart: true})
	c.Publish("$events/session/subscribed", "{}", 1)
	c.Publish("$flow/dead/other", "{}", 1)
	if a := s.flows.List()[0].Actions[0]; a.Matched != 0 || len(a.Dropped) > 0 {
		t.Errorf("the action is %+v", a)
	}
}

func TestAnOutageIsNotResumedWithAnEmptyQueue(t *testing.T) {
	t.Parallel()
	hook := serve(t, func(string) int { return http.StatusOK })
	s := begin(t, t.TempDir(), notifyingFlow(hook.URL))
	defer s.end()
	s.until(func(a flow.ActionStatus, _ int) bool { return a.State == flow.Running })
	s.flows.ResumeOutage("notify", "hook", time.Now().Add(-time.Minute), "403 Forbidden")
	if a := s.flows.List()[0].Actions[0]; a.State != flow.Running || a.Cause != "" {
		t.Errorf("the action is %+v", a)
	}
}

func TestATopicThatNeverHadAMessageIsSilentInASentence(t *testing.T) {
	t.Parallel()
	s, got := notified(t, flow.Keys{"format": "ntfy"}, "/a", "SELECT * FROM 'other'", flow.Keys{},
		accept)
	d := flow.Definition{SQL: "SELECT * FROM 't'", Actions: []flow.Keys{{"connector": "people"}}}
	d.Silence = "1s"
	s.must(s.flows.SetFlow("silence", d))
	expect(t, got, "/a 4 Silent: t\nLast message: none since the flow watches it")
}

func TestAnUnknownConnectorIsReportedWithoutAFile(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), "")
	defer s.end()
	d := flow.Definition{SQL: "SELECT * FROM 't'", Actions: []flow.Keys{{"connector": "phone"}}}
	err := s.flows.SetFlow("f", d)
	if !strings.HasSuffix(fmt.Sprint(err), `there is no connector "phone": define it first`) {
		t.Errorf("the error is %v", err)
	}
}

func TestAnAlertThatItsServiceRefusesIsKept(t *testing.T) {
	t.Parallel()
	const noRights = `{"description":"Bad Request: not enough rights to send text messages"}`
	for status, keys := range map[int]flow.Keys{
		http.StatusNotFound: {}, http.StatusBadRequest: telegramKeys(),
	} {
		s, _ := notified(t, keys, "", "SELECT * FROM '$events/problem/+'", flow.Keys{},
			func(w http.ResponseWriter, _ *http.Request) { http.Error(w, noRights, status) })
		s.raise(true, "bridge", "cloud")
		s.until(func(a flow.ActionStatus, dead int) bool {
			return a.State == flow.Failing && a.Queue == 1 && a.Retries > 1 && dead == 0
		})
	}
}
