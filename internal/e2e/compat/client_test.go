//go:build e2e

package compat

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

const (
	hour = 60 * 60 // seconds
	day  = 24 * hour
)

// visitor is the CONNECT of a client that leaves nothing behind.
func visitor() mqtt.Connect { return mqtt.Connect{Version: mqtt.V5, CleanStart: true} }

// fresh is the CONNECT of a visitor with an id. It ends the session that has this id.
func fresh(id string) mqtt.Connect {
	p := visitor()
	p.ClientID = id
	return p
}

// durable is the CONNECT of a client whose session is stored.
func durable(id string) mqtt.Connect {
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	p.Properties.SetSessionExpiry(day)
	return p
}

// as adds a user name and a password.
func as(p mqtt.Connect, user, password string) mqtt.Connect {
	p.HasUsername, p.Username, p.HasPassword, p.Password = true, user, true, []byte(password)
	return p
}

// dial returns a client and its CONNACK, which may be a refusal.
func dial(t *testing.T, addr net.Addr, p mqtt.Connect) (*servertest.Client, mqtt.Connack) {
	t.Helper()
	c := servertest.Dial(t, addr, p.Version)
	c.Timeout = testenv.Patience
	return c, c.Connect(p)
}

// connect returns a client that the broker must accept.
func connect(t *testing.T, addr net.Addr, p mqtt.Connect) *servertest.Client {
	t.Helper()
	c, ack := dial(t, addr, p)
	if ack.Reason != mqtt.Success {
		t.Fatalf("client %q, user %q is refused: %v", p.ClientID, p.Username, ack.Reason)
	}
	return c
}

// resume returns a client whose session must be present.
func resume(t *testing.T, addr net.Addr, p mqtt.Connect) *servertest.Client {
	t.Helper()
	c, ack := dial(t, addr, p)
	if !ack.SessionPresent {
		t.Fatalf("client %q does not get its session: %v", p.ClientID, ack.Reason)
	}
	return c
}

// expectNoSession checks that a client is accepted, and has neither a session nor messages.
func expectNoSession(t *testing.T, addr net.Addr, id string) {
	t.Helper()
	c, ack := dial(t, addr, durable(id))
	if ack.Reason != mqtt.Success || ack.SessionPresent {
		t.Fatalf("client %q: %v, Session Present %t; want a new session", id, ack.Reason,
			ack.SessionPresent)
	}
	equal(t, "the queue of "+id, plain(drain(t, c)), nil)
}

func expectRefusal(t *testing.T, addr net.Addr, p mqtt.Connect) {
	t.Helper()
	if _, ack := dial(t, addr, p); ack.Reason == mqtt.Success {
		t.Errorf("client %q, user %q is accepted", p.ClientID, p.Username)
	}
}

// expectDenied checks that a client may connect, but not publish to a topic.
func expectDenied(t *testing.T, addr net.Addr, p mqtt.Connect, topic string) {
	t.Helper()
	reason := connect(t, addr, p).PublishPacket(message(topic, "denied", 1))
	if reason != mqtt.NotAuthorized {
		t.Errorf("a message of user %q on %s: %v", p.Username, topic, reason)
	}
}

// leave disconnects, and waits until the broker has read everything and closed the connection.
func leave(c *servertest.Client) { leaveWith(c, mqtt.Success) }

func leaveWith(c *servertest.Client, reason mqtt.ReasonCode) {
	c.Send(&mqtt.Disconnect{Reason: reason})
	_ = c.SetReadDeadline(time.Now().Add(c.Timeout)) // if this fails, so does Read
	_, _ = io.Copy(io.Discard, c)                    // a reset is an end, too
	_ = c.Close()
}

// subscribe leaves a stored session with a subscription behind.
func subscribe(t *testing.T, addr net.Addr, p mqtt.Connect, filter string) {
	t.Helper()
	c := connect(t, addr, p)
	c.Subscribe(filter, 2)
	leave(c)
}

func message(topic, payload string, qos byte) mqtt.Publish {
	return mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: qos}
}

// send publishes messages that the broker must accept.
func send(t *testing.T, c *servertest.Client, messages ...mqtt.Publish) {
	t.Helper()
	for _, m := range messages {
		if reason := c.PublishPacket(m); reason.Failed() {
			t.Fatalf("a message on %s is refused: %v", m.Topic, reason)
		}
	}
}

// publish sends payloads with QoS 1 as a visitor.
func publish(t *testing.T, addr net.Addr, topic string, payloads ...string) {
	t.Helper()
	c := connect(t, addr, visitor())
	for _, payload := range payloads {
		send(t, c, message(topic, payload, 1))
	}
	leave(c)
}

// receive returns the next n messages, and acknowledges them.
func receive(c *servertest.Client, n int) (all []*mqtt.Publish) {
	for range n {
		m := c.Message()
		c.Acknowledge(m)
		all = append(all, m)
	}
	return all
}

// drain returns all messages that wait for a client, and disconnects it. A message to itself marks
// the end of the queue.
func drain(t *testing.T, c *servertest.Client) (all []*mqtt.Publish) {
	t.Helper()
	end := "end/" + rand.Text()
	c.Subscribe(end, 1)
	send(t, c, message(end, "", 1))
	for {
		m := receive(c, 1)[0]
		if string(m.Topic) == end {
			c.Subscribe(end, 1) // after its SUBACK the store has the PUBACK, too
			leave(c)
			return all
		}
		all = append(all, m)
	}
}

// plain returns messages as "TOPIC PAYLOAD".
func plain(messages []*mqtt.Publish) (all []string) {
	for _, m := range messages {
		all = append(all, fmt.Sprintf("%s %s", m.Topic, m.Payload))
	}
	return all
}

// control sends commands to an endpoint below $CONTROL, and returns the response. No command may
// fail. The client leaves afterwards.
func control(t *testing.T, c *servertest.Client, endpoint string, commands ...object) any {
	t.Helper()
	topic := "$CONTROL/" + endpoint + "/v1"
	payload, err := json.Marshal(object{"commands": commands})
	must(t, err)
	c.Subscribe(topic+"/response", 0)
	send(t, c, message(topic, string(payload), 1))
	response := string(c.Message().Payload)
	if strings.Contains(response, `"error"`) {
		t.Fatalf("%s answers %s", topic, response)
	}
	leave(c)
	return decode[any](t, response)[0]
}
