package broker_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// traced collects what a Tracer is told, as text.
type traced struct {
	mu    sync.Mutex
	lines []string
}

func (r *traced) add(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

// take returns what was told since the last call.
func (r *traced) take() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	lines := r.lines
	r.lines = nil
	return lines
}

func (r *traced) packet(t broker.Traced) {
	way := "<"
	if t.Sent {
		way = ">"
	}
	line := fmt.Sprint(t.Client.ID, way, t.Packet.Type())
	if m, ok := t.Packet.(*mqtt.Publish); ok {
		line += fmt.Sprintf(" %s=%s", m.Topic, m.Payload)
	}
	r.add("%s", line)
}

// tracer returns a Tracer for the clients whose ids begin with prefix.
func (r *traced) tracer(prefix string) *broker.Tracer {
	return &broker.Tracer{
		Selects: func(c *broker.Client) bool { return strings.HasPrefix(c.ID, prefix) },
		Packet:  r.packet,
		Ended:   func(c *broker.Client, cause error) { r.add("%s ended: %v", c.ID, cause) },
		Denied:  func(a broker.Access) { r.add("%s denied: %s", a.Client.ID, a.Topic) },
		Dropped: func(id string, cause broker.DropCause, topic string) {
			r.add("%s dropped: %v %s", id, cause, topic)
		},
	}
}

func (r *traced) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := r.take(); !reflect.DeepEqual(got, want) {
		t.Errorf("traced\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func begin(t *testing.T, b *broker.Broker, tr *broker.Tracer) (stop func()) {
	t.Helper()
	stop, err := b.Trace(tr)
	if err != nil {
		t.Fatal(err)
	}
	return stop
}

func TestTraceHasThePacketsOfSelectedClientsAlone(t *testing.T) {
	var events traced
	b, l := serve(t, broker.Options{
		Events: broker.Events{
			Received: func(c *broker.Client, p mqtt.Packet) {
				events.packet(broker.Traced{Client: c, Packet: p})
			},
		},
		Authorizer: authorizer(func(a broker.Access) bool { return string(a.Topic) != "no" }),
	})
	early := clean("a1")
	early.Properties.SetTopicAliasMaximum(5)
	a1, _ := connect(t, l, early)
	other, _ := connect(t, l, clean("b"))
	a1.subscribe("t")
	put(t, other, "t", "sets the alias")
	a1.message()
	a1.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: 1})
	a1.quiet()

	var r traced
	stop := begin(t, b, r.tracer("a"))
	events.take()
	put(t, other, "t", "1")
	if m := a1.message(); len(m.Topic) > 0 || !m.Properties.Has(mqtt.PropTopicAlias) {
		t.Fatalf("got %+v, and the test needs an alias without a topic", m)
	}
	r.expect(t, "a1>PUBLISH t=1")
	if code := a1.publish("no", "x"); code != mqtt.NotAuthorized {
		t.Errorf("publishing to no: %v", code)
	}
	r.expect(t, "a1<PUBLISH no=x", "a1 denied: no", "a1 dropped: not authorized no", "a1>PUBACK")
	events.expect(t, "b<PUBLISH t=1", "a1<PUBLISH no=x")

	a2, _ := connect(t, l, clean("a2"))
	a2.send(&mqtt.Disconnect{})
	if p := a2.read(); p != nil {
		t.Errorf("got %+v after DISCONNECT", p)
	}
	testenv.Until(t, "a2 is gone", func() bool { return len(b.Clients()) <= 2 })
	if got := r.take(); len(got) < 3 ||
		!reflect.DeepEqual(got[:3], []string{"a2<CONNECT", "a2>CONNACK", "a2<DISCONNECT"}) {
		t.Errorf("traced %q", got)
	}

	stop()
	stop()
	var later traced
	defer begin(t, b, later.tracer("b"))() // uses the same bit
	a1.quiet()
	r.expect(t)
	later.expect(t)
	other.quiet()
	later.expect(t, "b<PINGREQ", "b>PINGRESP")
}

// TestTraceKnowsHowASessionBegan begins a trace in the middle of a session.
func TestTraceKnowsHowASessionBegan(t *testing.T) {
	b, l := serve(t, broker.Options{})
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		p := mqtt.Connect{
			Version: v, ClientID: "c", KeepAlive: 7, HasUsername: true, Username: "u",
			HasPassword: true, Password: []byte("secret"), CleanStart: true,
			Will: &mqtt.Will{Topic: "gone", Payload: []byte("x"), QoS: 1, Retain: true},
		}
		if v == mqtt.V5 {
			p.Properties.SetSessionExpiry(60)
			p.Properties.SetReceiveMaximum(9)
			p.Properties.SetMaximumPacketSize(1000)
			p.Properties.SetTopicAliasMaximum(3)
			p.Properties.SetRequestProblemInfo(false)
			p.Will.Properties.SetContentType("text/plain")
			p.Will.Properties.SetWillDelay(5)
		}
		c, _ := connect(t, l, p)
		began := make(chan []byte, 4)
		stop := begin(t, b, &broker.Tracer{Packet: func(x broker.Traced) {
			how, sent := x.Connect()
			if sent {
				t.Error("the client has sent CONNECT, not the broker")
			}
			began <- how.Append(nil, v)
		}})
		c.quiet()
		stop()
		p.HasPassword, p.Password = false, nil
		want := p.Append(nil, v)
		for range 2 { // for PINGREQ and PINGRESP
			if got := <-began; string(got) != string(want) {
				t.Errorf("MQTT %v:\ngot  %q\nwant %q", v, got, want)
			}
		}
	}
}

func TestTraceOfATopic(t *testing.T) {
	b := newBroker(t, broker.Options{})
	l := listen(t, b)
	a, _ := connect(t, l, clean("a"))
	a.subscribe("#")
	var r traced
	tr := r.tracer("")
	tr.Concerns = func(topic []byte) bool { return string(topic) == "x" }
	defer begin(t, b, tr)()
	for _, name := range []string{"y", "x"} {
		a.send(&mqtt.Publish{Topic: []byte(name)})
		a.message()
	}
	r.expect(t, "a<PUBLISH x=", "a>PUBLISH x=")
}

func TestTracesAreFew(t *testing.T) {
	b, l := serve(t, broker.Options{})
	var stops []func()
	for range broker.MaxTracers {
		stops = append(stops, begin(t, b, &broker.Tracer{Packet: func(broker.Traced) {}}))
	}
	if _, err := b.Trace(&broker.Tracer{}); !errors.Is(err, broker.ErrTracers) {
		t.Errorf("one more: %v", err)
	}
	var r traced
	stops[3]()
	stops[3] = begin(t, b, r.tracer(""))
	b.Reconfigure(broker.Options{}) // changes nothing for traces
	c, _ := connect(t, l, clean("c"))
	r.expect(t, "c<CONNECT", "c>CONNACK")
	for _, stop := range stops {
		stop()
	}
	c.quiet()
	r.expect(t)
}

// TestTracesMayBeginAndEndAtAnyTime finds no error itself, but the race detector may.
func TestTracesMayBeginAndEndAtAnyTime(t *testing.T) {
	b, l := serve(t, broker.Options{})
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for n := range 50 {
				p := clean(fmt.Sprint("c", i))
				p.Properties.SetSessionExpiry(10)
				c, _ := connect(t, l, p)
				for range n % 3 {
					c.quiet()
				}
				d := &mqtt.Disconnect{}
				d.Properties.SetSessionExpiry(5)
				c.send(d)
				c.read()
			}
		})
		wg.Go(func() {
			for range 100 {
				stop, err := b.Trace(&broker.Tracer{Packet: func(x broker.Traced) {
					if how, _ := x.Connect(); how.ClientID != x.Client.ID {
						t.Errorf("CONNECT of %q for %q", how.ClientID, x.Client.ID)
					}
				}})
				if err != nil {
					t.Error(err)
					return
				}
				stop()
			}
		})
	}
	wg.Wait()
}
