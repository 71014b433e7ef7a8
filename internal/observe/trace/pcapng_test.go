//go:build e2e

package trace_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// TestTsharkReadsATraceThatBeganInMidSession has topic aliases of both sides that were set before
// the trace began.
func TestTsharkReadsATraceThatBeganInMidSession(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{Authorizer: forbids("safe")})
	c := connect(t, at, anna("a"))
	c.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}}}, 1)
	m := mqtt.Publish{Topic: []byte("house/1"), QoS: 1, PacketID: 2, Payload: []byte("21.5 °C")}
	m.Properties.SetTopicAlias(3)
	c.ask(&m, 2)

	whole := begin(t, traces, trace.Request{Payload: trace.WholePayload})
	part := begin(t, traces, trace.Request{Payload: 2})
	m.Topic = nil
	m.Properties.SetContentType("text/plain")
	m.Properties.AddUser("unit", "C")
	c.ask(&m, 2)
	c.ask(&mqtt.Publish{Topic: []byte("safe"), QoS: 1, PacketID: 3, Payload: []byte("x")}, 1)

	all := []string{
		"mqtt.msgtype", "mqtt.topic", "mqtt.username", "mqtt.property.topic_alias",
		"mqtt.property.content_type", "mqtt.prop_key", "mqtt.prop_value", "mqtt.msg", "syslog.msg",
	}
	payload := hex("21.5 °C")
	expect(t, tshark(t, traces, whole, all...), `
1||anna||||||
3|house/1||3|text/plain|unit|C|`+payload+`|
3|house/1||1|text/plain|unit|C|`+payload+`|
4||||||||
3|safe||||||`+hex("x")+`|
||||||||Denied publish of a to 'safe': the rule for safe
||||||||Dropped message for a ('safe'): the rules do not allow the message
4||||||||
`)
	// what precedes the payload is there, whatever is missing of the payload
	expect(t, tshark(t, traces, part, all[:7]...), `
1||anna||||
3|house/1||3|text/plain|unit|C
3|house/1||1|text/plain|unit|C
4||||||
3|safe|||||
||||||
||||||
4||||||
`)
}

// tshark returns fields of all packets of a trace.
func tshark(t *testing.T, traces *trace.Traces, id int, fields ...string) string {
	t.Helper()
	program, file := testenv.Program(t, "tshark", "tshark"), filepath.Join(t.TempDir(), "pcapng")
	text := written(t, traces, id, trace.PcapNG, trace.Reading{})
	servertest.Write(t, file, text)
	args := []string{"-n", "-r", file, "-T", "fields", "-E", "separator=|"}
	for _, f := range fields {
		args = append(args, "-e", f)
	}
	out, err := exec.Command(program, args...).Output()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

// TestTsharkDistinguishesConnections has two clients with different versions at the same time. Who
// takes one for the other does not find the payload.
func TestTsharkDistinguishesConnections(t *testing.T) {
	t.Parallel()
	addresses := map[string]string{"unix": filepath.Join(t.TempDir(), "s"), "tcp4": "127.0.0.1:0"}
	if testenv.HasIPv6() {
		addresses["tcp6"] = "[::1]:0"
	}
	for network, address := range addresses {
		traces, at := serveOn(t, broker.Options{}, network, address)
		old := connect(t, at, mqtt.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
		latest := connect(t, at, anna("latest"))
		id := begin(t, traces, trace.Request{Payload: trace.WholePayload})
		m := mqtt.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: []byte("x")}
		for _, c := range []client{old, latest, old} {
			c.ask(&m, 1)
		}
		const connect, publish, puback = "|\n", "t|78\n", "|\n"
		expect(t, tshark(t, traces, id, "mqtt.topic", "mqtt.msg"),
			connect+publish+puback+connect+publish+puback+publish+puback)
	}
}

func hex(s string) string {
	const digits = "0123456789abcdef"
	var out strings.Builder
	for _, b := range []byte(s) {
		out.WriteByte(digits[b>>4])
		out.WriteByte(digits[b&15])
	}
	return out.String()
}
