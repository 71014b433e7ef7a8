package unio

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

type plant struct {
	*testing.T
	*Server
}

func newPlant(t *testing.T, lines ...string) plant {
	t.Helper()
	lines = append(lines, "allow_anonymous true")
	return plant{t, start(t, servertest.Configure(t, lines...), nil)}
}

func fileOption(t *testing.T, option, text string) string {
	return option + " " + testenv.WriteFile(t, filepath.Join(t.TempDir(), option), text)
}

// join connects a client. An id that begins with "stored" gets a persistent session.
func (p plant) join(id string) *servertest.Client {
	p.Helper()
	login := mqtt.Connect{Version: mqtt.V5, ClientID: id, Username: id, HasUsername: true}
	if strings.HasPrefix(id, "stored") {
		login.Properties.SetSessionExpiry(3600)
	}
	c, ack := servertest.Connect(p.T, p.Addrs()[0], login)
	p.equal("CONNACK", ack.Reason, mqtt.Success)
	return c
}

func (p plant) equal(what string, got, want any) {
	p.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		p.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (p plant) gets(c *servertest.Client, want string) *mqtt.Publish {
	p.Helper()
	m := c.Message()
	if got := fmt.Sprintf("%s %s", m.Topic, m.Payload); !strings.HasPrefix(got, want) {
		p.Fatalf("got %s, want %s", got, want)
	}
	c.Acknowledge(m)
	return m
}

func TestPresenceTellsOfComingAndGoing(t *testing.T) {
	t.Parallel()
	p := newPlant(t, "plugin /usr/lib/mosquitto_connection_state.so")
	const state = "$SYS/broker/connection/client/dev/state"
	states, emqx, events := p.join("a"), p.join("b"), p.join("c")
	states.Subscribe(state, 1)
	emqx.Subscribe("$SYS/brokers/+/clients/dev/+", 1)
	events.Subscribe("$events/client/disconnected", 1)
	dev := p.join("dev")
	p.gets(states, state+" 1")
	for _, name := range []string{state, "$events/client/disconnected"} {
		p.equal(name, dev.Publish(name, "x", 1), mqtt.NotAuthorized)
	}
	_ = dev.Close()
	p.gets(states, state+" 0")
	p.gets(emqx, "$SYS/brokers/unio/clients/dev/connected {")
	left := p.gets(emqx, `$SYS/brokers/unio/clients/dev/disconnected {"clientid":"dev"`)
	p.equal("EMQX's word", strings.Contains(string(left.Payload), `"reason":"tcp_closed"`), true)
	p.gets(events, `$events/client/disconnected {"clientid":"dev"`)
	emqx.Subscribe(state, 0)
	p.equal("expires", p.gets(emqx, state+" 0").Properties.MessageExpiry > 86000, true)
}

func TestARetainedMessageTellsWhenItArrived(t *testing.T) {
	t.Parallel()
	p := newPlant(t, "plugin mosquitto_message_timestamp.so")
	at := time.Date(2020, 1, 31, 12, 0, 0, 0, time.UTC)
	p.equal("error", p.Broker().Publish(&store.Message{
		Topic: "a", Payload: []byte("x"), Retain: true, Accepted: at.UnixMilli(),
	}), nil)
	c := p.join("c")
	c.Subscribe("a", 0)
	p.equal("properties", fmt.Sprintf("%s", p.gets(c, "a x").Properties.User),
		"[{timestamp 2020-01-31T12:00:00Z}]")
}

func TestASharedSubscriptionKeepsAKeyAtOneMember(t *testing.T) {
	t.Parallel()
	p := newPlant(t, "shared_strategy * topic", "shared_strategy one client")
	pub, workers := p.join("pub"), []*servertest.Client{}
	owners := func(prefix string) (of map[string]int, busy int) {
		for i := range 61 * 3 {
			pub.Publish(fmt.Sprint(prefix, i%61), "", 1)
		}
		of = map[string]int{}
		for i, w := range workers {
			got := w.Ping()
			busy += min(len(got), 1)
			for _, m := range got {
				if was, ok := of[string(m.Topic)]; ok {
					p.equal(string(m.Topic), i, was)
				}
				of[string(m.Topic)] = i
			}
		}
		p.equal("topics", len(of), 61)
		return of, busy
	}
	var before map[string]int
	for i := range 4 {
		w := p.join(fmt.Sprint("worker", i))
		w.Subscribe("$share/g/t/+", 0)
		w.Subscribe("$share/one/c/+", 0)
		workers = append(workers, w)
		now, busy := owners("t/")
		p.equal("busy workers", busy, i+1)
		for name, was := range before {
			p.equal(name+" moves only to the new one", now[name] == was || now[name] == i, true)
		}
		before = now
	}
	_, busy := owners("c/")
	p.equal("workers for one publisher", busy, 1)
}

func TestAFullQueueCanKeepTheNewest(t *testing.T) {
	t.Parallel()
	for _, lines := range []string{
		"max_queued_messages 5", "max_queued_bytes 20",
		"max_queued_messages 5\npersistence true\npersistence_location " + t.TempDir(),
	} {
		p := newPlant(t, lines, "queue_full oldest", "max_inflight_messages 1")
		pub, clean, stored, away := p.join("p"), p.join("c"), p.join("stored"), p.join("stored2")
		for _, c := range []*servertest.Client{clean, stored, away} {
			c.Subscribe("a", 1)
		}
		pub.Publish("a", "100", 1)
		away.Message()
		_ = away.Close()
		for i := 101; i < 300; i++ {
			pub.Publish("a", fmt.Sprint(i), 1)
		}
		testenv.Until(t, "the drops are counted", func() bool {
			return p.Broker().Stats().Dropped[broker.DropQueueFull] == 3*194
		})
		for _, c := range []*servertest.Client{clean, stored, p.join("stored2")} {
			for _, n := range []int{100, 295, 296, 297, 298, 299} { // the first was in flight
				p.gets(c, fmt.Sprint("a ", n))
			}
		}
	}
}

func TestRulesSubscribeForAClient(t *testing.T) {
	t.Parallel()
	p := newPlant(t, fileOption(t, "rules_file", `default allow
		deny subscribe topic=secret
		subscribe client=dev* topic=cmd/%c,secret qos=1`))
	pub := p.join("pub")
	_ = pub.PublishPacket(
		mqtt.Publish{Topic: []byte("cmd/dev1"), Payload: []byte("old"), QoS: 1, Retain: true})
	dev := p.join("dev1")
	p.gets(dev, "cmd/dev1 old")
	p.join("dev/#").Ping()
	p.equal("subscriptions", p.Broker().Stats().Subscriptions, 1)
	pub.Publish("cmd/dev1", "new", 1)
	p.equal("QoS", p.gets(dev, "cmd/dev1 new").QoS, 1)
	for _, line := range []string{"qos=1", "topic=a qos=3", "topic=$share/g", "topic=a size=1"} {
		_, err := New(servertest.Configure(t, fileOption(t, "rules_file", "subscribe "+line)), nil)
		p.equal(line, strings.Contains(fmt.Sprint(err), "rules_file:1: expected"), true)
	}
}

func TestWildcardTempReservesEverythingForOneUser(t *testing.T) {
	t.Parallel()
	p := newPlant(t, "plugin mosquitto_wildcard_temp.so")
	p.join("wildcard").Subscribe("#", 0)
	other := p.join("other")
	other.Subscribe("a/#", 0)
	code, err := other.TrySubscribe("#", 0)
	p.equal("SUBACK", []any{code, err}, []any{mqtt.NotAuthorized, nil})
	p.equal("limit", p.access.Authorizer.Limits()[0].ID,
		"user=wildcard subscription_time=20s per=client")
}
