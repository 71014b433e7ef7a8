package broker

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// waiting is an Interceptor that waits for a release.
type waiting struct {
	patient
	entered, release chan struct{}
}

func (*waiting) MayBlock() bool { return true }

func (w *waiting) Intercept(Source, *mqtt.Publish) error {
	w.entered <- struct{}{}
	<-w.release
	return fmt.Errorf("done: %w", ErrTaken)
}

// TestNoEventLoopWaitsForAnInterceptor has a client in each event loop. The broker must answer
// these clients while another client's message waits for the Interceptor. The packets that the
// other client has sent after that message must be handled later, in order, and once.
func TestNoEventLoopWaitsForAnInterceptor(t *testing.T) {
	t.Parallel()
	w := &waiting{entered: make(chan struct{}, 2), release: make(chan struct{})}
	told := make(chan string, 16)
	o := Options{Interceptors: []Interceptor{w}}
	o.Events.Received = func(c *Client, p mqtt.Packet) {
		if m, ok := p.(*mqtt.Publish); ok {
			told <- string(m.Topic)
		}
	}
	b, dial := serveSockets(t, o, true)
	t.Cleanup(func() { close(w.release) })
	asks := dial()
	exchange(t, asks, &mqtt.Connect{ClientID: "asks", CleanStart: true})
	others := make([]net.Conn, 4*runtime.GOMAXPROCS(0))
	for i := range others {
		others[i] = dial()
		exchange(t, others[i], &mqtt.Connect{ClientID: fmt.Sprint("other", i), CleanStart: true})
	}
	exchange(t, others[0],
		&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t"}}})
	var sent []byte
	for i, topic := range []string{"t", "patience", "t", "patience"} {
		sent = (&mqtt.Publish{
			Topic: []byte(topic), QoS: 1, PacketID: uint16(i + 1),
		}).Append(sent, mqtt.V5)
	}
	sent = (&mqtt.Pingreq{}).Append(sent, mqtt.V5)
	if _, err := asks.Write(sent); err != nil {
		t.Fatal(err)
	}
	for range 2 { // one before each message that the Interceptor delays
		<-w.entered
		if m, ok := next(t, others[0]).(*mqtt.Publish); !ok {
			t.Errorf("the subscriber got %+v", m)
		}
		for _, nc := range others {
			exchange(t, nc, &mqtt.Pingreq{})
		}
		w.release <- struct{}{}
	}
	for id := range uint16(4) {
		if a, ok := next(t, asks).(*mqtt.Ack); !ok || a.PacketID != id+1 || a.Reason.Failed() {
			t.Errorf("got %+v, want the acknowledgement of %d", a, id+1)
		}
	}
	if p, ok := next(t, asks).(*mqtt.Pingresp); !ok {
		t.Errorf("got %+v, want PINGRESP", p)
	}
	n := b.Stats()
	if n.Received != 4 || len(told) != 4 || n.PacketsReceived != int64(4+1+1+1+3*len(others)) {
		t.Errorf("%d messages and %d packets counted, and %d told of",
			n.Received, n.PacketsReceived, len(told))
	}
}

// telling is a Blocking that does not ask to wait, and tells whether it may.
type telling struct {
	patient
	told chan bool
}

func (*telling) MayBlock() bool { return false }

func (i *telling) Intercept(from Source, _ *mqtt.Publish) error {
	_, ok := from.MayWait()
	i.told <- ok
	return nil
}

func TestAnInterceptorMayWaitForALargeMessage(t *testing.T) {
	t.Parallel()
	i := &telling{told: make(chan bool, 1)}
	_, dial := serveSockets(t, Options{Interceptors: []Interceptor{i}}, true)
	nc := dial()
	exchange(t, nc, &mqtt.Connect{ClientID: "c", CleanStart: true})
	for _, size := range []int{10, 5000, 10} {
		exchange(t, nc, &mqtt.Publish{
			Topic: []byte("patience"), QoS: 1, PacketID: 1, Payload: make([]byte, size),
		})
		if got := <-i.told; got != (size > largeMessage) {
			t.Errorf("%d bytes: %v", size, got)
		}
	}
}

// authenticator accepts every client, after it has called its function. gone reports whether the
// client has hung up.
type authenticator func(gone func() bool)

func (f authenticator) Authenticate(ctx context.Context, _ *Client, _ []byte) error {
	f(func() bool { return Gone(ctx) })
	return nil
}

func (authenticator) Exchange(context.Context, *Client, string) (Exchange, error) {
	return nil, mqtt.BadAuthenticationMethod
}

// TestGoneReportsClientsThatHaveHungUp checks that Gone is true for a client that has closed its
// connection, even if the client has sent more than CONNECT, and false for others.
func TestGoneReportsClientsThatHaveHungUp(t *testing.T) {
	t.Parallel()
	for _, accepts := range []bool{false, true} {
		asked, answer := make(chan struct{}), make(chan bool)
		_, dial := serveSockets(t, Options{Authenticator: authenticator(func(gone func() bool) {
			asked <- struct{}{}
			answer <- gone()
			<-asked
			answer <- gone()
		})}, accepts)
		nc := dial()
		sent := (&mqtt.Connect{ClientID: "c", CleanStart: true}).Append(nil, mqtt.V5)
		if _, err := nc.Write((&mqtt.Pingreq{}).Append(sent, mqtt.V5)); err != nil {
			t.Fatal(err)
		}
		<-asked
		if <-answer {
			t.Error("a client that waits is gone")
		}
		_ = nc.Close()
		asked <- struct{}{}
		if !<-answer {
			t.Error("a client that hung up is there")
		}
	}
}

// TestAClientThatHasLeftAMessageIsNotGone has the message arrive with CONNECT, and later behind
// another packet. The end of a large one is still in the socket when CONNACK meets a reset.
func TestAClientThatHasLeftAMessageIsNotGone(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 20 << 10} {
		for _, isLate := range []bool{false, true} {
			asked, answer := make(chan struct{}), make(chan bool)
			b, dial := serveSockets(t, Options{Authenticator: authenticator(func(gone func() bool) {
				asked <- struct{}{}
				<-asked
				answer <- gone()
			})}, isLate)
			first := (&mqtt.Connect{ClientID: "c", CleanStart: true}).Append(nil, mqtt.V311)
			rest := (&mqtt.Pingreq{}).Append(nil, mqtt.V311)
			rest = (&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, size), Retain: true}).
				Append(rest, mqtt.V311)
			rest = (&mqtt.Disconnect{}).Append(rest, mqtt.V311)
			if !isLate {
				first, rest = append(first, rest...), nil
			}
			nc := dial()
			if _, err := nc.Write(first); err != nil {
				t.Fatal(err)
			}
			<-asked
			if _, err := nc.Write(rest); err != nil {
				t.Fatal(err)
			}
			_ = nc.Close()
			asked <- struct{}{}
			if <-answer {
				t.Errorf("a client that has left %d bytes is gone (late: %t)", size, isLate)
			}
			testenv.Until(t, "the message is retained",
				func() bool { return b.Retained().Get("t") != nil })
		}
	}
}
