//go:build e2e

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// A verification waits until one place has all that was acknowledged to the writers of a load.
type verification struct {
	name string
	run  func(t *testing.T)
}

// traffic is a load that stores every kind of data that clients add to a cluster.
type traffic struct {
	*load
	publishers    []*publisher
	verifications []verification
}

// probe is a topic of the load that no publisher has. It shows whether something takes the others.
const probe = "load/probe"

// prepareTraffic configures a node that does not run yet for the load.
func prepareTraffic(t *testing.T, n *node) {
	t.Helper()
	n.logins = freeAddr(t)
	write(t, n.passwordFile(), "")
	n.add("", "max_queued_messages 1000000",
		listener("listener", n.logins), "password_file "+n.passwordFile())
}

// passwordFile is the file that prepareConsoleUsers names, too.
func (n *node) passwordFile() string { return filepath.Join(n.dir, "passwords") }

// startTraffic starts the load on a cluster, with a pause between the messages of each publisher.
func startTraffic(t *testing.T, c *cluster, pause time.Duration) *traffic {
	tr := &traffic{load: newLoad(t, c.nodes)}
	if c.old.has(t, level5) {
		tr.addQueue(c.nodes) // first, while nothing else takes the probe
		tr.addStream(c.nodes)
	}
	tr.addFlow(c.nodes)
	const publishers, retaining = 6, 2 // each node has one at QoS 1 and one at QoS 2
	for i := range publishers {
		tr.addSubscribers(i)
	}
	for i := range publishers {
		tr.publishers = append(tr.publishers, tr.publish(i, byte(1+i%2), i < retaining, pause))
	}
	tr.verify("retained", func(t *testing.T) { tr.expectRetained(t, tr.publishers[:retaining]) })
	tr.addSessions()
	tr.addWills()
	tr.addUsers(c.old.has(t, consoleSettings))
	return tr
}

func (tr *traffic) verify(name string, run func(t *testing.T)) {
	tr.verifications = append(tr.verifications, verification{name, run})
}

// expectWhole checks, after the end of the load, that nothing that was acknowledged is missing.
func (tr *traffic) expectWhole() {
	tr.t.Helper()
	tr.t.Logf("acknowledged: %v", tr.writers)
	for _, v := range tr.verifications {
		tr.t.Run("load/"+v.name, v.run)
	}
}

// delivery says how often a message that was published at QoS 2 may arrive.
type delivery int

const (
	exactlyOnce delivery = iota
	atLeastOnce
)

// expectMessages waits until an inbox has every message of some publishers. A publisher's messages
// keep their order, so a repeated one has arrived by then, too.
func expectMessages(t *testing.T, in *inbox, d delivery, publishers ...*publisher) {
	t.Helper()
	var doubled []string
	err := testenv.Poll(testenv.Patience, func() error {
		var lost []string
		doubled = nil
		for _, p := range publishers {
			for number := range p.count() {
				switch count := in.count(p.topic(number)); {
				case count == 0:
					lost = append(lost, p.topic(number))
				case count > 1 && p.qos == 2 && d == exactlyOnce:
					doubled = append(doubled, p.topic(number))
				}
			}
		}
		if len(lost) > 0 {
			return fmt.Errorf("%d messages are missing: %s", len(lost), lost[:min(20, len(lost))])
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	equal(t, "messages at QoS 2 that are doubled", doubled, nil)
}

// addSubscribers gives a publisher two sessions: one is connected, and the other one has a queue.
func (tr *traffic) addSubscribers(number int) {
	online, offline := fmt.Sprint("online", number), fmt.Sprint("offline", number)
	for _, id := range []string{online, offline} {
		subscribe(tr.t, tr.node(number).addr, durable(id), fmt.Sprint("load/", number, "/#"))
	}
	in := tr.read(number+1, online)
	tr.verify(online, func(t *testing.T) {
		expectMessages(t, in, exactlyOnce, tr.publishers[number])
	})
	tr.verify(offline, func(t *testing.T) {
		expectMessages(t, tr.read(number, offline), exactlyOnce, tr.publishers[number])
	})
}

// readFrom subscribes a new session, and returns what it gets.
func (tr *traffic) readFrom(t *testing.T, id, filter string, qos mqtt.SubscribeOptions) *inbox {
	t.Helper()
	c := connect(t, tr.node(0).addr, durable(id))
	c.Subscribe(filter, qos)
	leave(c)
	return tr.read(0, id)
}

func (tr *traffic) addQueue(nodes []*node) {
	define(tr.t, nodes[0], "/queues/load", object{"filter": "load/#"})
	for _, n := range nodes {
		publishWhenTaken(tr.t, n, probe, "")
	}
	tr.verify("queue", func(t *testing.T) {
		in := tr.readFrom(t, "queue-member", "$queue/load", 1)
		expectMessages(t, in, atLeastOnce, tr.publishers...)
	})
}

func (tr *traffic) addStream(nodes []*node) {
	const ownProbe = "probe/stream"
	define(tr.t, nodes[0], "/streams/load", object{"filters": []string{"load/#", ownProbe}})
	for _, n := range nodes {
		publishWhenTaken(tr.t, n, ownProbe, "")
	}
	tr.verify("stream", func(t *testing.T) {
		in := tr.readFrom(t, "load-reader", "$s/earliest/load/#", 2)
		expectMessages(t, in, exactlyOnce, tr.publishers...)
	})
}

// addFlow sends the topic of each message to a web server.
func (tr *traffic) addFlow(nodes []*node) {
	in := new(inbox)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var result struct{ Topic string }
		if err := json.NewDecoder(r.Body).Decode(&result); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		in.add(result.Topic)
	}))
	tr.t.Cleanup(server.Close)
	define(tr.t, nodes[0], "/connectors/load", object{"type": "http", "url": server.URL})
	define(tr.t, nodes[0], "/flows/load", object{
		"sql": `SELECT topic FROM "load/#"`, "actions": []object{{"connector": "load"}},
	})
	for i, n := range nodes {
		topic := fmt.Sprint(probe, "/", i)
		testenv.Until(tr.t, "the flow takes "+topic, func() bool {
			publish(tr.t, n.addr, topic, "")
			return in.count(topic) > 0
		})
	}
	tr.verify("flow", func(t *testing.T) { expectMessages(t, in, atLeastOnce, tr.publishers...) })
}

func (tr *traffic) expectRetained(t *testing.T, publishers []*publisher) {
	for _, p := range publishers {
		c := connect(t, tr.node(p.number).addr, visitor())
		c.Subscribe(p.topic("#"), 1)
		var want []string
		for number := range p.count() {
			want = append(want, fmt.Sprint(p.topic(number), " ", number))
		}
		got := append(receive(c, len(want)), drain(t, c)...)
		equal(t, "retained messages", sorted(plain(got)), sorted(want))
	}
}

// devicePause is the time between two new sessions or wills. Users cost a hash, and come slower.
const devicePause = 200 * time.Millisecond

// visit connects a client, subscribes it to a filter, and closes its connection without DISCONNECT.
func (tr *traffic) visit(n *node, p mqtt.Connect, filter string) error {
	c, _, err := tr.connect(n.addr, p)
	if err != nil {
		return err
	}
	defer c.Close()
	reason, err := c.TrySubscribe(filter, 1)
	if err == nil && reason.Failed() {
		return reason
	}
	return err
}

// addSessions creates one session with a subscription after the other.
func (tr *traffic) addSessions() {
	device := func(number int) mqtt.Connect { return durable(fmt.Sprint("device", number)) }
	w := tr.write("sessions", devicePause, func(number int) error {
		return tr.visit(tr.node(number), device(number), "devices")
	})
	tr.verify(w.name, func(t *testing.T) {
		publish(t, tr.node(0).addr, "devices", "hello")
		for number := range w.count() {
			c := resume(t, tr.node(number).addr, device(number))
			equal(t, "the queue", plain(receive(c, 1)), []string{"devices hello"})
			leave(c)
		}
	})
}

// addWills creates one session with a delayed will after the other.
func (tr *traffic) addWills() {
	id := func(number int) string { return fmt.Sprint("testator", number) }
	subscribe(tr.t, tr.node(0).addr, durable("load-heir"), "testament/#")
	w := tr.write("wills", devicePause, func(number int) error {
		p := durable(id(number))
		p.Will = &mqtt.Will{Topic: "testament/" + p.ClientID, QoS: 1}
		p.Will.Properties.SetWillDelay(hour)
		return tr.visit(tr.node(number), p, "unused")
	})
	tr.verify(w.name, func(t *testing.T) {
		for number := range w.count() { // the end of a session ends the delay
			leave(connect(t, tr.node(number).addr, fresh(id(number))))
		}
		in := tr.read(0, "load-heir")
		testenv.Eventually(t, func() error {
			for number := range w.count() {
				if in.count("testament/"+id(number)) == 0 {
					return fmt.Errorf("the will of %s is missing", id(number))
				}
			}
			return nil
		})
	})
}

// addUsers creates one user after the other, in turns in the password file and, if the release
// has them, among the console's users.
func (tr *traffic) addUsers(hasConsoleUsers bool) {
	name := func(number int) string { return fmt.Sprint("user", number) }
	w := tr.write("users", 3*devicePause, func(number int) error {
		n := tr.node(number)
		file := n.passwordFile()
		if hasConsoleUsers && number%2 == 1 {
			file = "(console)"
		}
		_, err := request(n.socket, "", "PUT", "/api/v1/users",
			object{"file": file, "name": name(number), "password": "of " + name(number)})
		return err
	})
	tr.verify(w.name, func(t *testing.T) {
		var want []string
		for number := range w.count() {
			want = append(want, name(number))
		}
		for _, n := range *tr.nodes.Load() {
			users := ask[list[struct{ Name string }]](t, n, "GET", "/users", nil).Items
			var got []string
			for _, user := range users {
				got = append(got, user.Name)
			}
			equal(t, "the users that are missing", missing("", want, got), nil)
			for _, user := range want[:2] { // Each login costs a password hash.
				leave(connect(t, n.logins, as(visitor(), user, "of "+user)))
			}
		}
	})
}
