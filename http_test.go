package unio

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestADeviceUsesHTTPWithItsOwnRights(t *testing.T) {
	t.Parallel()
	on, off := testenv.FreePort(t), testenv.FreePort(t)
	p := newPlant(t, fmt.Sprintf("listener %d 127.0.0.1\nprotocol http_api", off),
		fmt.Sprintf("listener %d 127.0.0.1\nprotocol http_api\nhttp_topics true", on),
		"message_size_limit 9", fileOption(t, "password_file", "joe:"+servertest.SecretHash),
		fileOption(t, "rules_file", "allow read,write topic=dev/%c/#,$SYS/#\nlimit messages=3/h"))
	ask := func(port int, request, want string) {
		t.Helper()
		f := strings.Split(request, " ") // method, password, topic, body
		r, _ := http.NewRequestWithContext(t.Context(), f[0], fmt.Sprintf(
			"http://joe:%s@127.0.0.1:%d/topics/%s", f[1], port, f[2]), strings.NewReader(f[3]))
		r.Close = true
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		if got := fmt.Sprintf("%d %s", res.StatusCode, body); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
	ask(off, "POST secret dev/joe/a x", "405")
	ask(on, "POST wrong dev/joe/a x", "401")
	ask(on, "POST secret dev/joe/+ x", "400")
	ask(on, "POST secret dev/joe/a?retian=1 x", "400")
	ask(on, "POST secret dev/joe/a 0123456789", "413")
	ask(on, "POST secret $SYS/a x", "403")
	ask(on, "POST secret dev/ann/a x", "403")
	ask(on, "GET secret dev/ann/a ", "403")
	ask(on, "GET secret dev/joe/a ", "404")
	ask(on, "POST secret dev/joe/a?retain=true&qos=2 kept", "204")
	ask(on, "POST secret dev/joe/a passing", "204")
	ask(on, "POST secret dev/joe/a x", "429")
	ask(on, "GET secret dev/joe/a ", "200 kept")
	p.equal("QoS", p.Broker().Retained().Get("dev/joe/a").QoS, 2)
}

func TestAHookChangesAndRefusesMessages(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	hang := make(chan bool)
	// The payload is the status and the body of the answer.
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m struct{ Payload []byte }
		_ = json.NewDecoder(r.Body).Decode(&m)
		if requests.Add(1); string(m.Payload) == "204hang" {
			hang <- true
			<-hang
		}
		status, _ := strconv.Atoi(string(m.Payload[:3]))
		w.WriteHeader(status)
		_, _ = w.Write(m.Payload[3:])
	}))
	defer web.Close()
	p := newPlant(t, fileOption(t, "rules_file", "default allow\ndeny write topic=secret"),
		fileOption(t, "flow_file", `connector.c = {type = "http", url = "`+web.URL+`"}
		validation.a = {sql = "SELECT * FROM 'a'", connector = "c", timeout = "1m"}
		validation.b = {sql = "SELECT * FROM 'b'", connector = "c", on_error = "pass"}`))
	pub, sub := p.join("pub"), p.join("sub")
	sub.Subscribe("#", 0)
	pub.Publish("a", "204hang", 0)
	<-hang
	sub.Ping()
	hang <- true
	p.gets(sub, "a 204hang")
	p.equal("refused", pub.Publish("a", "422", 1), mqtt.PayloadFormatInvalid)
	p.equal("denied", pub.Publish("a", `200{"topic":"secret"}`, 1), mqtt.NotAuthorized)
	for _, answer := range []string{
		`{"topic":"$SYS/a"}`, `{"topic":"#"}`, `{"qos":0}`, `{"other":1}`,
		`{"user_properties":[["\u0000",""]]}`,
	} {
		p.equal(answer, pub.Publish("a", "200"+answer, 1).Failed(), true)
		// Five invalid answers in a row would open the circuit breaker.
		p.equal("refused", pub.Publish("a", "422", 1), mqtt.PayloadFormatInvalid)
	}
	pub.Publish("a", `200{"topic":"new","payload":"eA==","user_properties":[["k","v"]]}`, 1)
	p.equal("properties", fmt.Sprintf("%s", p.gets(sub, "new x").Properties.User), "[{k v}]")

	old, _ := servertest.Connect(t, p.Addrs()[0], mqtt.Connect{Version: mqtt.V311, ClientID: "old"})
	_, err := old.TryPublish(mqtt.Publish{Topic: []byte("a"), Payload: []byte("500"), QoS: 1})
	p.equal("no PUBACK before 5.0", err != nil, true)
	requests.Store(0)
	for range 7 {
		pub.Publish("b", "500", 1)
		p.gets(sub, "b 500")
	}
	p.equal("requests until the breaker opens", requests.Load(), 5)
}

func TestAFailedCheckIsAProblemAndIsRetried(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(status.Load()))
	}))
	defer web.Close()
	p := newPlant(t, "auth_http_acl_url "+web.URL)
	c, _ := servertest.Connect(t, p.Addrs()[0], mqtt.Connect{Version: mqtt.V5})
	allowed := func() bool { return !c.Publish("a", "", 1).Failed() }
	status.Store(204)
	p.equal("at first", allowed(), true)
	status.Store(500)
	_, err := auth.RefreshACL(t.Context(), p.Broker().Clients()[0])
	p.equal("in an outage", []any{err, allowed()}, []any{nil, true})
	p.equal("problems", len(p.problems(new(admin.Caller))), 1)
	status.Store(403)
	testenv.Until(t, "it is denied", func() bool { return !allowed() })
	p.equal("problems afterwards", len(p.problems(new(admin.Caller))), 0)
}
