//go:build e2e && unix

package bridges

import (
	"fmt"
	"testing"
	"time"
)

// section returns the lines of a bridge to a port, with short delays.
func section(port int, lines ...string) []string {
	return append([]string{
		"connection x", fmt.Sprintf("address 127.0.0.1:%d", port), "restart_timeout 1",
		"remote_clientid x",
	}, lines...)
}

// crossed sends messages both ways, and expects each of them once.
func crossed(near, far *station) {
	near.t.Helper()
	for qos := range byte(3) {
		near.publish("out/a", fmt.Sprint(qos), qos)
		far.expect(fmt.Sprint("out/a ", qos))
		far.publish("in/a", fmt.Sprint(qos), qos)
		near.expect(fmt.Sprint("in/a ", qos))
	}
}

// The bridge section is the same for both brokers.
func TestASectionOfMosquittoWorksInBothDirections(t *testing.T) {
	t.Parallel()
	for _, programs := range [][2]string{{unio, mosquitto}, {mosquitto, unio}, {unio, unio}} {
		for _, version := range []string{"mqttv31", "mqttv311", "mqttv50"} {
			t.Run(fmt.Sprint(programs[0] == unio, programs[1] == unio, version),
				func(t *testing.T) {
					t.Parallel()
					b := begin(t, programs[1])
					a := begin(t, programs[0], section(b.Port, "bridge_protocol_version "+version,
						"topic out/# out 2", "topic in/# in 2")...)
					near, far := a.join("in/#", 2), b.join("out/#", 2)
					a.awaitBridge()
					crossed(near, far)
				})
		}
	}
}

// A network that fails often, and brokers that are killed, lose and double nothing at QoS 2.
// Mosquitto would lose messages if it were killed, so it ends normally.
func TestNothingIsLostIfTheNetworkAndTheBrokersFail(t *testing.T) {
	t.Parallel()
	for _, program := range []string{unio, mosquitto} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			var lines []string
			if program == mosquitto {
				// Mosquitto 2.0.11 can have one message more in flight than its limit. After a
				// restart it publishes that message again, even if it has sent PUBREL for it.
				lines = []string{"max_inflight_messages 1000"}
			}
			b := begin(t, program, lines...)
			w := newWire(t, b)
			a := begin(t, unio, section(w.Port(), "topic out/# out 2", "topic in/# in 2")...)
			e := &exchange{near: a.join("in/#", 2), far: b.join("out/#", 2)}
			a.awaitBridge()
			crossed(e.near, e.far)
			for round := range 6 {
				e.send(20)
				w.Cut(true)
				e.send(20) // they wait
				w.Cut(false)
				w.Delay(time.Duration(round) * time.Millisecond)
				e.send(20)
				w.Cut(false) // a short cut
				e.receive()
				if round%2 == 0 {
					a.crash()
					e.near.connect()
				} else {
					b.restart()
					e.far.connect()
				}
				e.send(5)
				e.receive()
			}
		})
	}
}

// exchange sends numbered messages over a bridge, in both directions.
type exchange struct {
	near, far      *station
	sent, received int
}

func (e *exchange) send(count int) {
	e.near.t.Helper()
	for range count {
		e.near.publish("out/n", fmt.Sprint(e.sent), 2)
		e.far.publish("in/n", fmt.Sprint(e.sent), 2)
		e.sent++
	}
}

func (e *exchange) receive() {
	e.near.t.Helper()
	for ; e.received < e.sent; e.received++ {
		e.far.expect(fmt.Sprint("out/n ", e.received))
		e.near.expect(fmt.Sprint("in/n ", e.received))
	}
}
