package routing_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// inWorld runs a test in a cluster with default limits.
func inWorld(t *testing.T, test func(t *testing.T, w *world)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, false)
		defer w.end()
		for _, m := range w.nodes {
			m.p.b.Reconfigure(broker.Options{})
		}
		test(t, w)
	})
}

// device is one connection to a node.
type device struct {
	*client.Client
	t *testing.T

	mu   sync.Mutex
	got  []string
	slow time.Duration // how long it needs for a message
}

// device connects a client. A stored session is at the same node.
func (w *world) device(p *process, id string, stored bool) *device {
	w.t.Helper()
	d := &device{t: w.t}
	o := client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: w.nameAt(p, id), CleanStart: true},
		OnPublish: func(p *mqtt.Publish) {
			d.mu.Lock()
			d.got = append(d.got, string(p.Payload))
			slow := d.slow
			d.mu.Unlock()
			pause(slow)
		},
	}
	if stored {
		o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
	}
	nc, err := p.l.Dial()
	if err == nil {
		d.Client, err = client.Connect(w.t.Context(), nc, o)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = d.Close() })
	return d
}

// nameAt returns a client id or a topic in a shard of a process.
func (w *world) nameAt(p *process, prefix string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint(prefix, i); w.ownerOf(store.ShardOf(name)) == p {
			return name
		}
	}
}

func (d *device) subscribe(filter string, qos mqtt.SubscribeOptions) *device {
	d.t.Helper()
	_, err := d.Subscribe(d.t.Context(),
		&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: filter, Options: qos}}})
	if err != nil {
		d.t.Fatal(err)
	}
	return d
}

// publish returns a channel that is closed by the acknowledgement.
func (d *device) publish(topic string, n int, qos byte, retain bool) <-chan struct{} {
	d.t.Helper()
	sent, err := d.Publish(d.t.Context(), &mqtt.Publish{
		Topic: []byte(topic), Payload: []byte(strconv.Itoa(n)), QoS: qos, Retain: retain,
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return sent.Done()
}

func (d *device) messages() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.got)
}

func upTo(n int) (all []string) {
	for i := range n {
		all = append(all, strconv.Itoa(i))
	}
	return all
}

func within(d time.Duration, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-time.After(d):
		return false
	}
}

func TestNoMessageOvertakesOneInTheOutbox(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.nodes[0].p, w.nodes[1].p
		var all []*device
		for _, p := range []*process{a, b} {
			all = append(all, w.device(p, "clean", false).subscribe("t", 1),
				w.device(p, "stored", true).subscribe("t", 1))
		}
		from := w.device(a, "publisher", true)
		for i := 0; i < 24; i += 2 {
			from.publish("t", i, byte(1+i/2%2), i%4 == 0)
			pause(w.within(8 * time.Millisecond))
			<-from.publish("t", i+1, 1, false)
		}
		pause(3 * time.Second)
		for _, d := range all {
			if got := d.messages(); !slices.Equal(got, upTo(24)) {
				t.Errorf("%s has got %v", d.ClientID(), got)
			}
		}
	})
}

func TestANewSubscriptionGetsTheLastRetainedValue(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		from := w.device(w.nodes[0].p, "publisher", true)
		topic := w.nameAt(w.nodes[1].p, "t")
		pause(time.Second)
		for i := range 60 {
			d := w.device(w.nodes[i%3].p, fmt.Sprint("reader", i, "-"), i%2 == 0)
			switch i % 5 {
			case 0:
				<-from.publish(topic, i, 1, true)
				d.subscribe(topic, 1)
			case 1:
				from.publish(topic, i, 1, true)
				d.subscribe(topic, 1)
			default:
				time.AfterFunc(w.within(time.Millisecond), func() {
					from.publish(topic, i, 1, true)
				})
				d.subscribe(topic, 1)
			}
			pause(3 * time.Second)
			_ = d.Disconnect(t.Context(), nil)
			got := d.messages()
			if len(got) == 0 || got[len(got)-1] != strconv.Itoa(i) || i%5 == 0 && len(got) > 1 {
				t.Errorf("%d: %v", i, got)
			}
		}
	})
}

// isolate cuts the links of a process, and returns a function that mends them.
func (w *world) isolate(p *process) (mend func()) {
	var others []*port
	for _, m := range w.nodes {
		if o := m.process(); o != nil && o != p {
			others = append(others, o.port)
			w.net.cut(p.port, o.port)
		}
	}
	return func() {
		for _, o := range others {
			w.net.link(p.port, o)
		}
	}
}

// empty moves all shards away from a process.
func (w *world) empty(p *process) {
	for shard := range store.Shards {
		for w.ownerOf(byte(shard)) == p {
			w.orders.move(byte(shard))
			pause(grace)
		}
	}
}

func (p *process) gaps() int64 {
	clients, _ := p.node.Gaps()
	return clients
}

func TestACleanSubscriberHasNoSilentGap(t *testing.T) {
	for _, c := range []struct {
		name                   string
		away                   time.Duration
		publishes, dies, stays bool
	}{
		{name: "briefly away", away: 0, publishes: true, stays: true},
		{name: "nothing missed", away: 5 * time.Second},
		{name: "missed", away: 5 * time.Second, publishes: true},
		{name: "the sender dies", away: 5 * time.Second, publishes: true, dies: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				here, there := w.nodes[0].p, w.nodes[1].p
				d, quiet := w.device(here, "d", false), w.device(here, "quiet", false)
				d.subscribe("t", 1)
				quiet.subscribe("t", 0)
				from := w.device(there, "publisher", false)
				healthy := w.device(w.nodes[2].p, "healthy", false).subscribe("t", 1)
				w.empty(here)
				pause(time.Second)
				w.net.cut(here.port, there.port)
				if c.away > 0 {
					w.isolate(here)
				}
				if c.publishes {
					acknowledged := from.publish("t", 0, 1, false)
					if c.away > 0 && !within(c.away, acknowledged) {
						t.Error("the publisher waits")
					}
				}
				pause(c.away)
				if c.dies {
					w.nodes[1].kill(false)
					defer w.nodes[1].boot()
				} else {
					w.net.link(here.port, there.port)
				}
				if c.away > 0 {
					w.net.link(here.port, w.nodes[2].p.port)
				}
				if gone := within(3*time.Second, d.Done()); gone == c.stays ||
					gone != (here.gaps() == 1) {
					t.Errorf("disconnected: %v, with %d gaps", gone, here.gaps())
				}
				if c.stays && c.publishes && len(d.messages()) != 1 {
					t.Errorf("it has got %v", d.messages())
				}
				if quiet.Err() != nil || healthy.Err() != nil {
					t.Errorf("others are disconnected: %v, %v", quiet.Err(), healthy.Err())
				}
			})
		})
	}
}

func TestANodeThatIsCutOffPromisesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here := w.nodes[0].p
		early := w.device(here, "early", false).subscribe("t", 1)
		late, quiet := w.device(here, "late", false), w.device(here, "quiet", false)
		mend := w.isolate(here)
		if !within(2*grace, early.Done()) || here.gaps() != 1 {
			t.Errorf("a subscriber stays, with %d gaps", here.gaps())
		}
		quiet.subscribe("t", 0).subscribe("$SYS/#", 1)
		granted := make(chan struct{})
		go func() {
			defer close(granted)
			_, err := late.Subscribe(t.Context(),
				&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: "t", Options: 1}}})
			if err != nil {
				t.Error(err)
			}
		}()
		if within(4*grace, granted) {
			t.Error("a node that is cut off grants QoS 1")
		}
		quiet.publish("t", 0, 0, false)
		pause(grace)
		if got := late.messages(); len(got) != 1 {
			t.Errorf("of this node's messages it has got %v", got)
		}
		retains := w.device(here, "retains", false)
		retains.publish("state", 0, 0, true)
		pause(grace)
		mend()
		if !within(2*grace, granted) {
			t.Error("no SUBACK comes afterwards")
		}
		if !within(grace, retains.Done()) || quiet.Err() != nil {
			t.Errorf("the client whose state is lost: %v; another: %v", retains.Err(), quiet.Err())
		}
	})
}

func TestTheLastRetainedValueStaysAtAnyQoS(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		from, topic := w.device(w.nodes[0].p, "publisher", true), w.nameAt(w.nodes[1].p, "t")
		for i := 0; i < 12; i += 2 {
			from.publish(topic, i, byte(1+i/2%2), true)
			from.publish(topic, i+1, 0, true)
			pause(time.Second)
			got := w.nodes[2].p.b.Retained().Get(topic)
			if string(got.Payload) != strconv.Itoa(i+1) {
				t.Errorf("%s is retained after %d", got.Payload, i+1)
			}
		}
	})
}

func TestABacklogComesAsFastAsQueuesTakeIt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const count, limit = 500, 200
		here, there := w.nodes[0].p, w.nodes[1].p
		there.b.Reconfigure(broker.Options{Limits: broker.Limits{MaxQueuedMessages: limit}})
		d := w.device(there, "d", true).subscribe("t", 1)
		d.slow = 2 * time.Millisecond
		w.net.cut(here.port, there.port)
		shards := store.ShardSet{}
		shards.Add(store.ShardOf(d.ClientID()))
		for _, text := range upTo(count) {
			here.node.Send(&broker.Parcel{
				Message: &store.Message{Topic: "t", Payload: []byte(text), QoS: 1}, Shards: shards,
			}, nil)
		}
		w.net.link(here.port, there.port)
		pause(20 * time.Second)
		if got := d.messages(); !slices.Equal(got, upTo(count)) {
			t.Errorf("%d of %d messages have come", len(got), count)
		}
	})
}

func TestASlowSubscriberHoldsUpNoBacklogAndLosesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const count, limit = 1000, 200
		here, there := w.nodes[0].p, w.nodes[1].p
		there.b.Reconfigure(broker.Options{Limits: broker.Limits{MaxQueuedMessages: limit}})
		slow := w.device(there, "slow", true).subscribe("t", 1)
		slow.slow = 100 * time.Millisecond
		w.net.cut(here.port, there.port)
		shards := store.ShardSet{}
		shards.Add(store.ShardOf(slow.ClientID()))
		var arrived atomic.Int32
		for range count {
			here.node.Send(&broker.Parcel{
				Message: &store.Message{Topic: "t", QoS: 1}, Shards: shards,
			}, func(error) { arrived.Add(1) })
		}
		w.net.link(here.port, there.port)
		pause(6 * time.Second)
		if n := arrived.Load(); n != count {
			t.Errorf("only %d of %d publishers have their answer", n, count)
		}
		if dropped := there.b.Stats().Dropped[broker.DropQueueFull]; dropped != 0 {
			t.Errorf("%d messages are dropped", dropped)
		}
	})
}

func TestABacklogGoesOnlyToShardsThatWantIt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const size = 100 << 10
		here, there := w.nodes[0].p, w.nodes[1].p
		d := w.device(there, "d", true).subscribe("t", 1)
		from := w.device(here, "publisher", false)
		sent := func() int {
			w.net.mu.Lock()
			defer w.net.mu.Unlock()
			return w.net.sent
		}
		w.net.cut(here.port, there.port)
		pause(grace / 10)
		before := sent()
		m := &mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, size), QoS: 1}
		if _, err := from.Publish(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		pause(grace / 10)
		w.net.link(here.port, there.port)
		pause(grace)
		if got, copies := len(d.messages()), (sent()-before)/size; got != 1 || copies > 2 {
			t.Errorf("%d messages have come, by %d frames", got, copies)
		}
	})
}

func TestABacklogWaitsOnlyForAClientThatMayBeReconnecting(t *testing.T) {
	const count, limit = 300, 200
	for away, want := range map[time.Duration]int64{0: 0, time.Minute: count - limit} {
		t.Run(away.String(), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				here, there := w.nodes[0].p, w.nodes[1].p
				there.b.Reconfigure(broker.Options{Limits: broker.Limits{MaxQueuedMessages: limit}})
				d := w.device(there, "d", true).subscribe("t", 1)
				_ = d.Close()
				pause(away)
				w.net.cut(here.port, there.port)
				shards := store.ShardSet{}
				shards.Add(store.ShardOf(d.ClientID()))
				for range count {
					here.node.Send(&broker.Parcel{
						Message: &store.Message{Topic: "t", QoS: 1}, Shards: shards,
					}, nil)
				}
				w.net.link(here.port, there.port)
				pause(7 * time.Second)
				if dropped := there.b.Stats().Dropped[broker.DropQueueFull]; dropped != want {
					t.Errorf("%d messages are dropped, want %d", dropped, want)
				}
			})
		})
	}
}

func TestAMessageForALostMemberIsCounted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.device(there, "member", false).subscribe("$share/g/t", 2)
		from := w.device(here, "publisher", false)
		w.empty(there)
		defer w.isolate(there)()
		<-from.publish("t", 0, 2, false)
		if _, shared := here.node.Gaps(); shared != 1 {
			t.Errorf("%d messages are counted", shared)
		}
	})
}

func TestAParcelThatIsRepeatedArrivesOnceAtQoS1(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		all := []*device{w.device(there, "stored", true), w.device(there, "clean", false)}
		for _, d := range all {
			d.subscribe("t", 1)
		}
		from := w.device(here, "publisher", false)
		for i := range 10 {
			acknowledged := from.publish("t", i, 1, false)
			pause(w.within(4 * time.Millisecond))
			w.net.cut(here.port, there.port)
			w.net.link(here.port, there.port)
			<-acknowledged
		}
		pause(time.Second)
		for _, d := range all {
			if got := d.messages(); !slices.Equal(got, upTo(10)) {
				t.Errorf("%s has got %v", d.ClientID(), got)
			}
		}
	})
}

func TestAPublisherOfQoS2BuildsNoBacklog(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.device(there, "d", true).subscribe("t", 2)
		from := w.device(here, "publisher", true)
		w.net.cut(here.port, there.port)
		acknowledged := from.publish("t", 0, 2, false)
		if within(2*time.Second, acknowledged) {
			t.Error("it is acknowledged while it cannot leave")
		}
		w.net.link(here.port, there.port)
		if !within(2*time.Second, acknowledged) {
			t.Error("it is not acknowledged afterwards")
		}
	})
}

func TestAShardWithoutOwnerHoldsUpOnlyItsMessages(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b, c := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		from, other := w.device(a, "publisher", false), w.device(a, "other", false)
		d := w.device(b, "d", true)
		w.net.cut(a.port, b.port)
		d.subscribe("wanted", 1) // the node of the publisher does not hear of it
		shard := store.ShardOf(d.ClientID())
		w.orders.mu.Lock()
		w.orders.owner[shard] = nil
		w.orders.mu.Unlock()
		b.s.Lose(shard)
		pause(grace / 4)
		w.net.link(a.port, b.port)

		unwanted := other.publish("unwanted", 0, 1, false)
		wanted := from.publish("wanted", 0, 1, false)
		if !within(grace, unwanted) || !within(grace, other.publish("unwanted", 1, 1, false)) {
			t.Error("the shard holds up what it does not match")
		}
		if within(grace, wanted) {
			t.Error("a message has passed that the shard matches")
		}
		began, id := time.Now(), "c"
		for store.ShardOf(id) != shard {
			id += "c"
		}
		o := client.Options{Connect: mqtt.Connect{ClientID: id, CleanStart: true}}
		_ = w.connect(o, false, nil).Close()
		if time.Since(began) > time.Second {
			t.Errorf("a clean client of the shard has waited for %v", time.Since(began))
		}
		w.elect()
		if !within(grace, wanted) {
			t.Error("the message waits although the shard has an owner")
		}

		late := w.device(c, "late", true)
		mend := w.isolate(c)
		defer mend()
		if _, err := late.Subscribe(t.Context(),
			&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: "t"}}}); err == nil {
			t.Error("a stored session gets a SUBACK that no other node knows of")
		}
	})
}

func TestRecordsOfOwnerlessShardsOutliveARestart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		owner := w.nodes[1].p
		shard := store.ShardOf(w.device(owner, "d", true).subscribe("wanted", 1).ClientID())
		w.orders.mu.Lock()
		w.orders.owner[shard] = nil
		w.orders.mu.Unlock()
		owner.s.Lose(shard)
		pause(3 * grace)
		kept := w.nodes[0].kept.Load()
		hash := sha256.Sum256([]byte("wanted"))
		want := []string{fmt.Sprintf("#/%x0000", hash[:6])}
		if kept == nil || !slices.Equal((*kept)[shard], want) {
			t.Fatalf("a node has kept %v", kept)
		}

		n := routing.New(broker.Make(), routing.Options{
			Mesh: w.nodes[0].p.port, Grace: grace, Kept: *kept,
		})
		defer n.Close()
		n.SetMembers(1)
		n.Up(n.Node())
		pause(5 * grace)
		var p broker.Parcel
		n.Route([]byte("wanted"), 1, &p)
		if !n.Ownerless(shard) || !p.Shards.Has(shard) || n.Blocking() != store.Shards-1 {
			t.Errorf("ownerless: %v, wanted: %v, %d shards block", n.Ownerless(shard),
				p.Shards.Has(shard), n.Blocking())
		}

		w.elect()
		pause(grace)
		if len(*w.nodes[0].kept.Load()) != 0 {
			t.Error("the record stays although the shard has an owner")
		}
	})
}

func TestANewLinkGetsItsStateInParts(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const count, size = 12, 1 << 20
		here, there := w.nodes[0].p, w.nodes[1].p
		w.net.cut(here.port, there.port)
		payload := make([]byte, size)
		var topics []string
		for i := range count {
			topics = append(topics, w.nameAt(here, fmt.Sprint(i, "/")))
			here.b.SetRetained(&store.Message{Topic: topics[i], Payload: payload, Retain: true})
		}
		w.net.link(here.port, there.port)
		pause(time.Second)
		for _, topic := range topics {
			if there.b.Retained().Get(topic) == nil {
				t.Errorf("%s has not come", topic)
			}
		}
		w.net.mu.Lock()
		out := here.port.out[there.port.id]
		w.net.mu.Unlock()
		out.mu.Lock()
		defer out.mu.Unlock()
		if out.most > count*size*2/3 {
			t.Errorf("%d bytes have waited at once", out.most)
		}
	})
}
