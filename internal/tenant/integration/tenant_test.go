package integration_test

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/internal/tenant/usage"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestOnlyARuleThatNamesTheTenantsReachesThem(t *testing.T) {
	t.Parallel()
	for option, text := range map[string]string{
		"rules_file": "allow read,write user=backend topic=$tenant/#\nallow read,write user=all topic=#\ndefault allow",
		"acl_file": "pattern #\npattern $x/#\nuser backend\ntopic $tenant/#\nuser all\ntopic #\n" +
			"user $tenant\npattern %u/#",
	} {
		s := newSite(t, "allow_anonymous true", option+" DIR/rules")
		s.file("rules", text)
		s.run()
		s.add("a")
		ann := s.connect("a", "x")
		ann.Subscribe("#", 1)
		backend := s.at(0, login("x", "backend", ""), mqtt.Success)
		backend.Subscribe("$tenant/+/up", 1)
		for _, user := range []string{"", "all", "$tenant"} {
			c := s.at(0, login("y"+user, user, ""), mqtt.Success)
			c.Subscribe("#", 1)
			for _, filter := range []string{"$tenant/#", "$tenant/a/up", "$share/g/$tenant/a/up"} {
				code, err := c.TrySubscribe(filter, 1)
				s.check(err)
				s.equal(option+": "+filter, code, mqtt.NotAuthorized)
			}
			s.equal("publish", c.Publish("$tenant/a/down", "no", 1), mqtt.NotAuthorized)
			defer s.gets(c)
		}
		ann.Publish("up", "1", 1)
		s.gets(ann, "up=1")
		s.gets(backend, "$tenant/a/up=1")
		backend.Publish("$tenant/a/down", "2", 1)
		ann.Publish("$x/hidden", "3", 1)
		s.gets(ann, "down=2")
		for _, topic := range []string{
			"$SYS/x", "$SYS/broker/connection/x/state", "$CONTROL/broker/v1",
		} {
			s.equal(topic, ann.Publish(topic, "no", 1), mqtt.NotAuthorized)
		}
	}
}

func TestTheRulesOfBrokerAndTenantMustBothAllow(t *testing.T) {
	t.Parallel()
	s := newSite(t, "rules_file DIR/rules")
	s.file("rules", "deny write tenant=a topic=broker\nallow read,write tenant=* topic=#")
	s.run()
	s.add("a")
	s.add("b")
	a, b := s.connect("a", "x"), s.connect("b", "x")
	a.Subscribe("own", 1)
	s.do("PUT", "/tenants/a/rules", object{"rules": "\ufeffdeny read,write topic=own\r\ndefault allow\r\n"}, nil)
	s.refuses("PUT", "/tenants/a/rules", object{"rules": "default allow\nlimit messages=x"},
		"(rules of a):2")
	s.refuses("PATCH", "/tenants/a", object{"limits": "# x\ndefault allow"}, "(limits of a):2")
	for _, topic := range []string{"broker", "own"} {
		s.equal(topic, a.Publish(topic, "", 1), mqtt.NotAuthorized)
		s.equal(topic, b.Publish(topic, "", 1), mqtt.NoMatchingSubscribers)
	}
	answer, err := s.Explain(unio.Question{Action: "publish", Topic: "own", Username: "ann@a"})
	s.check(err)
	if answer.Allow || answer.Tenant != "a" || answer.Files[1].Rule.File != "(rules of a)" {
		t.Errorf("%+v", answer)
	}
	s.do("PUT", "/tenants/a/rules", object{"rules": ""}, nil)
	s.equal("the subscription has ended", a.Publish("own", "", 1), mqtt.NoMatchingSubscribers)

	// A retained message is checked again with the tenant of its publisher, who has left.
	s.retain(a, "kept", "1")
	s.restart()
	reader := s.connect("a", "reader")
	reader.Subscribe("#", 1)
	s.gets(reader, "kept=1")
	s.do("PUT", "/tenants/a/rules", object{"rules": "deny connect client=reader"}, nil)
	s.ends(reader, mqtt.NotAuthorized)
}

func TestTheLimitsOfATenantReplaceThoseOfTheBroker(t *testing.T) {
	t.Parallel()
	s := newSite(t, "rules_file DIR/rules")
	s.file("rules", "default allow\nlimit per=tenant connections=1")
	s.run()
	s.add("a")
	s.add("b")
	s.do("PATCH", "/tenants/a", object{"limits": "limit per=tenant connections=2"}, nil)
	s.do("PUT", "/tenants/b/rules",
		object{"rules": "default allow\nlimit per=tenant connections=9"}, nil)
	s.connect("a", "1")
	s.connect("a", "2")
	s.at(0, login("3", "ann@a", "a"), mqtt.QuotaExceeded)
	s.connect("b", "1")
	s.at(0, login("2", "ann@b", "b"), mqtt.QuotaExceeded)
}

func TestASuspendedTenantKeepsItsData(t *testing.T) {
	t.Parallel()
	s := start(t)
	reader, other := s.connect("a", "reader"), s.connect("b", "reader")
	reader.Subscribe("t", 1)
	s.connect("a", "writer").Publish("t", "1", 1)
	reader.Message() // and not acknowledged
	s.do("PATCH", "/tenants/a", object{"state": "suspended"}, nil)
	s.ends(reader, mqtt.AdministrativeAction)
	s.gets(other)
	s.restart()
	s.at(0, login("reader", "ann@a", "a"), mqtt.NotAuthorized)
	s.do("PATCH", "/tenants/a", object{"state": "active"}, nil)
	s.gets(s.connect("a", "reader"), "t=1")
}

func TestADeletedTenantLeavesNothingToTheNextOne(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		s := start(t)
		s.do("PUT", "/tenants/a/users/bob", object{"password": "p"}, nil)
		for _, name := range []string{"a", "b"} {
			p := login("x", "ann@"+name, name)
			p.Will = &mqtt.Will{Topic: "will", Payload: []byte("w"), QoS: 1, Retain: true}
			p.Will.Properties.SetWillDelay(3600)
			c := s.at(0, p, mqtt.Success)
			for i := range 300 {
				s.retain(c, fmt.Sprint("many/", i), "old")
			}
			s.retain(c, "$x", "old")
			c.Subscribe("t", 1)
		}
		s.do("DELETE", "/tenants/a", nil, nil)
		if restart {
			s.restart()
		}
		testenv.Eventually(t,
			func() error { return s.try("POST", "/tenants", object{"name": "a"}, nil) })
		s.at(0, login("x", "bob@a", "p"), mqtt.NotAuthorized)
		var users tenant.UsersOfTenant
		s.do("GET", "/tenants/a/users", nil, &users)
		s.equal("users", len(users.Items), 0)
		s.do("PUT", "/tenants/a/users/ann", object{"password": "a"}, nil)
		c, ack := servertest.Connect(t, s.Addrs()[0], login("x", "ann@a", "a"))
		s.equal("session present", ack.SessionPresent, false)
		c.Subscribe("#", 1)
		c.Subscribe("$x", 1)
		s.gets(c)
		other := s.connect("b", "y")
		other.Subscribe("$x", 1)
		s.gets(other, "$x=old")
	}
}

func TestATenantHasItsOwnSys(t *testing.T) {
	t.Parallel()
	s := start(t, "sys_interval 3600")
	s.connect("b", "1").Publish("t", "other", 1)
	s.connect("a", "1").Publish("t", "123", 1)
	c := s.connect("a", "2")
	c.Subscribe("$SYS/#", 0)
	s.gets(c, "$SYS/broker/clients/connected=2", "$SYS/broker/publish/messages/received=1",
		"$SYS/broker/publish/bytes/received=3", "$SYS/broker/publish/messages/sent=3",
		"$SYS/broker/publish/bytes/sent=4")
}

func TestUsageEqualsWhatTheClientsHaveCounted(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("-1")
	s.connect("-1", "x")
	for range 2 {
		reader, writer := s.connect("a", "reader"), s.connect("a", "writer")
		reader.Subscribe("t", 1)
		for range 5 {
			writer.Publish("t", "12345", 1)
			writer.Publish("nobody", "1", 1)
			s.gets(reader, "t=12345")
			s.do("GET", "/usage", nil, nil) // which stores the totals once more
		}
		s.connect("b", "writer").Publish("t", "1", 1)
		s.restart()
	}
	var report tenant.UsageReport
	s.do("GET", "/usage?tenant=a&by=hour", nil, &report)
	var sum usage.Figures
	for _, u := range report.Items { // an hour may have ended
		sum.MessagesIn, sum.BytesIn = sum.MessagesIn+u.MessagesIn, sum.BytesIn+u.BytesIn
		sum.MessagesOut, sum.BytesOut = sum.MessagesOut+u.MessagesOut, sum.BytesOut+u.BytesOut
		sum.PeakConnections = max(sum.PeakConnections, u.PeakConnections)
	}
	s.equal("usage", sum,
		usage.Figures{
			MessagesIn: 20, BytesIn: 60, MessagesOut: 10, BytesOut: 50,
			PeakConnections: 2,
		})
	s.do("GET", "/usage?to=2020-01-01", nil, &report)
	s.equal("rows of long ago", len(report.Items), 0)
	s.refuses("GET", "/usage?from=yesterday", nil, "expected a day")

	answer, err := s.Admin.Open(t.Context(), "GET", "/usage", url.Values{"format": {"csv"}}, nil)
	s.check(err)
	defer answer.Close()
	text, err := io.ReadAll(answer)
	s.check(err)
	if lines := strings.Split(string(text), "\n"); !strings.HasPrefix(lines[0], "tenant,time,") ||
		!strings.HasPrefix(lines[1], "'-1,") {
		t.Errorf("%s", text)
	}
}

func TestTenantsAreListedInPages(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("ab")
	s.refuses("POST", "/tenants", object{"name": "a"}, "exists")
	s.refuses("POST", "/tenants", object{"name": "a/b"}, "a-z")
	s.refuses("PUT", "/tenants/c/users/ann", object{"password": "p"}, "no such tenant")
	for query, want := range map[string]string{
		"limit=2": "a ab >ab", "limit=2&after=ab": "b >", "prefix=a": "a ab >",
	} {
		var page tenant.TenantPage
		s.do("GET", "/tenants?"+query, nil, &page)
		var got []string
		for _, x := range page.Items {
			got = append(got, x.Name)
		}
		s.equal(query, strings.Join(append(got, ">"+page.Next), " "), want)
	}
}

func TestANewTenantOfAnOldNameHasItsOwnRate(t *testing.T) {
	t.Parallel()
	s := start(t)
	for range 2 {
		s.do("PATCH", "/tenants/a", object{"limits": "limit per=tenant messages=1/d over=refuse"},
			nil)
		c := s.connect("a", "c")
		s.equal("the first refused", c.Publish("t", "x", 1).Failed(), false)
		s.equal("the second", c.Publish("t", "x", 1), mqtt.QuotaExceeded)
		s.do("DELETE", "/tenants/a", nil, nil)
		testenv.Until(t, "a is gone", func() bool {
			return s.try("GET", "/tenants/a", nil, nil) != nil
		})
		s.add("a")
	}
}

func TestASessionFromBeforeARestartAlwaysFits(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do("PATCH", "/tenants/a", object{"limits": "limit per=tenant sessions=1"}, nil)
	s.connect("a", "old")
	s.restart()
	s.connect("a", "new")
	s.connect("a", "old")
	s.at(0, login("third", "ann@a", "a"), mqtt.QuotaExceeded)
}

func TestNoClientGetsAnEmptyTopic(t *testing.T) {
	t.Parallel()
	s := newSite(t, "allow_anonymous true", "rules_file DIR/rules", "listener 0 DIR/mounted",
		"mount_point m/")
	s.file("rules", "default allow\nallow write tenant!=* topic=$tenant/#")
	s.run()
	s.add("a")
	backend := s.at(0, login("backend", "", ""), mqtt.Success)
	for c, topics := range map[*servertest.Client][]string{
		s.connect("a", "c"):                       {"$tenant/a", "$tenant/a/", "$tenant/a/t"},
		s.at(1, login("c", "", ""), mqtt.Success): {"m/", "m/t"},
	} {
		c.Subscribe("#", 1)
		c.Subscribe("$share/g/#", 1)
		for _, topic := range topics {
			s.retain(backend, topic, "x")
		}
		s.gets(c, "t=x", "t=x")
		c.Subscribe("#", 1)
		s.gets(c, "t=x")
	}
}

func TestANewTenantGetsNothingThatWasRetainedBeforeIt(t *testing.T) {
	t.Parallel()
	s := newSite(t, "allow_anonymous true", "rules_file DIR/rules")
	s.file("rules", "default allow\nallow write tenant!=* topic=$tenant/#")
	s.run()
	backend := s.at(0, login("backend", "", ""), mqtt.Success)
	s.retain(backend, "$tenant/a/old", "x")
	s.add("a")
	s.retain(backend, "$tenant/a/new", "x")
	c := s.connect("a", "c")
	c.Subscribe("#", 1)
	s.gets(c, "new=x")
}

func TestAStopIsPublishedAsPresence(t *testing.T) {
	t.Parallel()
	s := start(t, "presence true")
	watcher := s.connect("a", "watcher")
	watcher.Subscribe("$SYS/broker/connection/client/lamp/state", 1)
	watcher.Subscribe("$SYS/brokers/+/clients/lamp/disconnected", 1)
	s.connect("a", "lamp")
	s.gets(watcher, "$SYS/broker/connection/client/lamp/state=1")
	s.restart()
	watcher = s.connect("a", "watcher")
	s.equal("the state", string(watcher.Message().Payload), "0")
	s.equal("the event", string(watcher.Message().Topic),
		"$SYS/brokers/unio/clients/lamp/disconnected")
}

func TestRulesOfATenantApplyToWhatAbsentClientsHaveLeft(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		s := start(t)
		w := s.connect("a", "watcher")
		w.Subscribe("+/will", 1)
		s.check(w.Close())
		for _, id := range []string{"secret", "open"} {
			p := login(id, "ann@a", "a")
			p.Will = &mqtt.Will{Topic: id + "/will", Payload: []byte("w"), QoS: 1}
			p.Will.Properties.SetWillDelay(3600)
			c := s.at(0, p, mqtt.Success)
			s.retain(c, id+"/state", "r")
			s.check(c.Close())
		}
		testenv.Until(t, "all have left", func() bool {
			return s.Broker().Stats().Connections == 0
		})
		s.do("PUT", "/tenants/a/rules", object{"rules": "default allow\ndeny write topic=secret/#"},
			nil)
		if restart {
			s.restart()
		}
		for _, id := range []string{"secret", "open"} { // the end of a session publishes its will
			p := login(id, "ann@a", "a")
			p.CleanStart = true
			s.at(0, p, mqtt.Success)
		}
		testenv.Until(t, "a will is dropped", func() bool {
			return s.Broker().Stats().Dropped[broker.DropUnauthorized] == 1
		})
		w = s.connect("a", "watcher")
		s.gets(w, "open/will=w")
		s.restart()
		w = s.connect("a", "reader")
		w.Subscribe("+/state", 0)
		s.gets(w, "open/state=r")
	}
}

func TestRulesOfTheConsoleAreInForceBeforeStoredWills(t *testing.T) {
	t.Parallel()
	s := newSite(t, "allow_anonymous true")
	s.run()
	p := login("lamp", "", "")
	p.Will = &mqtt.Will{Topic: "secret", Payload: []byte("w"), QoS: 1}
	p.Will.Properties.SetWillDelay(1)
	s.at(0, p, mqtt.Success)
	s.do("PUT", "/rules/console", object{"text": "default allow\ndeny write topic=secret"}, nil)
	s.check(s.Shutdown(s.Context()))
	due := time.Now().Add(time.Second)
	testenv.Until(t, "the will is due", func() bool { return time.Now().After(due) })
	s.run()
	testenv.Until(t, "the will is dropped", func() bool {
		return s.Broker().Stats().Dropped[broker.DropUnauthorized] == 1
	})
}

func TestExplainDeniesWhatTheBrokerReserves(t *testing.T) {
	t.Parallel()
	s := start(t, "presence true", "listener 0 DIR/rooms", "tenant_from user:@",
		"tenant_create true")
	s.at(1, login("x", "joe@room", "x"), mqtt.Success)
	for question, want := range map[string]bool{
		"ann@a t": true, "ann@a $events/client/connected": false, "joe@room t": false,
		"ann@a $SYS/broker/connection/b/state": false,
	} {
		user, topic, _ := strings.Cut(question, " ")
		var answer struct{ Allow bool }
		s.do("GET", "/explain?"+url.Values{
			"action": {"publish"}, "client": {"c"}, "user": {user}, "topic": {topic},
			"listener": {s.config.Socket},
		}.Encode(), nil, &answer)
		s.equal(question, answer.Allow, want)
	}
}
