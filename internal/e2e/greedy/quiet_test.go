//go:build e2e && linux

package greedy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// quiet is the user who does ordinary things at a low rate, and expects all of them to work.
type quiet struct {
	*user
	pace time.Duration // between two rounds
	// clean and stored get their own messages, at QoS 0 and at QoS 1.
	clean, stored *servertest.Client
	rounds        int
}

func newQuiet(u *user, pace time.Duration) *quiet {
	u.Helper()
	q := &quiet{user: u, pace: pace}
	if u.tenant != "" {
		u.check(u.ask("PUT", "/flows/echo", object{
			"sql":     "SELECT payload AS text FROM 'quiet/flow'",
			"actions": []object{{"topic": "quiet/result", "payload": "${text}"}},
		}, nil))
	}
	u.check(q.logIn())
	return q
}

func (q *quiet) logIn() (err error) {
	q.clean, err = q.subscriber("quiet-clean", false, "quiet/clean")
	if err != nil {
		return err
	}
	q.stored, err = q.subscriber("quiet-stored", true, "quiet/stored")
	return err
}

func (q *quiet) subscriber(id string, stored bool, filters ...string) (*servertest.Client, error) {
	c, err := q.connect(hello(id, stored), testenv.Patience)
	if err != nil {
		return nil, err
	}
	q.Cleanup(func() { _ = c.Close() })
	for _, filter := range filters {
		if code, err := c.TrySubscribe(filter, 1); err != nil || code.Failed() {
			return nil, fmt.Errorf("subscribe to %s: %w", filter, errors.Join(code, err))
		}
	}
	return c, nil
}

// run plays rounds for some time. It returns the times of the round trips at QoS 0 and at QoS 1.
func (q *quiet) run(length time.Duration) (trips [2][]time.Duration, err error) {
	ticker, chores := time.NewTicker(q.pace), time.Now()
	defer ticker.Stop()
	for end := time.Now().Add(length); time.Now().Before(end); <-ticker.C {
		q.rounds++
		text := fmt.Sprint("round ", q.rounds)
		for qos, c := range []*servertest.Client{q.clean, q.stored} {
			name, began := []string{"quiet/clean", "quiet/stored"}[qos], time.Now()
			p := mqtt.Publish{Topic: []byte(name), Payload: []byte(text), QoS: byte(qos)}
			if err := exchange(c, p, name, text); err != nil {
				return trips, err
			}
			trips[qos] = append(trips[qos], time.Since(began))
		}
		if time.Since(chores) > 500*time.Millisecond {
			if err := q.doChores(text); err != nil {
				return trips, err
			}
			chores = time.Now()
		}
	}
	return trips, nil
}

// exchange publishes, and expects the next message to have a topic and to contain a text.
func exchange(c *servertest.Client, p mqtt.Publish, topic, text string) error {
	if code, err := c.TryPublish(p); err != nil || code.Failed() {
		return fmt.Errorf("publish to %s: %w", p.Topic, errors.Join(code, err))
	}
	return expect(c, topic, text)
}

func expect(c *servertest.Client, topic, text string) error {
	packet, err := c.TryReceive()
	if err != nil {
		return fmt.Errorf("wait for %s: %w", topic, err)
	}
	p, ok := packet.(*mqtt.Publish)
	if !ok || string(p.Topic) != topic || !strings.Contains(string(p.Payload), text) {
		return fmt.Errorf("got %.200v, want %q at %s", packet, text, topic)
	}
	if p.QoS == 0 {
		return nil
	}
	return c.TrySend(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
}

const shadow = "$aws/things/quiet-chores/shadow/update"

// doChores logs in again, and uses each of the other paths once.
func (q *quiet) doChores(text string) error {
	filters := []string{"quiet/large", "quiet/result", "quiet/api"}
	if q.tenant != "" {
		filters = append(filters, shadow+"/accepted", shadow+"/rejected")
	}
	c, err := q.subscriber("quiet-chores", false, filters...)
	if err != nil {
		return err
	}
	defer c.Close()
	message := func(name, payload string) mqtt.Publish {
		return mqtt.Publish{Topic: []byte(name), Payload: []byte(payload), QoS: 1}
	}
	retained := message("quiet/retained", text)
	retained.Retain = true
	if code, err := c.TryPublish(retained); err != nil || code.Failed() {
		return fmt.Errorf("retain: %w", errors.Join(code, err))
	}
	large := message("quiet/large", text+strings.Repeat(".", 100_000))
	err = exchange(c, large, "quiet/large", text)
	if err != nil || q.tenant == "" {
		return err
	}
	state := fmt.Sprintf(`{"state":{"reported":{"text":%q}}}`, text)
	for _, chore := range []func() error{
		func() error { return exchange(c, message("quiet/flow", text), "quiet/result", text) },
		func() error { return exchange(c, message(shadow, state), shadow+"/accepted", text) },
		func() error {
			return q.ask("POST", "/publish", object{"topic": "quiet/api", "text": text}, nil)
		},
		func() error { return expect(c, "quiet/api", text) },
		func() error { return q.askAWS("iotdata", "/topics/quiet/api", "qos=1", []byte(text)) },
		func() error { return expect(c, "quiet/api", text) },
		func() error { return q.ask("GET", "/clients", nil, new(any)) },
		func() error { return q.postTopic("quiet", []byte(text)) },
		func() error { return q.search("retained messages") },
		func() error { return q.logInToConsole(operatorPassword) },
	} {
		if err := chore(); err != nil {
			return err
		}
	}
	return nil
}

func p99(all []time.Duration) time.Duration {
	slices.Sort(all)
	return all[len(all)*99/100]
}
