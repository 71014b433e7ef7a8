package trace_test

import (
	"context"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// serve starts a broker on a TCP port of this machine, and its traces.
func serve(t *testing.T, o broker.Options) (*trace.Traces, net.Addr) {
	t.Helper()
	return serveOn(t, o, "tcp", "127.0.0.1:0")
}

func serveOn(
	t *testing.T, o broker.Options, network, address string,
) (*trace.Traces, net.Addr) {
	t.Helper()
	b := brokertest.New(t, o)
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	brokertest.ServeListener(t, b, l, broker.ListenerOptions{Name: "1883"})
	traces := trace.New(trace.Options{
		Broker: b, Reasons: reason.New(config.Default()),
		Why: func(a broker.Access) *reason.Reason {
			return &reason.Reason{Text: "the rule for " + string(a.Topic)}
		},
	})
	if err := traces.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := traces.Close(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	return traces, l.Addr()
}

// client is a connected client.
type client struct{ *servertest.Client }

func connect(t *testing.T, at net.Addr, p mqtt.Connect) client {
	t.Helper()
	return client{servertest.MustConnect(t, at, p)}
}

// ask sends a packet and receives n packets.
func (c client) ask(p mqtt.Packet, n int) {
	c.Send(p)
	for range n {
		c.Receive()
	}
}

func begin(t *testing.T, traces *trace.Traces, r trace.Request) int {
	t.Helper()
	info, err := traces.Begin(r)
	if err != nil {
		t.Fatal(err)
	}
	return info.ID
}

// written returns what Write writes.
func written(
	t *testing.T, traces *trace.Traces, id int, f trace.Format, o trace.Reading,
) string {
	t.Helper()
	var s strings.Builder
	if err := traces.Write(t.Context(), &s, id, f, o); err != nil {
		t.Fatal(err)
	}
	return s.String()
}

var changing = regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:.]+(Z|[+-]\d\d:\d\d)`)

// lines returns a trace as text, with T in the place of each time.
func lines(t *testing.T, traces *trace.Traces, id int) string {
	t.Helper()
	return changing.ReplaceAllString(written(t, traces, id, trace.Text, trace.Reading{}), "T")
}

func expect(t *testing.T, got, want string) {
	t.Helper()
	if want = strings.TrimPrefix(want, "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// forbids denies one topic.
type forbids string

func (f forbids) Authorize(a broker.Access) bool { return string(a.Topic) != string(f) }

func anna(id string) mqtt.Connect {
	p := mqtt.Connect{
		Version: mqtt.V5, ClientID: id, HasUsername: true, Username: "anna", HasPassword: true,
		Password: []byte("geheim"), KeepAlive: 60, CleanStart: true,
	}
	p.Properties.SetTopicAliasMaximum(5)
	return p
}

func TestATraceOfASessionThatGoesOnTellsEverything(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{Authorizer: forbids("safe")})
	p := anna("a")
	p.Properties.Reset()
	c := connect(t, at, p)
	other := connect(t, at, anna("other"))
	id := begin(t, traces, trace.Request{Client: "a", Payload: 4})
	c.ask(&mqtt.Subscribe{
		PacketID:      1,
		Subscriptions: []mqtt.Subscription{{Filter: "t/+", Options: 1}, {Filter: "safe"}},
	}, 1)
	m := mqtt.Publish{Topic: []byte("t/1"), QoS: 1, PacketID: 2, Payload: []byte("21.5 \x1b")}
	m.Properties.SetContentType("text")
	m.Properties.AddUser("unit", "C")
	c.ask(&m, 2)
	c.ask(&mqtt.Publish{Topic: []byte("safe"), QoS: 1, PacketID: 3}, 1)
	other.ask(&mqtt.Publish{Topic: []byte("nobody"), QoS: 1, PacketID: 3}, 1)
	c.ask(&mqtt.Unsubscribe{PacketID: 4, Filters: []string{"t/+", "x"}}, 1)
	c.ask(&mqtt.Pingreq{}, 1)
	expect(t, lines(t, traces, id), `
T a is connected since T (MQTT 5.0, c1, k60, u'anna')
T Received SUBSCRIBE from a (m1, 't/+' q1, 'safe' q0)
T Denied subscribe of a to 'safe': the rule for safe
T Sending SUBACK to a (m1, granted QoS 1 (0x01), not authorized (0x87))
T Received PUBLISH from a (d0, q1, r0, m2, 't/1', 6 bytes) content_type='text' 'unit'='C': 21.5...
T Sending PUBLISH to a (d0, q1, r0, m1, 't/1', 6 bytes) content_type='text' 'unit'='C': 21.5...
T Sending PUBACK to a (m2)
T Received PUBLISH from a (d0, q1, r0, m3, 'safe', 0 bytes)
T Denied publish of a to 'safe': the rule for safe
T Dropped message for a ('safe'): the rules do not allow the message
T Sending PUBACK to a (m3, not authorized (0x87))
T Received UNSUBSCRIBE from a (m4, 't/+', 'x')
T Sending UNSUBACK to a (m4, success (0x00), no subscription existed (0x11))
T Received PINGREQ from a
T Sending PINGRESP to a
`)
	info, err := traces.Get(id)
	if err != nil || info.Packets != 11 || info.Records != 15 || info.End != "" {
		t.Errorf("%+v, %v", info, err)
	}
}

func TestATraceSeesAClientComeAndGo(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{Authorizer: forbids("")})
	id := begin(t, traces, trace.Request{User: "anna", Address: "127.0.0.0/8"})
	p := anna("a")
	p.Properties.Reset()
	p.Will = &mqtt.Will{Topic: "gone", Payload: []byte("farewell"), QoS: 1}
	conn, ack := servertest.Connect(t, at, p)
	if ack.Reason != mqtt.NotAuthorized {
		t.Fatal(ack.Reason)
	}
	servertest.Connect(t, at, mqtt.Connect{Version: mqtt.V311, ClientID: "anonymous"})
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("more than CONNACK")
	}
	r, err := traces.Read(id, trace.Reading{Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for len(got) < 4 {
		record, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, changing.ReplaceAllString(record.Text(), "T"))
	}
	expect(t, strings.Join(got, "\n"), `
T Received CONNECT from a (MQTT 5.0, c1, k60, u'anna', password ***, will (q1, r0, 'gone'))
T Denied connect of a: the rule for 
T Sending CONNACK to a (not authorized (0x87))
T a is refused: the rules do not let it connect`)
}

// Large payloads lie in pooled buffers, which are poisoned under the race detector.
func TestRecordedPayloadsSurviveTheReuseOfBuffers(t *testing.T) {
	traces, at := serve(t, broker.Options{})
	c := connect(t, at, mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "c"})
	c.Subscribe("t", 0)
	id := begin(t, traces, trace.Request{Topic: "t", Payload: trace.WholePayload})
	payloads := []string{strings.Repeat("a", 200_000), strings.Repeat("b", 200_000)}
	for _, p := range payloads {
		c.ask(&mqtt.Publish{Topic: []byte("t"), Payload: []byte(p)}, 1)
	}
	text := written(t, traces, id, trace.Text, trace.Reading{})
	for i, p := range payloads {
		if n := strings.Count(text, p); n != 2 {
			t.Errorf("the trace has payload %d %d times, want it received and sent", i, n)
		}
	}
}
