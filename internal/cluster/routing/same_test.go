package routing_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// TestClientsSeeOneBroker plays the same random clients against one broker and against a cluster.
// In each step one client acts, as fast as it can. Then all clients must have seen the same, and in
// the same order where MQTT promises one: for each topic and QoS [MQTT-4.6.0-5, -6].
func TestClientsSeeOneBroker(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = defaultSeeds
	}
	for seed := *first; seed < *first+n; seed++ {
		var alone, together []scene
		synctest.Test(t, func(t *testing.T) {
			l := memnet.Listen()
			brokertest.Start(t, broker.Options{}, l)
			alone = perform(t, seed, l, l, l)
		})
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, seed, false)
			defer w.end()
			time.Sleep(2 * grace)
			together = perform(t, seed, w.nodes[0].p.l, w.nodes[1].p.l, w.nodes[2].p.l)
		})
		for i := range min(len(alone), len(together)) {
			if want, got := alone[i], together[i]; !slices.Equal(want.seen, got.seen) {
				t.Errorf("seed %d, step %d: %s\none broker:\n%s\nthe cluster:\n%s", seed, i,
					want.did, want.without(got), got.without(want))
				break
			}
		}
	}
}

// scene is one step, and what the clients have seen in it.
type scene struct {
	did  string
	seen []string
}

func (s scene) without(other scene) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(s.seen), func(line string) bool {
		return slices.Contains(other.seen, line)
	}), "\n")
}

// The time of a step. Wills and sessions are due in the middle of a later one.
const (
	stepTime      = 4 * time.Second
	willDelay     = 6
	sessionExpiry = 42
)

// stage has the clients of a performance.
type stage struct {
	t     *testing.T
	r     *rand.Rand
	doors []*memnet.Listener
	did   []string
	sent  int

	mu   sync.Mutex
	seen map[string][]string
}

// role is one of them. A device subscribes to nothing, so it may leave at any moment.
type role struct {
	*stage
	id      string
	version mqtt.Version
	device  bool
	qos     byte // of its will and of its first message
	c       *client.Client
}

func perform(t *testing.T, seed uint64, doors ...*memnet.Listener) (all []scene) {
	s := &stage{
		t: t, r: rand.New(rand.NewPCG(seed, 2)), doors: doors, seen: make(map[string][]string),
	}
	var roles []*role
	for i := range 8 {
		roles = append(roles, &role{
			stage: s, id: fmt.Sprint("client", i), version: []mqtt.Version{mqtt.V311, mqtt.V5}[i%2],
			device: i >= 5, qos: byte(i % 3),
		})
	}
	members := s.share()
	tick := time.NewTicker(stepTime)
	defer tick.Stop()
	for range 150 {
		roles[s.r.IntN(len(roles))].act()
		<-tick.C
		all = append(all, s.take())
	}
	for _, r := range roles {
		members = append(members, r.c)
	}
	for _, c := range members {
		if c != nil {
			_ = c.Disconnect(t.Context(), nil)
		}
	}
	return all
}

func (s *stage) note(what string, value any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[what] = append(s.seen[what], fmt.Sprint(value))
}

func (s *stage) take() scene {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := scene{did: strings.Join(s.did, "; ")}
	slices.Sort(s.seen["the group gets"])
	for _, what := range slices.Sorted(maps.Keys(s.seen)) {
		now.seen = append(now.seen, fmt.Sprintf("\t%s %q", what, s.seen[what]))
	}
	clear(s.seen)
	s.did = nil
	return now
}

func (s *stage) dial(o client.Options) *client.Client {
	nc, err := s.doors[s.r.IntN(len(s.doors))].Dial()
	if err != nil {
		s.t.Fatal(err)
	}
	c, err := client.Connect(s.t.Context(), nc, o)
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// share connects the members of a shared subscription. Which one gets a message may differ.
func (s *stage) share() (members []*client.Client) {
	for i := range 3 {
		c := s.dial(client.Options{
			Connect:   mqtt.Connect{ClientID: fmt.Sprint("member", i), CleanStart: i == 0},
			OnPublish: func(p *mqtt.Publish) { s.note("the group gets", string(p.Payload)) },
		})
		_, err := c.Subscribe(s.t.Context(), &mqtt.Subscribe{
			Subscriptions: []mqtt.Subscription{{Filter: "$share/g/#", Options: 2}},
		})
		if err != nil {
			s.t.Fatal(err)
		}
		members = append(members, c)
	}
	return members
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (r *role) say(format string, args ...any) {
	r.did = append(r.did, r.id+" "+fmt.Sprintf(format, args...))
}

func (r *role) topic() string { return oneOf(r.r, "a/1", "a/2", "b/1", "b") }

func (r *role) filter() string { return oneOf(r.r, "a/1", "a/+", "+/1", "b/#", "#") }

// payload returns a new one, which begins with the QoS.
func (r *role) payload(qos byte) []byte {
	r.sent++
	return fmt.Appendf(nil, "%d %d", qos, r.sent)
}

func (r *role) act() {
	switch n := r.r.IntN(10); {
	case r.c == nil || n == 0:
		r.connect()
		if r.device {
			r.publish("b/"+r.id, r.qos)
		}
	case n == 1:
		r.leave()
	case n < 6:
		r.publish(r.topic(), byte(r.r.IntN(3)))
	case r.device:
		r.publish("b/"+r.id, r.qos)
		if n < 8 && r.qos == 0 { // nothing orders these messages with those of the next connection
			pause(stepTime / 8)
		}
		r.leave()
		if n < 8 {
			r.connect()
			r.publish("b/"+r.id, r.qos)
		}
	case n == 6:
		filter := r.filter()
		r.say("unsubscribes from %s", filter)
		ack, err := r.c.Unsubscribe(r.t.Context(), &mqtt.Unsubscribe{Filters: []string{filter}})
		if err != nil {
			r.t.Fatal(err)
		}
		r.note(r.id+" UNSUBACK", ack.Reasons)
	default:
		r.subscribe()
	}
}

// connect connects the client, also if it has a connection.
func (r *role) connect() {
	old, c := r.c, mqtt.Connect{Version: r.version, ClientID: r.id, CleanStart: r.r.IntN(2) == 0}
	expiry := uint32(0)
	if r.version == mqtt.V5 {
		expiry = oneOf[uint32](r.r, 0, sessionExpiry, 1<<20)
		c.Properties.SetSessionExpiry(expiry)
	}
	if r.r.IntN(4) > 0 {
		c.Will = &mqtt.Will{
			Topic: "b/" + r.id, Payload: r.payload(r.qos), QoS: r.qos, Retain: r.r.IntN(2) == 0,
		}
		if r.version == mqtt.V5 && r.r.IntN(3) == 0 {
			c.Will.Properties.SetWillDelay(willDelay)
		}
	}
	r.say("connects with Clean Start %t, expiry %d, will %t", c.CleanStart, expiry, c.Will != nil)
	r.c = r.dial(client.Options{Connect: c, OnPublish: func(p *mqtt.Publish) {
		r.note(fmt.Sprintf("%s gets %s from QoS %.1s at QoS %d, retain %t",
			r.id, p.Topic, p.Payload, p.QoS, p.Retain), string(p.Payload))
	}})
	r.note(r.id+" has a session", r.c.Connack().SessionPresent)
	if old != nil {
		<-old.Done()
		r.note(r.id+" is taken over", errors.Is(old.Err(), mqtt.SessionTakenOver))
		_ = old.Close()
	}
}

func (r *role) leave() {
	if r.r.IntN(2) == 0 {
		r.say("disconnects")
		_ = r.c.Disconnect(r.t.Context(), nil)
	} else if r.version == mqtt.V5 && r.r.IntN(2) == 0 {
		r.say("disconnects with its will")
		_ = r.c.Disconnect(r.t.Context(), &mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
	} else {
		r.say("closes")
		synctest.Wait() // it has written everything
		_ = r.c.Close()
	}
	r.c = nil
}

func (r *role) subscribe() {
	s := mqtt.Subscription{Filter: r.filter(), Options: mqtt.SubscribeOptions(r.r.IntN(3))}
	if r.version == mqtt.V5 { // No Local, Retain As Published, Retain Handling
		s.Options |= mqtt.SubscribeOptions(r.r.IntN(4)<<2 | r.r.IntN(3)<<4)
	}
	r.say("subscribes to %s with %#x", s.Filter, byte(s.Options))
	ack, err := r.c.Subscribe(r.t.Context(), &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{s}})
	if err != nil {
		r.t.Fatal(err)
	}
	r.note(r.id+" SUBACK", ack.Reasons)
}

// publish sends some messages at once, and waits for their acknowledgements.
func (r *role) publish(topic string, qos byte) {
	var all []*client.Delivery
	for range 1 + r.r.IntN(4) {
		p := &mqtt.Publish{
			Topic: []byte(topic), Payload: r.payload(qos), QoS: qos, Retain: r.r.IntN(2) == 0,
		}
		r.say("publishes %q to %s, retain %t", p.Payload, topic, p.Retain)
		d, err := r.c.Publish(r.t.Context(), p)
		if err != nil {
			r.t.Fatal(err)
		}
		all = append(all, d)
	}
	for _, d := range all {
		<-d.Done()
		r.note(r.id+" is acknowledged with", d.Reason())
	}
}
