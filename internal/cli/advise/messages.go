package advise

import (
	"errors"
	"strings"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// subscribeTime is how long a device takes at most to send the SUBSCRIBEs of a connection.
const subscribeTime = 2 * time.Second

func connects(t *trial) (outcome, error) {
	if err := t.connect(); err != nil {
		return outcome{}, err
	}
	if t.hello.Version == mqtt.V31 {
		return warn("the device uses MQTT 3.1: AWS IoT takes only 3.1.1 and 5.0"), nil
	}
	return pass("MQTT %v, client id %.100q, keep alive %d s",
		t.hello.Version, t.hello.ClientID, t.hello.KeepAlive), nil
}

// first accepts a connection, and returns its first packet of a type.
func first[P mqtt.Packet](t *trial, what string) (found P, err error) {
	if err := t.connect(); err != nil {
		return found, err
	}
	err = t.await(what, func(p mqtt.Packet) (ok bool) {
		found, ok = p.(P)
		return ok
	})
	return found, err
}

func publishes(t *trial) (outcome, error) {
	p, err := first[*mqtt.Publish](t, "PUBLISH")
	if err != nil {
		return outcome{}, err
	}
	if p.QoS == 2 {
		return warn("the device published to %.100q with QoS 2, which AWS IoT lacks", p.Topic), nil
	}
	return pass("%d bytes to %.100q with QoS %d", len(p.Payload), p.Topic, p.QoS), nil
}

func subscribes(t *trial) (outcome, error) {
	p, err := first[*mqtt.Subscribe](t, "SUBSCRIBE")
	if err != nil {
		return outcome{}, err
	}
	s := p.Subscriptions[0]
	if s.Options.QoS() == 2 {
		return warn("the device subscribed to %.100q with QoS 2, which AWS IoT lacks", s.Filter), nil
	}
	return pass("%.100q with QoS %d", s.Filter, s.Options.QoS()), nil
}

func acknowledges(t *trial) (outcome, error) { return takes(t, "test") }

// fragments sends a message that fills four TLS records.
func fragments(t *trial) (outcome, error) { return takes(t, strings.Repeat("x", 64<<10)) }

func takes(t *trial, text string) (outcome, error) {
	if err := t.connect(); err != nil {
		return outcome{}, err
	}
	name, err := t.trigger()
	if err != nil {
		return outcome{}, err
	}
	return deliver(t, name, text, func(mqtt.Packet) {})
}

// deliver publishes with QoS 1, and waits for the PUBACK. see gets the packets until then.
func deliver(t *trial, name, text string, see func(mqtt.Packet)) (outcome, error) {
	if !t.publish(name, 1, fields{"message": text}) {
		return skip("the message is above the device's Maximum Packet Size, %d",
			t.hello.Properties.MaximumPacketSize), nil
	}
	var ack *mqtt.Ack
	err := t.await("PUBACK", func(p mqtt.Packet) bool {
		see(p)
		ack, _ = p.(*mqtt.Ack)
		return p.Type() == mqtt.PUBACK
	})
	switch {
	case errors.Is(err, errLost):
		return fail("the device hung up instead of acknowledging a message to %.100q", name), nil
	case err != nil:
		return outcome{}, err
	case ack.PacketID != t.lastID:
		return fail("PUBACK has the packet id %d, not %d", ack.PacketID, t.lastID), nil
	case ack.Reason.Failed():
		return warn("PUBACK has the reason code %v", ack.Reason), nil
	}
	return pass("the device acknowledged a message to %.100q", name), nil
}

func resumes(t *trial) (outcome, error) {
	if err := t.connect(); err != nil {
		return outcome{}, err
	}
	if t.hello.Version == mqtt.V5 && t.hello.Properties.SessionExpiry == 0 {
		return fail("the session ends with the connection: set a Session Expiry Interval"), nil
	}
	if t.hello.Version != mqtt.V5 && t.hello.CleanStart {
		return fail("the session ends with the connection: set Clean Session to 0"), nil
	}
	name, err := t.trigger()
	if err != nil {
		return outcome{}, err
	}
	// A SUBSCRIBE that the hang-up left unanswered would rightly come again.
	_, err = t.watch(min(t.hold, subscribeTime), "the hang-up", never)
	if err != nil && !errors.Is(err, errLost) {
		return outcome{}, err
	}
	if resumed, err := t.reconnect(); !resumed {
		return fail("the device came back with a clean start, or with another client id"), err
	}
	again := false
	o, err := deliver(t, name, "test", func(p mqtt.Packet) {
		again = again || subscribesTo(p, name)
	})
	if err != nil || o.verdict != passed {
		return o, err
	}
	if !again {
		again, err = t.watch(min(t.hold, subscribeTime), "the end of the test",
			func(p mqtt.Packet) bool { return subscribesTo(p, name) })
	}
	if again {
		return fail("the device subscribed to %.100q again, though its session was present",
			name), nil
	}
	if errors.Is(err, errLost) { // it has the message, and may leave
		err = nil
	}
	return pass("the device resumed its session, and acknowledged a stored message"), err
}
