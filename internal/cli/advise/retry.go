package advise

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/mqtt"
)

func repeatsPublish(t *trial) (outcome, error) {
	return repeats(t, "PUBLISH with QoS 1", func(p mqtt.Packet) uint16 {
		if p, ok := p.(*mqtt.Publish); ok && p.QoS == 1 {
			return p.PacketID
		}
		return 0
	})
}

func repeatsSubscribe(t *trial) (outcome, error) {
	return repeats(t, "SUBSCRIBE", func(p mqtt.Packet) uint16 {
		if p, ok := p.(*mqtt.Subscribe); ok {
			return p.PacketID
		}
		return 0
	})
}

// repeats leaves the first packet of a kind unanswered, and waits for it to come again. idOf
// returns the packet id, or 0 for another kind.
func repeats(t *trial, kind string, idOf func(mqtt.Packet) uint16) (outcome, error) {
	if err := t.connect(); err != nil {
		return outcome{}, err
	}
	if t.hello.Version == mqtt.V5 {
		return skip("MQTT 5.0 forbids repeating a packet on a connection"), nil
	}
	var original, repeat mqtt.Packet
	t.withhold = func(p mqtt.Packet) bool { return idOf(p) != 0 }
	err := t.await(kind, func(p mqtt.Packet) bool {
		original = p
		return idOf(p) != 0
	})
	if err != nil {
		return outcome{}, err
	}
	t.withhold = nil
	what := fmt.Sprintf("%v again with the packet id %d", original.Type(), idOf(original))
	again := func(p mqtt.Packet) bool {
		repeat = p
		return idOf(p) == idOf(original)
	}
	soon, err := t.watch(t.hold, what, again)
	if err != nil && !errors.Is(err, errLost) {
		return outcome{}, err
	}
	if !soon { // 3.1.1 demands a repeat only in a resumed session
		if resumed, err := t.reconnect(); !resumed {
			return fail("expected %s within %v, or in a persistent session", what, t.hold), err
		}
		if late, err := t.watch(t.hold, what, again); !late {
			return fail("expected %s, at the latest after a reconnect", what), err
		}
	}
	return compare(original, repeat, soon), nil
}

// compare judges a packet that has the type and the packet id of an unanswered one.
func compare(original, repeat mqtt.Packet, sameConnection bool) outcome {
	same, dup := false, true
	switch a := original.(type) {
	case *mqtt.Publish:
		b := repeat.(*mqtt.Publish)
		same, dup = bytes.Equal(a.Topic, b.Topic) && bytes.Equal(a.Payload, b.Payload), b.Dup
	case *mqtt.Subscribe:
		same = slices.Equal(a.Subscriptions, repeat.(*mqtt.Subscribe).Subscriptions)
	}
	switch {
	case !same:
		return fail("the device used the packet id for another %v", repeat.Type())
	case !sameConnection:
		return warn("the device repeated %v only after a reconnect", repeat.Type())
	case !dup:
		return warn("the device repeated PUBLISH without the DUP flag")
	}
	return pass("the device repeated %v with the same packet id", repeat.Type())
}

// noticesSilence answers nothing after CONNACK.
func noticesSilence(t *trial) (outcome, error) {
	if err := t.connect(); err != nil {
		return outcome{}, err
	}
	keepAlive := time.Duration(t.hello.KeepAlive) * time.Second
	if keepAlive == 0 {
		return fail("keep alive is 0, so the device cannot notice a dead connection"), nil
	}
	if keepAlive >= t.timeout {
		return fail("keep alive is %v: shorten it, or raise --timeout above it", keepAlive), nil
	}
	var pinged time.Time
	t.withhold = always
	err := t.await("a hang-up", func(p mqtt.Packet) bool {
		if p.Type() == mqtt.PINGREQ && pinged.IsZero() {
			pinged = time.Now()
		}
		return false
	})
	switch {
	case !errors.Is(err, errLost):
		return outcome{}, err
	case pinged.IsZero():
		return warn("the device hung up before it sent PINGREQ, perhaps for another reason"), nil
	}
	return pass("the device hung up %v after PINGREQ",
		time.Since(pinged).Round(time.Millisecond)), nil
}
