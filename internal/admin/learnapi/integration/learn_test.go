package integration_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/admin/learnapi"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

func TestLearningSeesWhatSessionsHaveAndLastsAcrossARestart(t *testing.T) {
	t.Parallel()
	s := newSite(t, "delayed_messages true").run()
	s.do("PUT /streams/history", object{"filters": []string{"log/#"}}, nil)
	s.refuses("GET /rules/suggestion", nil, "nothing was recorded")
	door := login("door", "", "")
	door.Will = &mqtt.Will{Topic: "home/door/status", Retain: true}
	c := s.connect(door)
	c.Subscribe("$share/g/home/door/set", 1)
	c.Subscribe("$stream/history", 1)
	s.publish(c, "before")
	s.learn()
	s.publish(c, "$delayed/600/home/later")
	s.check(s.Shutdown(t.Context()))

	s.run()
	s.publish(s.connect(login("door", "", "")), "home/door/open")
	const selector = "anonymous=yes client=door topic="
	want := []string{
		"allow write " + selector + "home/door/open,home/later retain=no",
		"allow write " + selector + "home/door/status",
		"allow read " + selector + "home/door/set,log/#",
	}
	s.suggests(want...)
	s.do("PUT /rules/console", object{"text": s.suggestion()}, nil)
	c = s.connect(door)
	c.Subscribe("$share/g/home/door/set", 1)
	c.Subscribe("$stream/history", 1)
	s.publish(c, "$delayed/600/home/later")
	if code := c.Publish("home/window/open", "x", 1); code != mqtt.NotAuthorized {
		t.Errorf("another topic: %v", code)
	}
	s.suggests(want...) // What is denied is not learned.

	s.do("DELETE /rules/learning?forget=true", nil, nil)
	s.learn()
	if text := s.suggestion(); strings.Contains(text, "later") {
		t.Errorf("the record was not discarded:\n%s", text)
	}
}

func TestASessionThatIsAwayIsLearnedWhenItResumes(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	sleeper := login("sleeper", "ann", "x")
	sleeper.Properties.SetSessionExpiry(3600)
	s.connect(sleeper).Subscribe("wake/up", 1)
	s.check(s.Shutdown(t.Context()))
	s.run().learn()
	s.connect(sleeper).Ping()
	s.suggests("allow read user=ann topic=wake/up")
}

func TestLearningEndsByItself(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.do("POST /rules/learning", object{"seconds": 1}, nil)
	c, published := s.connect(login("a", "", "")), 0
	testenv.Until(t, "a new topic is not recorded", func() bool {
		published++
		name := fmt.Sprint("t", published, "x")
		s.publish(c, name)
		return !strings.Contains(s.suggestion(), name)
	})
	if state := s.learning().State; state != "ended" {
		t.Error(state)
	}
}

func TestMountPointsAndHTTPRequestsAreLearned(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	s := newSite(t, "mount_point site/", fmt.Sprint("listener ", port, " 127.0.0.1"),
		"protocol http_api", "http_topics true").run()
	s.learn()
	exercise := func() {
		s.publish(s.connect(login("a", "ann", "x")), "ann/temp")
		for _, request := range []string{"POST /topics/door/bell", "GET /api/v1/listeners"} {
			method, path, _ := strings.Cut(request, " ")
			r, err := http.NewRequestWithContext(t.Context(), method,
				fmt.Sprint("http://127.0.0.1:", port, path), nil)
			s.check(err)
			answer, err := http.DefaultClient.Do(r)
			s.check(err)
			s.check(answer.Body.Close())
			if answer.StatusCode >= http.StatusBadRequest {
				t.Errorf("%s: %s\n%s", request, answer.Status, s.suggestion())
			}
		}
	}
	exercise()
	text := s.suggestion()
	if !strings.Contains(text, "user=ann topic=site/%u/temp") {
		t.Error(text)
	}
	s.do("PUT /rules/console", object{"text": text}, nil)
	exercise()
}

func TestAFlowOfTheConsoleAndABridgeOfAnotherBrokerKeepWorking(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.do("PUT /flows/copy",
		object{"sql": "SELECT * FROM 'in/+'", "actions": []object{{"topic": "out"}}}, nil)
	s.learn()
	exercise := func() {
		const state = "$SYS/broker/connection/edge/state"
		bridge := mqtt.Connect{
			Version: mqtt.V311, Bridge: true, ClientID: "edge", CleanStart: true,
			Will: &mqtt.Will{Topic: state, Payload: []byte("0"), Retain: true},
		}
		edge, reader := s.connect(bridge), s.connect(login("reader", "", ""))
		reader.Subscribe(state, 0)
		reader.Subscribe("out", 0)
		edge.Publish(state, "1", 1)
		edge.Publish("in/a", "{}", 1)
		for awaited := map[string]bool{state: true, "out": true}; len(awaited) > 0; {
			delete(awaited, string(reader.Message().Topic))
		}
	}
	exercise()
	if left := s.learning().MissingLogins; len(left) != 2 {
		t.Errorf("the flow needs no login: %+v", left)
	}
	s.do("PUT /rules/console", object{"text": s.suggestion()}, nil)
	exercise()
	var events struct{ Items []timeline.Event }
	s.do("GET /timeline?event=denied", nil, &events)
	if len(events.Items) > 0 {
		t.Errorf("%+v\n%s", events.Items, s.suggestion())
	}
}

func TestATrialReportsAndEnforcesNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	c := s.connect(login("a", "ann", "x"))
	c.Subscribe("news", 1)
	s.refuses("POST /rules/trial", object{"text": "allow nonsense"}, "line 1: expected actions")
	s.refuses("POST /rules/trial", object{"text": " "}, "expected rules")
	s.do("POST /rules/trial", object{"text": "deny write topic=safe\nallow write topic=#"}, nil)
	for _, name := range []string{"safe", "safe", "fine"} {
		s.publish(c, name)
	}
	var events struct{ Items []timeline.Event }
	s.do("GET /timeline?event=would_deny&cause=publish", nil, &events)
	if e := events.Items; len(e) != 1 || e[0].Count != 2 || e[0].Topic != "safe" ||
		e[0].Reason != "(trial):1: deny write topic=safe" {
		t.Errorf("%+v", e)
	}
	s.check(s.Shutdown(t.Context()))
	status := s.run().trial()
	if status.State != "running" || status.String() != "2 requests of 1 client" {
		t.Errorf("%+v", status)
	}
	s.do("DELETE /rules/trial", nil, nil)
	s.publish(s.connect(login("b", "", "")), "safe")
	status = s.trial()
	if status.State != "ended" || status.Requests != 2 {
		t.Errorf("%+v", status)
	}
}

func TestPreviewsAndUnusedLines(t *testing.T) {
	t.Parallel()
	s := newSite(t, "acl_file DIR/acl")
	file := filepath.Join(s.config.Dir, "acl")
	testenv.WriteFile(t, file, "topic write a\ntopic read b/#\ntopic write old\n")
	s.run().learn()
	s.ReadConfig = func() (*config.Config, error) { return s.config.TryParse() }
	c := s.connect(login("one", "", ""))
	s.publish(c, "a")
	c.Subscribe("b/+", 0)
	s.publish(s.connect(login("two", "", "")), "a")

	var unused learnapi.UnusedRules
	s.do("GET /rules/unused", nil, &unused)
	if len(unused.Items) != 1 || unused.Items[0].Text != "topic write old" {
		t.Errorf("%+v", unused)
	}
	var impact api.RulesImpact
	s.do("POST /rules/impact", object{"text": "allow write topic=a"}, &impact)
	if impact.String() != "1 request of 1 client" || impact.Denials[0].Topic != "b/+" {
		t.Errorf("%+v", impact)
	}
	testenv.WriteFile(t, file, "topic write old\n")
	var diff struct{ Impact api.RulesImpact }
	s.do("GET /config/diff", nil, &diff)
	if diff.Impact.String() != "3 requests of 2 clients" {
		t.Errorf("%+v", diff)
	}
}

func TestLoginsAreCreatedOnlyIfNobodyIsLockedOut(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	s.connect(login("", "ann", "secret"))
	s.connect(login("b", "bob", "other"))
	s.connect(login("c", "", ""))
	if status := s.learning(); status.WithoutLogin != 3 {
		t.Errorf("%+v", status)
	}
	users := func(logins ...learnapi.Login) object { return object{"users": logins} }
	ann := learnapi.Login{Name: "ann", Password: "secret"}
	s.refuses("POST /rules/logins", users(ann), `"bob" is in use`)
	s.refuses("POST /rules/logins", users(ann, learnapi.Login{Name: "bob", Password: "typo"}),
		`"bob" sends another password`)
	var checks struct{ Items []learnapi.LoginCheck }
	s.do("POST /rules/logins/check", users(ann), &checks)
	if checks.Items[0].Same != 1 {
		t.Errorf("%+v", checks)
	}
	s.do("POST /rules/logins", users(ann, learnapi.Login{Name: "bob", Password: "other"}), nil)
	s.connect(login("", "ann", "secret"))
	s.connect(login("b", "bob", "other"))
	if left := s.learning().MissingLogins; len(left) != 1 || left[0].Name != "c" {
		t.Errorf("%+v", left)
	}
	if _, ack := servertest.Connect(t, s.Addrs()[0], login("x", "ann", "wrong")); ack.Reason == 0 {
		t.Error("a wrong password is accepted")
	}
}

// operatorOf returns the site as the operator of a new tenant sees it. The tenant has the user ann.
func (s *site) operatorOf(tenant string) *site {
	s.Helper()
	s.do("POST /tenants", object{"name": tenant}, nil)
	s.do("PUT /tenants/"+tenant+"/users/ann", object{"password": "x"}, nil)
	var key struct{ Secret string }
	s.do("POST /keys",
		object{"name": tenant, "tenant": tenant, "scopes": []string{"access:*"}}, &key)
	admin, err := client.New(client.Options{Socket: s.config.AdminSocket, Key: key.Secret})
	s.check(err)
	return &site{TB: s.TB, Node: &uniotest.Node{Server: s.Server, Admin: admin}, config: s.config}
}

func TestTheOperatorsOfATenantGetOnlyItsClients(t *testing.T) {
	t.Parallel()
	s := newSite(t, "tenant_from user:@").run()
	a, b := s.operatorOf("a"), s.operatorOf("b")
	s.learn()
	a.learn()
	a.do("POST /rules/trial", object{"text": "allow write topic=of/a"}, nil)
	ofA, ofB := s.connect(login("1", "ann@a", "x")), s.connect(login("1", "ann@b", "x"))
	s.publish(ofA, "of/a")
	s.publish(ofB, "of/b")
	a.suggests("allow write user=ann topic=of/a retain=no")
	// This tenant has no record of its own, and sees its part of the broker's.
	b.suggests("allow write user=ann topic=of/b retain=no")
	s.publish(ofA, "more")
	if own, other := a.trial(), b.trial(); own.Requests != 1 || other.State != "off" {
		t.Errorf("%+v\n%+v", own, other)
	}
	b.refuses("DELETE /rules/learning?forget=true", nil, "the broker's operators have started")
	a.do("DELETE /rules/learning?forget=true", nil, nil)
	a.refuses("POST /rules/logins/check", object{"users": []object{{"name": "x", "password": "x"}}},
		"not available")
	s.suggests("allow write tenant=a user=ann topic=more,of/a retain=no",
		"allow write tenant=b user=ann topic=of/b retain=no")
	s.do("PUT /rules/console", object{"text": s.suggestion()}, nil)
	s.publish(ofB, "of/b")
}

func TestAClusterLearnsAsOneAndNamesAMissingNode(t *testing.T) {
	t.Parallel()
	members := nodetest.NewCluster(t)
	var nodes []*site
	for range 3 {
		s := newSite(t)
		members.Add(t, s.config)
		nodes = append(nodes, s.run())
	}
	nodetest.AwaitCopies(t, nodes[0].Admin, len(nodes))
	nodes[1].learn()
	nodes[2].do("POST /rules/trial", object{"text": "default deny"}, nil)
	for i, s := range nodes {
		testenv.Until(t, "the node has the plans",
			func() bool { return s.trial().State == "running" })
		p := login(fmt.Sprint("d", i), "", "")
		p.CleanStart = true
		s.publish(s.connect(p), "dev/"+p.ClientID)
	}
	nodes[0].suggests("group learned-1 anonymous=yes client=d0,d1,d2",
		"allow write group=learned-1 topic=dev/%c retain=no")
	if status := nodes[0].trial(); status.String() != "3 requests of 3 clients" {
		t.Errorf("%+v", status)
	}
	nodes[2].check(nodes[2].Shutdown(t.Context()))
	if text := nodes[0].suggestion(); !strings.Contains(text, "these nodes have not answered") ||
		len(nodes[1].learning().Missing) != 1 {
		t.Error(text)
	}
}
