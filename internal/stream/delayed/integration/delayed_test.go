package integration_test

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func TestMessagesComeWhenTheyAreDueAndInOrder(t *testing.T) {
	s := start(t, open())
	sub, pub := s.subscriber(), s.connect(0, hello("pub"))
	sub.Subscribe("$delayed/#", 1)
	sub.Subscribe("$CONTROL/#", 1)
	sub.Subscribe("$share/g/$CONTROL/#", 1)
	began := time.Now()
	send(t, pub, "$delayed/1/a", "last", "")
	past := began.Unix() - 100
	for qos := range byte(3) {
		pub.Publish(fmt.Sprintf("$delayed/%d/b", past), fmt.Sprint(qos), qos)
	}
	old := s.connect(0, mqtt.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
	old.Publish("$delayed/3600/c", "later", 1)
	var got []string
	for range 4 {
		p := sub.Message()
		sub.Acknowledge(p)
		got = append(got, string(p.Topic)+"="+string(p.Payload))
	}
	if time.Since(began) < time.Second {
		t.Error("a message has come early")
	}
	// On a slow machine the first message is due before the others are sent.
	got = slices.DeleteFunc(got, func(m string) bool { return m == "a=last" })
	if fmt.Sprint(got) != "[b=0 b=1 b=2]" {
		t.Errorf("got %v", got)
	}
	waiting(t, s.Admin, "c=later")
	gets(t, sub)
}

func TestRetainAndExpiryBeginWhenTheMessageIsDue(t *testing.T) {
	s := start(t, open())
	sub, pub := s.subscriber(), s.connect(0, hello("pub"))
	for _, name := range []string{"$delayed/3600/later", "$delayed/2/soon"} {
		p := message(name, "x", "")
		p.Retain = true
		p.Properties.SetMessageExpiry(100)
		p.Properties.SetContentType("text/plain")
		_ = pub.PublishPacket(p) // The test fails if a message does not arrive.
	}
	p := sub.Message()
	m := s.Broker().Retained().Get("soon")
	if string(p.Properties.ContentType) != "text/plain" || m == nil {
		t.Fatalf("got %+v, and %+v is retained", p, m)
	}
	later := listOf(t, s.Admin, nil).Items[0]
	if left := m.ExpiresAt().Sub(later.Accepted); left < 102*time.Second {
		t.Errorf("it expires %v after it was sent", left)
	}
	if s.Broker().Retained().Get("later") != nil || !later.Retain {
		t.Errorf("%+v is retained already, or will not be", later)
	}
}

func TestWrongRequestsGetAReason(t *testing.T) {
	s := start(t, open())
	c := s.connect(0, hello("pub"))
	for name, why := range map[string]string{
		"$delayed/":                       "expected $delayed/SECONDS/TOPIC",
		"$delayed/5":                      "expected $delayed/SECONDS/TOPIC",
		"$delayed/5/":                     "expected $delayed/SECONDS/TOPIC",
		"$delayed/1.5/a":                  "whole number",
		"$delayed/99999999999999999999/a": "whole number",
		"$delayed/42949670/a":             "seconds since 1970",
		"$delayed/9223372036854775807/a":  "seconds since 1970",
		"$delayed/5/$SYS/a":               "does not begin with $",
		"$delayed/5/$delayed/5/a":         "does not begin with $",
		"$delayed/5/$tenant/a/$events/b":  "does not begin with $",
	} {
		refused(t, c, message(name, "x", ""), mqtt.TopicNameInvalid, why)
	}
	c.Publish("$CONTROL/delayed/1/1000///forged", "x", 1)
	c.Publish("$delayed/soon/a", "x", 0)
	send(t, c, "$delayed/42949669/a", "longest", "")
	if n := s.Broker().Stats().Dropped[broker.DropRefused]; n < 11 {
		t.Errorf("%d drops are counted", n)
	}
	p := hello("will")
	p.Will = &mqtt.Will{Topic: "$delayed/soon/a"}
	if _, ack := servertest.Connect(t, s.Addrs()[0], p); ack.Reason != mqtt.TopicNameInvalid {
		t.Errorf("a wrong will gets %v", ack.Reason)
	}
	waiting(t, s.Admin, "a=longest")
}

func TestAKeyReplacesAndCancelsAlsoAtTheLimit(t *testing.T) {
	s := start(t, open("max_delayed_messages 3"))
	sub, c := s.subscriber(), s.connect(0, hello("pub"))
	send(t, c, "$delayed/1000/a", "1", "k")
	send(t, c, "$delayed/2000/b", "2", "k")
	send(t, c, "$delayed/3000/a", "3", "other")
	refused(t, c, message("$delayed/5/c", "x", ""), mqtt.QuotaExceeded, "max_delayed_messages 3")
	refused(t, c, message("$delayed/5/c", "x", "new"), mqtt.QuotaExceeded, "max_delayed_messages")
	send(t, c, "$delayed/4000/a", "4", "k")
	waiting(t, s.Admin, "b=2", "a=3", "a=4")
	var problems any
	if err := s.Admin.Do(t.Context(), "GET", "/problems", nil, nil, &problems); err != nil ||
		!strings.Contains(fmt.Sprint(problems), "New delayed messages are refused") {
		t.Errorf("the problems are %v, %v", problems, err)
	}
	send(t, c, "$delayed/0/b", "", "k")
	send(t, c, "$delayed/0/b", "", "unknown")
	send(t, c, "$delayed/0/a", "5", "other")
	gets(t, sub, "a=5")
	s.restart()
	waiting(t, s.Admin, "a=4")
}

func TestAnOldClientKeepsAMessageBeyondTheLimitUntilThereIsRoom(t *testing.T) {
	s := start(t, open("max_delayed_messages 1"))
	c := s.connect(0, hello("pub"))
	for _, qos := range []byte{1, 2} {
		send(t, c, "$delayed/1000/a", "first", "k")
		login := mqtt.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true}
		old := s.connect(0, login)
		second := &mqtt.Publish{
			Topic: []byte("$delayed/1000/b"), Payload: []byte("second"), QoS: qos, PacketID: 1,
		}
		old.Send(second, new(mqtt.Pingreq))
		servertest.Expect[*mqtt.Pingresp](old)
		send(t, c, "$delayed/0/a", "", "k")
		testenv.Until(t, "the client is made to repeat its message", func() bool {
			old.Send(new(mqtt.Pingreq))
			_, err := old.TryReceive()
			return err != nil
		})
		if code := s.connect(0, login).PublishPacket(*second); code.Failed() {
			t.Fatalf("the repeated message is refused with %v", code)
		}
		waiting(t, s.Admin, "b=second")
		s.do("DELETE", "/delayed/"+listOf(t, s.Admin, nil).Items[0].ID, nil)
		testenv.Until(t, "there is room", func() bool {
			return !c.PublishPacket(message("$delayed/1000/a", "first", "k")).Failed()
		})
	}
}

func TestBytesAreLimited(t *testing.T) {
	s := start(t, open("max_delayed_bytes 100"))
	c := s.connect(0, hello("pub"))
	send(t, c, "$delayed/1000/a", strings.Repeat("x", 100), "k")
	refused(t, c, message("$delayed/5/c", "x", ""), mqtt.QuotaExceeded, "max_delayed_bytes 100")
	refused(t, c, message("$delayed/5/a", strings.Repeat("x", 101), "k"), mqtt.QuotaExceeded, "")
	send(t, c, "$delayed/1000/a", "short", "k")
	waiting(t, s.Admin, "a=short")
	send(t, c, "$delayed/2000/b", "fits", "")
}

func TestOperatorsListInPagesAndCancel(t *testing.T) {
	s := start(t, open())
	c := s.connect(0, hello("pub"))
	for _, n := range []int{3, 1, 2} {
		send(t, c, fmt.Sprintf("$delayed/%d000/a", n), fmt.Sprint(n), "")
	}
	first := listOf(t, s.Admin, url.Values{"limit": {"2"}})
	second := listOf(t, s.Admin, url.Values{"cursor": {first.Next}})
	if first.Total != 3 || len(first.Items) != 2 || len(second.Items) != 1 || second.Next != "" ||
		second.Items[0].Payload != "3" || second.Items[0].Client != "pub" {
		t.Fatalf("the pages are %+v and %+v", first, second)
	}
	id := first.Items[1].ID
	s.do("DELETE", "/delayed/"+id, nil)
	for _, id := range []string{id, first.Items[0].ID + "1", "0-0", "x"} {
		err := s.Admin.Do(t.Context(), "DELETE", "/delayed/"+id, nil, nil, nil)
		if err == nil || !strings.Contains(err.Error(), "no delayed message") {
			t.Errorf("%s: got %v", id, err)
		}
	}
	s.restart()
	waiting(t, s.Admin, "a=1", "a=3")
}

func TestRulesAreAskedAboutTheTopicAtOnceAndWhenItIsDue(t *testing.T) {
	const rules = "default allow\ndeny publish topic=secret\n"
	s := start(t, open("rules_file DIR/rules"), "rules", rules)
	c, banned := s.connect(0, hello("pub")), s.connect(0, hello("banned"))
	refused(t, c, message("$delayed/5/secret", "x", ""), mqtt.NotAuthorized, "")
	s.subscriber()
	send(t, c, "$delayed/3/revoked", "x", "")
	send(t, banned, "$delayed/3/a", "x", "")
	send(t, c, "$delayed/3/a", "allowed", "")
	s.do("POST", "/bans", object{"client": "banned"})
	s.file("rules", rules+"deny publish topic=revoked\n")
	s.restart()
	gets(t, s.connect(0, hello("subscriber")), "a=allowed")
	if n := s.Broker().Stats().Dropped[broker.DropUnauthorized]; n != 2 {
		t.Errorf("%d drops are counted", n)
	}
}

func TestValidationsFlowsWillsAndTheAPI(t *testing.T) {
	s := start(t, open("flow_file DIR/flows.toml"), "flows.toml", `
[validation.double]
sql = "SELECT payload.n * 2 AS n FROM 'checked' WHERE payload.n > 0"
transform = true

[flow.later]
sql = "SELECT * FROM 'in'"
[[flow.later.action]]
topic = "$delayed/1000/out"
payload = "flow"
`)
	sub, c := s.subscriber(), s.connect(0, hello("pub"))
	if code := c.Publish("$delayed/0/checked", `{"n":0}`, 1); !code.Failed() {
		t.Error("the validation was not asked")
	}
	send(t, c, "$delayed/0/checked", `{"n":1}`, "")
	gets(t, sub, `checked={"n":2}`)
	send(t, c, "in", "x", "")
	s.do("POST", "/publish", object{"topic": "$delayed/2000/out", "text": "api", "qos": 1})
	p := hello("will")
	p.Will = &mqtt.Will{Topic: "$delayed/3000/out", Payload: []byte("will"), QoS: 1}
	s.connect(0, p).Send(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
	waiting(t, s.Admin, "out=flow", "out=api", "out=will")
	gets(t, sub, "in=x")
}

func TestThePrefixWorksBelowAMountPoint(t *testing.T) {
	s := start(t, open("listener 0 DIR/mounted.sock", "mount_point site/"))
	outside, c := s.subscriber(), s.connect(1, hello("pub"))
	refused(t, c, message("$delayed/0/$SYS/a", "x", ""), mqtt.TopicNameInvalid, "begin with $")
	c.Subscribe("a", 1)
	send(t, s.connect(1, hello("other")), "$delayed/0/a", "x", "")
	gets(t, c, "a=x")
	gets(t, outside, "site/a=x")
}

func TestTenantsHaveTheirOwnMessagesAndLimit(t *testing.T) {
	s := start(t, []string{"tenant_from user:@"})
	connect := func(tenant string) *servertest.Client {
		p := hello("c")
		p.Username, p.HasUsername = "ann@"+tenant, true
		p.Password, p.HasPassword = []byte("pw"), true
		return s.connect(0, p)
	}
	for _, name := range []string{"a", "b"} {
		s.do("POST", "/tenants", object{"name": name, "limits": "limit per=tenant delayed=2"})
		s.do("PUT", "/tenants/"+name+"/users/ann", object{"password": "pw"})
	}
	a, b := connect("a"), connect("b")
	a.Subscribe("#", 1)
	send(t, b, "$delayed/2000/t", "b", "k")
	send(t, a, "$delayed/1000/t", "a", "k")
	send(t, a, "$delayed/2/t", "soon", "")
	refused(t, a, message("$delayed/5/t", "x", ""), mqtt.QuotaExceeded, "delayed=2")
	s.do("PATCH", "/tenants/a", object{"state": "suspended"})
	own := listOf(t, s.Admin, url.Values{"tenant": {"a"}})
	if own.Total != 2 || own.Items[0].Topic != "t" {
		t.Fatalf("the tenant has %+v", own)
	}
	// The message of another tenant is due later, and overtakes that of the suspended one.
	b.Subscribe("t", 1)
	send(t, b, "$delayed/2/t", "overtakes", "")
	gets(t, b, "t=overtakes")
	waiting(t, s.Admin, "$tenant/a/t=soon", "$tenant/a/t=a", "$tenant/b/t=b")
	s.do("PATCH", "/tenants/a", object{"state": "active"})
	gets(t, connect("a"), "t=soon")
	s.do("DELETE", "/tenants/a", nil)
	waiting(t, s.Admin, "$tenant/b/t=b")
}

func TestTurningTheOptionOffCanBeUndone(t *testing.T) {
	s := start(t, open())
	send(t, s.connect(0, hello("pub")), "$delayed/1000/a", "x", "")
	on := s.config.Lines
	s.config.Lines = open()
	s.restart()
	c := s.connect(0, hello("pub"))
	c.Subscribe("$delayed/#", 0)
	c.Publish("$delayed/1000/a", "ordinary", 0)
	gets(t, c, "$delayed/1000/a=ordinary")
	s.config.Lines = on
	s.restart()
	waiting(t, s.Admin, "a=x")
}

func TestAClientWithoutAConnectionIsJudgedByTheTopic(t *testing.T) {
	s := start(t, open("rules_file DIR/rules"),
		"rules", "default allow\ndeny publish topic=secret\n")
	visit := s.Broker().Visit(&broker.Client{ID: "web"})
	for name, want := range map[string]error{
		"$delayed/1000/a": nil, "$delayed/5/secret": mqtt.NotAuthorized,
		"$delayed/soon/a": mqtt.TopicNameInvalid,
	} {
		err := visit.Publish(t.Context(), store.Message{Topic: name, Payload: []byte("x"), QoS: 1})
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
	if err := s.Broker().Publish(&store.Message{Topic: "$CONTROL/delayed/1/1000///b"}); err == nil {
		t.Error("the program can forge a waiting message")
	}
	waiting(t, s.Admin, "a=x")
}

func TestMessagesThatFallDueTogetherWaitForTheirSubscriber(t *testing.T) {
	for limit, messages := range map[string]int{
		"max_queued_messages 200": 2000,
		"max_queued_messages 10":  200,
		"max_queued_bytes 2000":   400,
	} {
		t.Run(limit, func(t *testing.T) { getsBurst(t, start(t, open(limit)), messages) })
	}
}

// getsBurst expects a subscriber to get so many messages that fall due together.
func getsBurst(t *testing.T, s *site, messages int) {
	sub, pub := s.subscriber(), s.connect(0, hello("publisher"))
	name := fmt.Sprintf("$delayed/%d/a", time.Now().Unix()+2)
	want := make([]string, messages)
	for n := range want {
		want[n] = fmt.Sprint("a=", n)
		pub.Send(&mqtt.Publish{
			Topic: []byte(name), Payload: fmt.Append(nil, n), QoS: 1, PacketID: uint16(n%20 + 1),
		})
		for i := 0; n%20 == 19 && i < 20; i++ {
			servertest.Expect[*mqtt.Ack](pub)
		}
	}
	gets(t, sub, want...)
}

func TestDeletingATenantReachesItsRetiredMessages(t *testing.T) {
	s := start(t, []string{"tenant_from user:@"})
	for _, name := range []string{"a", "b"} {
		s.do("POST", "/tenants", object{"name": name})
		s.do("PUT", "/tenants/"+name+"/users/ann", object{"password": "pw"})
		p := hello("c")
		p.Username, p.HasUsername = "ann@"+name, true
		p.Password, p.HasPassword = []byte("pw"), true
		send(t, s.connect(0, p), "$delayed/1000/t", name, "")
	}
	on := s.config.Lines
	s.config.Lines = []string{"tenant_from user:@"}
	s.restart()
	s.do("DELETE", "/tenants/a", nil)
	testenv.Eventually(t, func() error {
		return s.Admin.Do(t.Context(), "POST", "/tenants", nil, object{"name": "a"}, nil)
	})
	var problems struct {
		Items []struct {
			Name      string
			Count     int
			Important bool
		}
	}
	if err := s.Admin.Do(t.Context(), "GET", "/problems", nil, nil, &problems); err != nil {
		t.Fatal(err)
	}
	told := 0
	for _, p := range problems.Items {
		if p.Name == "delayed_messages" && p.Important {
			told += p.Count
		}
	}
	if told != 1 {
		t.Errorf("expected an important problem about one retired message: %+v", problems)
	}
	s.config.Lines = on
	s.restart()
	waiting(t, s.Admin, "$tenant/b/t=b")
}
