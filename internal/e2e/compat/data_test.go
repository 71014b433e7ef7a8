//go:build e2e

package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// kind is one kind of stored data.
type kind struct {
	name      string
	needs     string // the option that a version must have; empty for all versions
	clustered bool   // the test of clusters has it, too
	// prepare adds to the configuration of a node that does not run yet, and writes the files that
	// this names. The kind's functions get v, the version that runs when they are called.
	prepare func(t *testing.T, n *node, v *version) fill
}

// A fill stores data in a running broker. It returns the check of that data.
type fill func(t *testing.T, n *node, v *version) check

// A check expects the data whole. It consumes the data, so it can run only once.
type check func(t *testing.T, n *node, v *version)

var kinds = []kind{
	{"sessions", "", true, fill(fillSessions).alone},
	{"qos2", "", true, fill(fillQoS2).alone},
	{"retained", "", true, fill(fillRetained).alone},
	{"wills", "", true, fill(fillWills).alone},
	{"shared", "", true, fill(fillShared).alone},
	{"ended", "", true, fill(fillEnded).alone},
	{"mount point", "mount_point", false, prepareMountPoint},
	{"passwords", "password_file", false, preparePasswords},
	{"dynamic security", "plugin", false, prepareDynamicSecurity},
	{"bridge", "connection", false, prepareBridge},
	{"accounts", "admin_listener", true, fill(fillAccounts).alone},
	{"bans", "admin_listener", true, fill(fillBans).alone},
	{"undo", "admin_listener", false, fill(fillUndo).alone},
	{"flows", "flow_allow_hosts", true, prepareFlows},
	{"console users", consoleSettings, true, prepareConsoleUsers},
	{"console rules", consoleSettings, true, fill(fillConsoleRules).alone},
	{"console bridge", consoleSettings, true, prepareConsoleBridge},
	{"tenants", "tenant_from", true, prepareTenants},
	{"things", "things", true, prepareThings},
	{"streams", level5, true, fill(fillStreams).alone},
	{"queue", level5, true, fill(fillQueue).alone},
	{"delayed", level5, true, prepareDelayed},
	{"flow state", level5, true, fill(fillFlowState).alone}, // after "flows", which counts flows
}

// alone is the prepare of a kind that needs no configuration.
func (f fill) alone(*testing.T, *node, *version) fill { return f }

// prepare prepares a node for those kinds that a version has. The result fills all of them, and
// checks each in a subtest.
func prepare(t *testing.T, n *node, v *version, kinds []kind) fill {
	t.Helper()
	var names []string
	var fills []fill
	for _, k := range kinds {
		if k.needs == "" || v.has(t, k.needs) {
			names, fills = append(names, k.name), append(fills, k.prepare(t, n, v))
		}
	}
	return func(t *testing.T, n *node, v *version) check {
		var checks []check
		for _, f := range fills {
			checks = append(checks, f(t, n, v))
		}
		return func(t *testing.T, n *node, v *version) {
			for i, c := range checks {
				t.Run(names[i], func(t *testing.T) { c(t, n, v) })
			}
		}
	}
}

// decorated returns a message with all properties that a broker forwards.
func decorated(m mqtt.Publish) mqtt.Publish {
	p := &m.Properties
	p.SetPayloadFormat(0)
	p.SetMessageExpiry(day)
	p.SetContentType("text/plain")
	p.SetResponseTopic("reply")
	p.SetCorrelationData([]byte{0, 0xff})
	p.AddUser("twice", "b")
	p.AddUser("twice", "a")
	return m
}

// detailed returns messages with all that a subscriber sees of them. The expiry interval counts
// down, so it is rounded up to hours.
func detailed(messages []*mqtt.Publish) (all []string) {
	for _, m := range messages {
		p := &m.Properties
		all = append(all, fmt.Sprintf("%s qos=%d retain=%t expiry=%dh ids=%d %t %q %q %x %s %q",
			m.Topic, m.QoS, m.Retain, (p.MessageExpiry+hour-1)/hour, p.SubscriptionIDs,
			p.Has(mqtt.PropPayloadFormat), p.ContentType, p.ResponseTopic, p.CorrelationData,
			p.User, m.Payload))
	}
	return all
}

// fillSessions stores enough sessions to reach many shards, half of them with MQTT 3.1.1. Each has
// messages of its own, and large ones that all share.
func fillSessions(t *testing.T, n *node, _ *version) check {
	const sessions, noLocal, retainAsPublished = 40, 4, 8
	client := func(i int) mqtt.Connect {
		p := durable(fmt.Sprint("session", i))
		p.Version = []mqtt.Version{mqtt.V311, mqtt.V5}[i%2]
		return p
	}
	want := make([][]*mqtt.Publish, sessions)
	expect := func(i int, m mqtt.Publish) {
		if client(i).Version != mqtt.V5 {
			m.Properties, m.Retain = mqtt.Properties{}, false
		} else if strings.HasPrefix(string(m.Topic), "own/") {
			m.Properties.AddSubscriptionID(uint32(i))
		}
		want[i] = append(want[i], &m)
	}
	for i := range sessions {
		c := connect(t, n.addr, client(i))
		s := &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
			{Filter: fmt.Sprintf("own/%d/#", i), Options: 2},
		}}
		options := mqtt.SubscribeOptions(1)
		if c.Version == mqtt.V5 {
			s.Properties.AddSubscriptionID(uint32(i))
			options |= noLocal | retainAsPublished
		}
		c.Send(s)
		servertest.Expect[*mqtt.Suback](c)
		c.Subscribe("common/+", options)
		leave(c)
	}
	c := connect(t, n.addr, visitor())
	for round := range 3 {
		common := message("common/x", strings.Repeat(fmt.Sprint(round), 2000), 1)
		common.Retain = true
		for i := range sessions {
			topic := fmt.Sprintf("own/%d/é", i)
			own := decorated(message(topic, fmt.Sprint(round), byte(1+round%2)))
			send(t, c, own)
			expect(i, own)
			expect(i, common)
		}
		send(t, c, common)
	}
	leave(c)

	return func(t *testing.T, n *node, _ *version) {
		c := connect(t, n.addr, visitor())
		for i := range sessions { // the subscriptions still work
			m := message(fmt.Sprintf("own/%d/later", i), "later", 1)
			send(t, c, m)
			expect(i, m)
		}
		for i := range sessions {
			c := resume(t, n.addr, client(i))
			if i == sessions-1 { // No Local; the others have been served by now
				send(t, c, message("common/x", "echo", 1))
			}
			equal(t, client(i).ClientID, detailed(drain(t, c)), detailed(want[i]))
		}
	}
}

// fillQoS2 stops three exchanges halfway: a publisher owes PUBREL, one subscriber owes PUBREC, and
// another one PUBCOMP.
func fillQoS2(t *testing.T, n *node, _ *version) check {
	publisher := connect(t, n.addr, durable("owes-pubrel"))
	slow := connect(t, n.addr, durable("owes-pubrec"))
	quick := connect(t, n.addr, durable("owes-pubcomp"))
	slow.Subscribe("once", 2)
	quick.Subscribe("once", 2)
	send(t, publisher, message("once", "done", 2)) // so that no packet id is a session's first
	doneSlow, doneQuick := receive(slow, 1)[0].PacketID, receive(quick, 1)[0].PacketID
	send(t, publisher, message("once", "a", 2))
	idSlow, idQuick := slow.Message().PacketID, quick.Message().PacketID
	quick.Send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: idQuick})
	servertest.Expect[*mqtt.Ack](quick)
	open := message("once", "b", 2)
	open.PacketID = 77
	publisher.Send(&open)
	servertest.Expect[*mqtt.Ack](publisher)

	return func(t *testing.T, n *node, _ *version) {
		c := resume(t, n.addr, durable("owes-pubrel"))
		open.Dup = true
		send(t, c, open)
		equal(t, "without PUBREC", resent(t, n, "owes-pubrec", doneSlow),
			[]string{fmt.Sprintf("PUBLISH a %d dup=true", idSlow)})
		equal(t, "without PUBCOMP", resent(t, n, "owes-pubcomp", doneQuick),
			[]string{fmt.Sprint("PUBREL ", idQuick)})
	}
}

// resent returns what a session gets before the message "b", which must be the last one. The PUBREL
// for the packet id done is left out: a broker need not sync the PUBCOMP that has answered it.
func resent(t *testing.T, n *node, id string, done uint16) (packets []string) {
	t.Helper()
	c := resume(t, n.addr, durable(id))
	for {
		switch p := c.Receive().(type) {
		case *mqtt.Publish:
			if string(p.Payload) == "b" {
				equal(t, "after the last message for "+id, plain(drain(t, c)), nil)
				return packets
			}
			packets = append(packets,
				fmt.Sprintf("PUBLISH %s %d dup=%t", p.Payload, p.PacketID, p.Dup))
		case *mqtt.Ack:
			if p.PacketID != done {
				packets = append(packets, fmt.Sprint(p.Kind, " ", p.PacketID))
			}
		default:
			t.Fatalf("%s gets %v", id, p.Type())
		}
	}
}

func retained(m mqtt.Publish) mqtt.Publish {
	m.Retain = true
	return m
}

// retainedBelow returns the retained messages for a filter, sorted. It waits for a
// number of them.
func retainedBelow(t *testing.T, n *node, filter string, atLeast int) []string {
	t.Helper()
	c := connect(t, n.addr, visitor())
	c.Subscribe(filter, 2)
	return sorted(detailed(append(receive(c, atLeast), drain(t, c)...)))
}

func sorted(texts []string) []string { return slices.Sorted(slices.Values(texts)) }

func fillRetained(t *testing.T, n *node, _ *version) check {
	var want []*mqtt.Publish
	c := connect(t, n.addr, visitor())
	keep := func(topic, payload string, qos int) {
		m := retained(decorated(message(topic, payload, byte(qos))))
		send(t, c, m)
		want = append(want, &m)
	}
	for i := range 300 {
		keep(fmt.Sprint("kept/", i), fmt.Sprint(i, "\x00\xff"), i%3)
	}
	keep("kept/large", strings.Repeat("0123456\xfe", 32<<10), 1)
	keep("kept/é/ /", "odd levels", 2)
	send(t, c, retained(message("kept/cleared", "x", 1)), retained(message("kept/cleared", "", 1)))
	leave(c)

	return func(t *testing.T, n *node, _ *version) {
		equal(t, "retained messages", retainedBelow(t, n, "kept/#", len(want)),
			sorted(detailed(want)))
	}
}

// fillWills stores the delayed wills of a client that has left, and of one that is connected.
func fillWills(t *testing.T, n *node, _ *version) check {
	subscribe(t, n.addr, durable("heir"), "will/#")
	testator := func(id string) *servertest.Client {
		p := durable(id)
		p.Will = &mqtt.Will{Topic: "will/" + id, Payload: []byte("bye"), QoS: 1}
		p.Will.Properties.SetWillDelay(hour)
		return connect(t, n.addr, p)
	}
	leaveWith(testator("absent"), mqtt.DisconnectWithWill)
	testator("present")

	return func(t *testing.T, n *node, _ *version) {
		// A broker that stops may publish the wills of connected clients.
		got := plain(drain(t, resume(t, n.addr, durable("heir"))))
		if slices.Contains(got, "will/absent bye") {
			t.Error("a will was published before its delay had passed")
		}
		for _, id := range []string{"absent", "present"} { // the end of a session ends the delay
			leave(connect(t, n.addr, fresh(id)))
		}
		c := resume(t, n.addr, durable("heir"))
		got = slices.Concat(got, plain(receive(c, 2-len(got))), plain(drain(t, c)))
		equal(t, "wills", sorted(got), []string{"will/absent bye", "will/present bye"})
	}
}

func fillShared(t *testing.T, n *node, _ *version) check {
	members := []string{"worker1", "worker2"}
	for _, id := range members {
		subscribe(t, n.addr, durable(id), "$share/workers/tasks")
	}
	tasks := strings.Split("abcdefghijklmnopqrst", "")
	publish(t, n.addr, "tasks", tasks[:10]...)

	return func(t *testing.T, n *node, _ *version) {
		publish(t, n.addr, "tasks", tasks[10:]...)
		var got []string
		for _, id := range members {
			for _, m := range drain(t, resume(t, n.addr, durable(id))) {
				got = append(got, string(m.Payload))
			}
		}
		equal(t, "what the group gets", sorted(got), tasks)
	}
}

// fillEnded ends a session, which must not come back.
func fillEnded(t *testing.T, n *node, _ *version) check {
	subscribe(t, n.addr, durable("ended"), "ended")
	publish(t, n.addr, "ended", "dropped")
	leave(connect(t, n.addr, fresh("ended")))

	return func(t *testing.T, n *node, _ *version) { expectNoSession(t, n.addr, "ended") }
}
