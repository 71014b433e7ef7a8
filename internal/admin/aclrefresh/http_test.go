package aclrefresh_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

type site struct {
	*testing.T
	*uniotest.Node
	mountPoint string
}

// serve starts a broker with a mount point, which the ACLs of backends must not see.
func serve(t *testing.T, lines ...string) site {
	t.Helper()
	s := serveUnmounted(t, append(lines, "mount_point m/")...)
	s.mountPoint = "m/"
	return s
}

func serveUnmounted(t *testing.T, lines ...string) site {
	t.Helper()
	lines = append(lines, "auth_acl_refresh 1")
	return site{T: t, Node: uniotest.Start(t, servertest.Configure(t, lines...), nil)}
}

func (s site) equal(what string, got, want any) {
	s.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// login connects with a persistent session.
func (s site) login(user string, want mqtt.ReasonCode) *servertest.Client {
	s.Helper()
	p := mqtt.Connect{
		Version: mqtt.V5, ClientID: user, Username: user, HasUsername: true,
		Password: []byte("secret"), HasPassword: true,
	}
	p.Properties.SetSessionExpiry(3600)
	c, ack := servertest.Connect(s.T, s.Addrs()[0], p)
	s.equal("CONNACK for "+user, ack.Reason, want)
	return c
}

func (s site) explains(topic string, want bool) {
	s.Helper()
	q, err := unio.ParseQuestion(url.Values{
		"action": {"publish"}, "topic": {topic}, "client": {"joe"}, "user": {"joe"},
	})
	if err != nil {
		s.Fatal(err)
	}
	if a, err := s.Explain(q); err != nil || a.Allow != want {
		s.Errorf("explain %s: %+v, %v", topic, a, err)
	}
}

// contract expects that joe may use dev/joe/# until revoke, and that root is a superuser.
func (s site) contract(revoke func()) {
	s.explains("dev/joe/a", true)
	s.explains("secret/a", false)
	root, joe := s.login("root", 0), s.login("joe", 0)
	root.Subscribe("secret/#", 0)
	joe.Subscribe("dev/joe/#", 1)
	code, err := joe.TrySubscribe("secret/#", 0)
	s.equal("SUBACK", []any{code, err}, []any{mqtt.NotAuthorized, nil})
	s.equal("a foreign topic", joe.Publish("secret/a", "", 1), mqtt.NotAuthorized)
	joe.Publish("dev/joe/a", "own", 0)
	s.equal("message", string(joe.Message().Payload), "own")
	_ = joe.Close()
	root.Publish("dev/joe/a", "queued", 1)
	joe = s.login("joe", 0)
	s.equal("after a resume", string(joe.Message().Payload), "queued")
	s.equal("before the change", joe.Publish("dev/joe/a", "", 1), mqtt.Success)
	revoke()
	session, _ := s.Broker().Session("joe", s.mountPoint)
	testenv.Until(s.T, "the subscription ends", func() bool {
		return len(session.Subscriptions()) == 0
	})
	testenv.Until(s.T, "it may not publish", func() bool {
		return joe.Publish("dev/joe/a", "", 1) == mqtt.NotAuthorized
	})
}

type question struct {
	Username, Topic string
	Acc             int
}

// service starts a broker that asks answer about ACLs, for a status and a decision.
func service(t *testing.T, reply string, answer func(question) (int, bool)) site {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q question
		_ = json.NewDecoder(r.Body).Decode(&q)
		status, ok := 200, r.URL.Path == "/user" || q.Username == "root"
		if r.URL.Path == "/acl" {
			status, ok = answer(q)
		}
		if !ok && strings.HasSuffix(reply, "status") {
			status = 403
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		if ok && reply == "go-auth-text" {
			_, _ = w.Write([]byte("ok"))
			return
		}
		result := map[bool]string{true: "allow", false: "deny"}[ok]
		_ = json.NewEncoder(w).Encode(map[string]any{"Ok": ok, "result": result})
	}))
	t.Cleanup(web.Close)
	return serve(t, "auth_http_reply "+reply, "auth_http_url "+web.URL+"/user",
		"auth_http_acl_url "+web.URL+"/acl", "auth_http_superuser_url "+web.URL+"/super")
}

func TestAServiceDecidesAboutTopics(t *testing.T) {
	t.Parallel()
	for reply := range strings.FieldsSeq("json status go-auth-status go-auth-json go-auth-text") {
		t.Run(reply, func(t *testing.T) {
			t.Parallel()
			var revoked atomic.Bool
			s := service(t, reply, func(q question) (int, bool) {
				return 200, q.Acc == 4 && reply != "json" ||
					strings.HasPrefix(q.Topic, "dev/joe/") && !revoked.Load()
			})
			s.contract(func() { revoked.Store(true) })
		})
	}
}

func TestAFailingServiceLosesNothingAndDelaysNobodyElse(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	asked, hang := make(chan bool, 1), make(chan bool)
	s := service(t, "json", func(q question) (int, bool) {
		if q.Topic == "new" {
			asked <- true
			<-hang
		}
		if down.Load() {
			return 500, true
		}
		return 200, true
	})
	root, joe := s.login("root", 0), s.login("joe", 0)
	joe.Subscribe("in", 1)
	joe.Publish("known", "", 1)
	down.Store(true)
	s.equal("a cached topic", joe.Publish("known", "", 1), mqtt.NoMatchingSubscribers)
	joe.Send(&mqtt.Publish{Topic: []byte("new"), QoS: 1, PacketID: 9})
	<-asked
	root.Ping()
	close(hang)
	s.equal("no PUBACK", servertest.Expect[*mqtt.Disconnect](joe).Reason, mqtt.ServerBusy)
	root.Publish("in", "kept", 1)
	down.Store(false)
	s.equal("the queue", string(s.login("joe", 0).Message().Payload), "kept")
}

func TestEndedSubscriptionsLeaveTheCache(t *testing.T) {
	t.Parallel()
	s := service(t, "json", func(q question) (int, bool) { return 200, q.Topic == "last" })
	joe, many := s.login("joe", 0), &mqtt.Subscribe{PacketID: 1}
	for i := range 1001 {
		many.Subscriptions = append(many.Subscriptions, mqtt.Subscription{Filter: fmt.Sprint(i)})
	}
	joe.Send(many)
	servertest.Expect[*mqtt.Suback](joe)
	joe.Subscribe("last", 0)
}

func TestAnACLOptionWithoutEffectIsRefused(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"auth_sql_acl_query x", "auth_sql_superuser_query x", "auth_redis_acl_key x",
		"auth_redis_layout go-auth", "auth_http_superuser_url x", "auth_http_acl_url x",
	} {
		_, err := unio.New(servertest.Configure(t, line), nil)
		if err == nil || !strings.Contains(err.Error(), strings.Fields(line)[0]+": expected") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestWaitingForTheServiceIsNotSilence(t *testing.T) {
	t.Parallel()
	s := service(t, "json", func(question) (int, bool) {
		clock.Sleep(t.Context(), 100*time.Millisecond)
		return 200, true
	})
	c, _ := servertest.Connect(t, s.Addrs()[0], mqtt.Connect{Version: mqtt.V5, KeepAlive: 2})
	var all []mqtt.Packet
	for i := range 50 {
		all = append(all, &mqtt.Publish{Topic: fmt.Append(nil, i)})
	}
	c.Send(all...)
	c.Ping()
}
