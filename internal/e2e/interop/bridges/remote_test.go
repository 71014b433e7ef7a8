//go:build e2e && unix

package bridges

import (
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// A broker that has lost its session gets the messages again that it had not acknowledged, and
// those that waited.
func TestTheOtherBrokerMayForgetTheSession(t *testing.T) {
	t.Parallel()
	b := begin(t, mosquitto, "autosave_interval 0")
	w := newWire(t, b)
	a := begin(t, unio, section(w.Port(), "topic out/# out 2")...)
	near, far := a.join("none", 0), b.join("out/#", 2)
	a.awaitBridge()
	near.publish("out/x", "before", 2)
	far.expect("out/x before")
	a.Await("Received PUBCOMP from local") // otherwise the bridge has to send it again
	w.Cut(true)
	for n := range 50 {
		near.publish("out/x", fmt.Sprint(n), 2)
	}
	b.crash() // Mosquitto has not saved the session
	far = b.join("out/#", 2)
	w.Cut(false)
	for n := range 50 {
		far.expect(fmt.Sprint("out/x ", n))
	}
}

// badBroker accepts bridges, and then sends what no broker may send.
func badBroker(t *testing.T, version mqtt.Version, packets ...[]byte) (port int, seen chan string) {
	t.Helper()
	l := testenv.Listen(t)
	seen = make(chan string, 1000)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for n := 0; ; n++ {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 4096))
			out := (&mqtt.Connack{}).Append(nil, version)
			_, _ = c.Write(append(out, packets[n%len(packets)]...))
			_, _ = io.Copy(io.Discard, c) // until the bridge closes the connection
			_ = c.Close()
			seen <- fmt.Sprint(n)
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		testenv.Receive(t, done)
	})
	return l.Addr().(*net.TCPAddr).Port, seen
}

func TestAWrongBrokerHarmsNobody(t *testing.T) {
	t.Parallel()
	const v = mqtt.V311
	port, seen := badBroker(t, v,
		(&mqtt.Publish{Topic: []byte("in/#"), Payload: []byte("x")}).Append(nil, v),
		(&mqtt.Suback{PacketID: 7, Reasons: []mqtt.ReasonCode{0}}).Append(nil, v),
		(&mqtt.Subscribe{
			PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}},
		}).Append(nil, v),
		(&mqtt.Connect{Version: v, ClientID: "x"}).Append(nil, v),
		[]byte("\x90\xff\xff\xff\x7f garbage"), // a PUBLISH of this size is passed over
		[]byte("\xf0\x00"),
	)
	a := begin(t, unio, append([]string{"max_packet_size 100000"},
		section(port, "topic in/# in 2", "topic out/# out 1")...)...)
	local := a.join("#", 1)
	for n := range 7 {
		local.publish("out/x", fmt.Sprint(n), 1)
		local.expect(fmt.Sprint("out/x ", n))
		testenv.Receive(t, seen) // the bridge has ended this connection, and connects again
	}
}
