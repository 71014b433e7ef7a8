//go:build e2e

package compat

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// The kinds of data in this file came with 0.4.0 and cluster level 5.

// level5 is an option that came with streams, queues and the modes of flows, which have no option
// of their own.
const level5 = "delayed_messages"

// define stores a definition. A new cluster refuses it until it has raised its level.
func define(t *testing.T, n *node, path string, definition object) {
	t.Helper()
	testenv.Eventually(t, func() error {
		_, err := request(n.socket, "", "PUT", "/api/v1"+path, definition)
		return err
	})
}

// publishWhenTaken publishes a message with QoS 1 as soon as something takes its topic.
func publishWhenTaken(t *testing.T, n *node, topic, payload string) {
	t.Helper()
	c := connect(t, n.addr, visitor())
	testenv.Eventually(t, func() error {
		if reason := c.PublishPacket(message(topic, payload, 1)); reason != mqtt.Success {
			return fmt.Errorf("a message on %s: %v", topic, reason)
		}
		return nil
	})
	leave(c)
}

// awaitBody waits until a GET succeeds with a body for which ready is true, and returns that body.
func awaitBody(t *testing.T, n *node, path string, ready func(body string) bool) (body string) {
	t.Helper()
	testenv.Eventually(t, func() (err error) {
		body, err = request(n.socket, "", "GET", "/api/v1"+path, nil)
		if err == nil && !ready(body) {
			err = fmt.Errorf("%s answers %s", path, body)
		}
		return err
	})
	return body
}

// awaitItems waits until a list has a number of items, and returns them.
func awaitItems(t *testing.T, n *node, path string, count int) []object {
	t.Helper()
	items := func(body string) []object { return decode[list[object]](t, body)[0].Items }
	return items(awaitBody(t, n, path, func(body string) bool { return len(items(body)) == count }))
}

// awaitLines waits until a stream has a number of messages, and returns them.
func awaitLines(t *testing.T, n *node, stream string, count int) []object {
	t.Helper()
	return decode[object](t, awaitBody(t, n, "/streams/"+stream+"/messages",
		func(body string) bool { return len(decode[object](t, body)) == count }))
}

// fillStreams stores a stream, a history, and the position of a session that has read some of the
// stream.
func fillStreams(t *testing.T, n *node, _ *version) check {
	define(t, n, "/streams/plant", object{"filters": []string{"plant/#"}, "max_age": "7d"})
	define(t, n, "/streams/rooms", object{"filters": []string{"rooms/#"}, "keep": 10})
	publishWhenTaken(t, n, "plant/x", "1")
	publishWhenTaken(t, n, "rooms/a", "1")
	awaitLines(t, n, "plant", 1)
	reader := connect(t, n.addr, durable("stream-reader"))
	reader.Subscribe("$s/earliest/plant/#", 2)
	equal(t, "the stream", plain(receive(reader, 1)), []string{"plant/x 1"})
	reader.Subscribe("unused", 1) // after its SUBACK the store has the PUBCOMP, too
	leave(reader)
	c := connect(t, n.addr, fresh("plc"))
	send(t, c, decorated(message("plant/é", "2\xff", 2)),
		message("rooms/b", "2", 1), message("rooms/a", "3", 1))
	leave(c)
	plant, rooms := awaitLines(t, n, "plant", 2), awaitLines(t, n, "rooms", 3)

	return func(t *testing.T, n *node, _ *version) {
		expectItems(t, awaitLines(t, n, "plant", 2), plant)
		expectItems(t, awaitLines(t, n, "rooms", 3), rooms)
		publish(t, n.addr, "plant/x", "3")
		equal(t, "what the reader has not had",
			plain(receive(resume(t, n.addr, durable("stream-reader")), 2)),
			[]string{"plant/é 2\xff", "plant/x 3"})
		c := connect(t, n.addr, visitor())
		c.Subscribe("$history/1/rooms/#", 1)
		equal(t, "the last values", plain(receive(c, 2)), []string{"rooms/b 2", "rooms/a 3"})
	}
}

// fillQueue stores a queue with a dead letter, and with messages that wait for a member.
func fillQueue(t *testing.T, n *node, _ *version) check {
	const deadLetters = "/queues/work/dead-letters"
	define(t, n, "/queues/work", object{"filter": "work/#"})
	publishWhenTaken(t, n, "work/x", "rejected")
	member := connect(t, n.addr, visitor())
	member.Subscribe("$queue/work", 1)
	member.Send(&mqtt.Ack{
		Kind: mqtt.PUBACK, PacketID: member.Message().PacketID, Reason: mqtt.UnspecifiedError,
	})
	letters := awaitItems(t, n, deadLetters, 1)
	leave(member)
	publish(t, n.addr, "work/x", "1", "2")

	return func(t *testing.T, n *node, _ *version) {
		expectItems(t, awaitItems(t, n, deadLetters, 1), letters)
		publish(t, n.addr, "work/x", "3")
		member := connect(t, n.addr, visitor())
		member.Subscribe("$queue/work", 1)
		equal(t, "the queue", plain(receive(member, 3)),
			[]string{"work/x 1", "work/x 2", "work/x 3"})
	}
}

func prepareDelayed(_ *testing.T, n *node, _ *version) fill {
	n.add(level5, "delayed_messages true")
	return fillDelayed
}

// fillDelayed stores two messages that are not due for a day. The check replaces one by its key.
func fillDelayed(t *testing.T, n *node, _ *version) check {
	keyed := func(seconds int, payload string) mqtt.Publish {
		m := message(fmt.Sprintf("$delayed/%d/light", seconds), payload, 1)
		m.Properties.AddUser("delay-key", "motion")
		return m
	}
	publishWhenTaken(t, n, fmt.Sprintf("$delayed/%d/heating", day), "off")
	c := connect(t, n.addr, visitor())
	send(t, c, keyed(2*day, "off"))
	leave(c)
	waiting := awaitItems(t, n, "/delayed", 2)

	return func(t *testing.T, n *node, _ *version) {
		expectItems(t, awaitItems(t, n, "/delayed", 2), waiting)
		c := connect(t, n.addr, visitor())
		c.Subscribe("light", 1)
		send(t, c, keyed(0, "dim"))
		equal(t, "the replacement", plain(receive(c, 1)), []string{"light dim"})
		expectItems(t, awaitItems(t, n, "/delayed", 1), waiting[:1])
	}
}

// fillFlowState stores a flow that passes only changes, and the last value that it has passed.
func fillFlowState(t *testing.T, n *node, _ *version) check {
	subscribe(t, n.addr, durable("change-watcher"), "changed")
	define(t, n, "/flows/changes", object{
		"sql": `SELECT payload.n AS n FROM "level"`, "changes": true,
		"actions": []object{{"topic": "changed", "payload": "${n}"}},
	})
	expectChange := func(t *testing.T, n *node, want string) {
		t.Helper()
		c := resume(t, n.addr, durable("change-watcher"))
		equal(t, "changes", plain(append(receive(c, 1), drain(t, c)...)), []string{want})
	}
	publishWhenTaken(t, n, "level", `{"n":1}`)
	expectChange(t, n, "changed 1")

	return func(t *testing.T, n *node, _ *version) {
		publish(t, n.addr, "level", `{"n":1}`, `{"n":2}`)
		expectChange(t, n, "changed 2")
	}
}
