package trace_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/mqtt"
)

func TestARequestSelects(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{Authorizer: forbids("safe")})
	a, bob := connect(t, at, anna("a")), anna("b")
	bob.Username = "bob"
	b := connect(t, at, bob)
	ids := map[string]int{}
	for want, r := range map[string]trace.Request{
		"client":  {Client: "a"},
		"user":    {User: "bob"},
		"both":    {User: "bob", Client: "a"},
		"address": {Address: "127.0.0.1"},
		"nobody":  {Address: "10.0.0.0/8"},
		"topic":   {Topic: "t/#"},
		"denied":  {Topic: "safe", Client: "b"},
	} {
		ids[want] = begin(t, traces, r)
	}
	a.ask(&mqtt.Publish{Topic: []byte("t/1"), QoS: 1, PacketID: 1}, 1)
	b.ask(&mqtt.Publish{Topic: []byte("safe"), QoS: 1, PacketID: 1}, 1)
	const (
		both = "T a is connected since T (MQTT 5.0, c1, k60, u'anna') topic_alias_maximum=5\n" +
			"T Received PUBLISH from a (d0, q1, r0, m1, 't/1', 0 bytes)\n"
		ofA       = both + "T Sending PUBACK to a (m1, no matching subscribers (0x10))\n"
		forbidden = "T b is connected since T (MQTT 5.0, c1, k60, u'bob') topic_alias_maximum=5\n" +
			"T Received PUBLISH from b (d0, q1, r0, m1, 'safe', 0 bytes)\n" +
			"T Denied publish of b to 'safe': the rule for safe\n" +
			"T Dropped message for b ('safe'): the rules do not allow the message\n"
		ofB = forbidden + "T Sending PUBACK to b (m1, not authorized (0x87))\n"
	)
	for name, want := range map[string]string{
		"client": ofA, "user": ofB, "both": "", "address": ofA + ofB, "nobody": "",
		"topic":  both + "T Routed message of a ('t/1'): nobody has subscribed\n",
		"denied": forbidden,
	} {
		if got := lines(t, traces, ids[name]); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
}

func TestATraceOfATopicSaysWhoGotEachMessage(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{})
	subscribe := &mqtt.Subscribe{PacketID: 1}
	for _, filter := range []string{"house/temp", "+/house/door", "cellar/#", "$share/g/jobs"} {
		subscribe.Subscriptions = append(subscribe.Subscriptions, mqtt.Subscription{Filter: filter})
	}
	connect(t, at, anna("app")).ask(subscribe, 1)
	sensor := connect(t, at, anna("sensor"))
	id := begin(t, traces, trace.Request{Topic: "#"})
	const near = "nobody has subscribed; the nearest filters: "
	for name, want := range map[string]string{
		"house/temp":   "to app",
		"jobs":         "to a member of $share/g/jobs",
		"House/Temp":   near + "'house/temp'",
		"house/door":   near + "'+/house/door', 'house/temp'",
		"garden/x/y/z": "nobody has subscribed",
	} {
		sensor.ask(&mqtt.Publish{Topic: []byte(name), QoS: 1, PacketID: 1}, 1)
		want = "T Routed message of sensor ('" + name + "'): " + want + "\n"
		if got := lines(t, traces, id); !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant the line\n%s", got, want)
		}
	}
}
