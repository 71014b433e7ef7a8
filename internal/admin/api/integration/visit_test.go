package integration_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// visit opens the way for MQTT in a browser, by a URL or, if that is empty, by the Unix socket. It
// returns the status of the answer if the broker refuses it.
func (d *desk) visit(url, listener string, headers ...string) (*servertest.Client, int) {
	d.t.Helper()
	o := &websocket.DialOptions{Subprotocols: []string{"mqtt"}, HTTPHeader: http.Header{}}
	for i := 0; i < len(headers); i += 2 {
		o.HTTPHeader.Set(headers[i], headers[i+1])
	}
	if url == "" {
		url = "http://unio"
		o.HTTPClient = &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "unix", d.socket)
			},
		}}
	}
	c, answer, err := websocket.Dial(d.t.Context(), url+"/api/v1/mqtt?listener="+listener, o)
	if err != nil {
		if answer == nil {
			d.t.Fatal(err)
		}
		_ = answer.Body.Close()
		return nil, answer.StatusCode
	}
	conn := websocket.NetConn(d.t.Context(), c, websocket.MessageBinary)
	visitor := servertest.NewClient(d.t, conn, mqtt.V5)
	d.t.Cleanup(func() { _ = c.CloseNow() }) // before Close, which would wait for an answer
	return visitor, 0
}

// enter sends CONNECT, and returns the reason in CONNACK.
func enter(conn *servertest.Client, user, password string) mqtt.ReasonCode {
	return conn.Connect(mqtt.Connect{
		CleanStart: true, ClientID: "visitor", HasUsername: true, Username: user,
		HasPassword: true, Password: []byte(password),
	}).Reason
}

func TestAnOperatorMeetsTheRulesOfAListener(t *testing.T) {
	t.Parallel()
	d, _ := withUsers(t)
	conn, _ := d.visit("", "")
	if code := enter(conn, "ann", "guess"); code != mqtt.NotAuthorized {
		t.Errorf("a wrong password: %v", code)
	}
	conn, _ = d.visit("", d.Addrs()[0].String())
	if code := enter(conn, "ann", "secret"); code != mqtt.Success {
		t.Fatalf("ann: %v", code)
	}
	conn.Subscribe("x", 1)
	d.do("POST", "/publish", map[string]any{"topic": "x", "text": "hello"}, nil)
	p, ok := conn.Receive().(*mqtt.Publish)
	if !ok || string(p.Payload) != "hello" {
		t.Errorf("got %v", p)
	}
	d.do("DELETE", "/client", nil, nil, "id", "visitor")
	if p, ok := conn.Receive().(*mqtt.Disconnect); !ok {
		t.Errorf("the client is not like others: %v", p)
	}
	var record struct{ Items []struct{ Operation string } }
	d.do("GET", "/audit", nil, &record)
	if n := strings.Count(fmt.Sprint(record), "connect-mqtt"); n != 2 {
		t.Errorf("the record is %+v", record)
	}
}

func TestNobodyComesToAListenerWithoutItsProof(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	for _, scopes := range [][]string{{"publish"}, {"payloads:read"}} {
		var k struct{ Secret string }
		d.do("POST", "/keys", map[string]any{"name": "test", "scopes": scopes}, &k)
		_, status := d.visit("", "", "Authorization", "Bearer "+k.Secret)
		if status != http.StatusForbidden {
			t.Errorf("with %v: status %d", scopes, status)
		}
	}
	if _, status := d.visit("", "nowhere"); status != http.StatusNotFound {
		t.Errorf("an unknown listener: status %d", status)
	}
	d.refused(d.operator, "GET", "/mqtt", "no_websocket")
	for range 16 {
		if conn, status := d.visit("", ""); conn == nil {
			t.Fatalf("status %d", status)
		}
	}
	if _, status := d.visit("", ""); status != http.StatusTooManyRequests {
		t.Errorf("one too many: status %d", status)
	}
}

func TestABrowserHasTheAddressOfItsOperator(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	d := start(t, func(cfg *config.Config) {
		cfg.Admin.Listeners = append(cfg.Admin.Listeners, config.Listener{
			Address: "127.0.0.1", Port: uint16(port), Protocol: config.AdminAPI,
			ForwardedFor: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
		})
	})
	var k struct{ Secret string }
	d.do("POST", "/keys", map[string]any{
		"name": "test", "scopes": []string{"publish", "payloads:read"},
	}, &k)
	conn, status := d.visit(fmt.Sprintf("http://127.0.0.1:%d", port), "", "Authorization",
		"Bearer "+k.Secret, "X-Forwarded-For", "192.0.2.7")
	if conn == nil {
		t.Fatalf("status %d", status)
	}
	if code := enter(conn, "ann", ""); code != mqtt.Success {
		t.Fatal(code)
	}
	var c struct{ Address string }
	d.do("GET", "/client", nil, &c, "id", "visitor")
	if !strings.HasPrefix(c.Address, "192.0.2.7:") {
		t.Errorf("the address is %s", c.Address)
	}
}
