package trace_test

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

var formats = []trace.Format{trace.Text, trace.JSON, trace.PcapNG}

// echo is an Authenticator that accepts everybody, and answers AUTH with the data of the client.
type echo struct{}

func (echo) Authenticate(context.Context, *broker.Client, []byte) error { return nil }

func (echo) Exchange(context.Context, *broker.Client, string) (broker.Exchange, error) {
	return &exchange{}, nil
}

type exchange struct{ steps int }

func (e *exchange) Next(_ context.Context, data []byte) (reply []byte, done bool, err error) {
	e.steps++
	return data, e.steps > 1, nil
}

func TestNoFormatHasASecret(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{Authenticator: echo{}})
	id := begin(t, traces, trace.Request{Payload: trace.WholePayload})

	const secret = "geheim"
	p := anna("password")
	p.Will = &mqtt.Will{Topic: "gone", Payload: []byte("farewell")}
	c := connect(t, at, p)
	c.ask(&mqtt.Publish{
		Topic: []byte("$CONTROL/dynamic-security/v1"), QoS: 1, PacketID: 1,
		Payload: []byte(`{"commands":[{"command":"setClientPassword","password":"` + secret + `"}]}`),
	}, 1)

	p = mqtt.Connect{Version: mqtt.V5, ClientID: "auth"}
	p.Properties.SetAuthMethod("echo")
	p.Properties.SetAuthData([]byte(secret))
	conn := servertest.Dial(t, at, mqtt.V5)
	conn.Send(&p)
	conn.Receive()
	a := mqtt.Auth{Reason: mqtt.ContinueAuthentication, Properties: p.Properties}
	conn.Send(&a)
	if ack, ok := conn.Receive().(*mqtt.Connack); !ok ||
		string(ack.Properties.AuthData) != secret {
		t.Fatalf("got %+v, and the test needs the secret in CONNACK", ack)
	}

	old := begin(t, traces, trace.Request{Payload: trace.WholePayload})
	c.ask(&mqtt.Pingreq{}, 1)
	for _, f := range formats {
		got := written(t, traces, id, f, trace.Reading{})
		for _, want := range []string{"setClientPassword", secret} {
			if strings.Contains(got, want) {
				t.Errorf("%s has %q:\n%q", f, want, got)
			}
		}
		if n := strings.Count(got, "***"); n != 5 {
			t.Errorf("%s has %d masks, want one password and four times authentication data", f, n)
		}
		if !strings.Contains(got, "farewell") && f != trace.Text {
			t.Errorf("%s lacks the payload of the will", f)
		}
		if strings.Contains(written(t, traces, old, f, trace.Reading{}), secret) {
			t.Errorf("%s of a session that went on has the password", f)
		}
	}
}

func TestPayloadsAreRecordedAsFarAsAsked(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{})
	// what is recorded, what is read
	kinds := map[int][2]string{
		0: {"", ""}, 4: {"fare", ""}, 8: {"farewell", ""}, trace.WholePayload: {"farewell", ""},
	}
	ids := map[int]int{}
	for keep := range kinds {
		ids[keep] = begin(t, traces, trace.Request{Payload: keep})
	}
	p := anna("a")
	p.Will = &mqtt.Will{Topic: "w", Payload: []byte("farewell")}
	connect(t, at, p).ask(&mqtt.Publish{
		Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: []byte("farewell"),
	}, 1)
	for keep, want := range kinds {
		for i, hide := range []bool{false, true} {
			text := written(t, traces, ids[keep], trace.JSON, trace.Reading{HidePayload: hide})
			type message struct {
				Payload string
				Size    int `json:"payload_size"`
			}
			var connect struct{ Will message }
			var publish message
			all := strings.Split(text, "\n")
			for i, into := range map[int]any{0: &connect, 2: &publish} {
				if err := json.Unmarshal([]byte(all[i]), into); err != nil {
					t.Fatal(err)
				}
			}
			if want := (message{want[i], 8}); publish != want || connect.Will != want {
				t.Errorf("payload %d, hidden %v: %+v and %+v", keep, hide, publish, connect.Will)
			}
			file := written(t, traces, ids[keep], trace.PcapNG, trace.Reading{HidePayload: hide})
			if n := strings.Count(file, "farewell"); (n == 2) != (want[i] == "farewell") {
				t.Errorf("payload %d, hidden %v: pcapng has %d payloads", keep, hide, n)
			}
		}
	}
}

func TestHidingPayloadsHidesTheDataInProperties(t *testing.T) {
	t.Parallel()
	const mark = "private"
	var ofMessage mqtt.Properties
	ofMessage.AddUser(mark, mark)
	ofMessage.SetCorrelationData([]byte(mark))
	ofMessage.SetContentType("text/plain")
	traces, at := serve(t, broker.Options{})
	ids := []int{
		begin(t, traces, trace.Request{}),
		begin(t, traces, trace.Request{Payload: trace.WholePayload}),
	}
	p := anna("a")
	p.Properties.AddUser(mark, mark)
	p.Will = &mqtt.Will{Topic: "w", Properties: ofMessage}
	c := connect(t, at, p)
	c.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t"}}}, 1)
	c.ask(&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 200), Properties: ofMessage}, 1)
	for _, id := range ids {
		for _, f := range formats {
			hidden := written(t, traces, id, f, trace.Reading{HidePayload: true})
			if strings.Contains(hidden, mark) || !strings.Contains(hidden, "text/plain") {
				t.Errorf("%s without payloads is %q", f, hidden)
			}
			if f == trace.JSON && strings.Count(hidden, `"payload_size":200`) != 2 {
				t.Errorf("the sizes have changed: %s", hidden)
			}
			if whole := written(t, traces, id, f, trace.Reading{}); !strings.Contains(whole, mark) {
				t.Errorf("%s with payloads is %q", f, whole)
			}
		}
	}
}

func TestEachPacketCanBeReadAgain(t *testing.T) {
	t.Parallel()
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		for kind := mqtt.CONNECT; kind <= mqtt.AUTH; kind++ {
			p := mqtt.New(kind)
			switch p := p.(type) {
			case *mqtt.Connect:
				p.ClientID, p.Version = "c", v
			case *mqtt.Publish:
				p.Topic, p.Payload = []byte("t"), bytes.Repeat([]byte("x"), 1000)
			case *mqtt.Subscribe:
				p.PacketID, p.Subscriptions = 1, []mqtt.Subscription{{Filter: "f", Options: 2}}
			case *mqtt.Suback:
				p.PacketID, p.Reasons = 1, []mqtt.ReasonCode{2}
			case *mqtt.Unsubscribe:
				p.PacketID, p.Filters = 1, []string{"f"}
			case *mqtt.Unsuback:
				p.PacketID, p.Reasons = 1, []mqtt.ReasonCode{0}
			case *mqtt.Ack:
				p.Kind, p.PacketID = kind, 1
			}
			if v < mqtt.V5 && kind == mqtt.AUTH {
				continue
			}
			want := p.Append(nil, v)
			for _, keep := range []int{0, 1, 200, trace.WholePayload} {
				r := trace.Recorded(p, v, keep)
				got := r.Packet.Append(nil, v)
				if m, ok := r.Packet.(*mqtt.Publish); ok {
					if keep >= 0 && len(m.Payload) != keep {
						t.Errorf("%v: %d bytes of the payload, want %d", v, len(m.Payload), keep)
					}
					m.Payload = p.(*mqtt.Publish).Payload
					got = m.Append(nil, v)
				}
				if !bytes.Equal(got, want) || r.Size != len(want) {
					t.Errorf("MQTT %v %v:\ngot  %q (%d)\nwant %q", v, kind, got, r.Size, want)
				}
			}
		}
	}
}
