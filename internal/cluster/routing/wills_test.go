package routing_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// sensor is a client whose will says "offline" under its name.
type sensor struct {
	id      string
	stored  bool
	qos     byte
	padding int // bytes in the will
	noWill  bool
	retries int           // This many refusals are followed by another attempt.
	backoff time.Duration // This is the pause before each of these attempts.
}

func (d sensor) connect(t *testing.T, p *process) *client.Client {
	t.Helper()
	o := client.Options{Connect: mqtt.Connect{
		Version: mqtt.V5, ClientID: d.id, CleanStart: !d.stored, Will: &mqtt.Will{
			Topic: "status/" + d.id, QoS: d.qos, Retain: true,
			Payload: []byte("offline" + strings.Repeat(" ", d.padding)),
		},
	}}
	if d.noWill {
		o.Connect.Will = nil
	}
	if d.stored {
		o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
	}
	nc, err := p.l.Dial()
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.Connect(t.Context(), nc, o)
	if errors.Is(err, mqtt.UseAnotherServer) && d.retries > 0 {
		d.retries--
		pause(d.backoff)
		return d.connect(t, p)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// online connects the device, and says so.
func (d sensor) online(t *testing.T, p *process) *client.Client {
	t.Helper()
	c := d.connect(t, p)
	sent, err := c.Publish(t.Context(), &mqtt.Publish{
		Topic: []byte("status/" + d.id), Payload: []byte("online"), QoS: d.qos, Retain: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	<-sent.Done()
	return c
}

// watcher has a stored session, and notes what each device says.
type watcher struct {
	w    *world
	mu   sync.Mutex
	got  map[string][]string
	end  chan struct{}
	runs sync.WaitGroup
}

func (w *world) watch() *watcher {
	v := &watcher{w: w, got: make(map[string][]string), end: make(chan struct{})}
	o := (&subscriber{id: "watcher"}).options(new(client.Session))
	o.OnPublish = func(p *mqtt.Publish) {
		v.mu.Lock()
		defer v.mu.Unlock()
		id := strings.TrimPrefix(string(p.Topic), "status/")
		v.got[id] = append(v.got[id], strings.TrimSpace(string(p.Payload)))
	}
	c := w.connect(o, true, nil)
	_, err := c.Subscribe(w.t.Context(), &mqtt.Subscribe{
		Subscriptions: []mqtt.Subscription{{Filter: "status/#", Options: 2}},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	v.runs.Go(func() {
		for ; c != nil; c = w.connect(o, true, v.end) {
			select {
			case <-c.Done():
				_ = c.Close()
			case <-v.end:
				_ = c.Close()
				return
			}
		}
	})
	return v
}

// expect ends the watcher, and checks the messages and the retained message of each device.
func (v *watcher) expect(want map[string]string) {
	v.w.t.Helper()
	time.Sleep(15 * time.Second)
	close(v.end)
	v.runs.Wait()
	for id, all := range want {
		if got := strings.Join(v.got[id], " "); got != all {
			v.w.t.Errorf("%s: got %q, want %q", id, got, all)
		}
		last := ""
		if m := v.w.nodes[0].p.b.Retained().Get("status/" + id); m != nil {
			last = strings.TrimSpace(string(m.Payload))
		}
		if last != all[strings.LastIndex(all, " ")+1:] {
			v.w.t.Errorf("%s: %q is retained after %q", id, last, all)
		}
	}
}

// cutOff isolates a process, and gives its shards to the others. heal ends that.
func (w *world) cutOff(p *process) (heal func()) {
	mend := w.isolate(p)
	w.orders.leave(p.member)
	w.elect()
	time.Sleep(grace)
	for shard := range store.Shards {
		p.s.Lose(byte(shard))
	}
	return func() {
		w.orders.mu.Lock()
		w.orders.members[p.member] = true
		w.orders.mu.Unlock()
		mend()
	}
}

func TestAWillComesBeforeTheNextConnack(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		v, want := w.watch(), map[string]string{}
		var all sync.WaitGroup
		for i := range 2 * 2 * 3 * 3 * 2 {
			old := sensor{id: fmt.Sprint("device", i), stored: i%2 == 0, qos: byte(i / 4 % 3)}
			next, polite := old, i >= 36
			next.stored = i/2%2 == 0
			want[old.id] = "online offline online"
			if polite {
				want[old.id] = "online online"
			}
			all.Go(func() {
				first := old.online(t, w.nodes[0].p)
				time.Sleep(time.Second)
				if polite {
					_ = first.Disconnect(t.Context(), nil)
				}
				second := next.online(t, w.nodes[i/12%3].p)
				<-first.Done()
				_, _ = first.Close(), second.Disconnect(t.Context(), nil)
			})
		}
		all.Wait()
		v.expect(want)
	})
}

func TestWillsOutliveTheirNode(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		v, want := w.watch(), map[string]string{"polite": ""}
		// With them, a copy has several parts, and so has the request for a shard.
		for i := 0; len(want) < 12; i++ {
			d := sensor{id: fmt.Sprint("device", i), qos: 2, padding: 30 << 10}
			if len(want) > 6 || store.ShardOf(d.id) == 0 {
				defer d.connect(t, w.nodes[0].p).Close()
				want[d.id] = "offline"
			}
		}
		_ = sensor{id: "polite", qos: 2}.connect(t, w.nodes[0].p).Disconnect(t.Context(), nil)
		// The others start again before the node is lost, and once more before they notice it.
		for _, m := range slices.Concat(w.nodes[1:], w.nodes[:]) {
			m.kill(false)
			m.boot()
			w.elect()
			time.Sleep(grace / 4)
		}
		v.expect(want)
	})
}

func TestABurstOfWillsComesAsFastAsQueuesTakeIt(t *testing.T) {
	const count, limit = 600, 400
	type cause func(w *world, m *machine, sensors []*client.Client)
	causes := map[string]cause{
		"the node fails": func(w *world, m *machine, _ []*client.Client) {
			m.kill(false)
			w.elect()
			pause(time.Minute)
			m.boot()
		},
		"the node stops": func(w *world, m *machine, _ []*client.Client) {
			m.p.node.EndWills(w.t.Context())
		},
		"the connections break": func(_ *world, _ *machine, sensors []*client.Client) {
			for _, c := range sensors {
				_ = c.Close()
			}
		},
	}
	for _, c := range []struct {
		cause  string
		stored bool
	}{
		{"the node fails", false},
		{"the node fails", true},
		{"the node stops", false},
		{"the connections break", false},
		{"the connections break", true},
	} {
		t.Run(fmt.Sprint(c.cause, ", stored=", c.stored), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				here, there := w.nodes[0], w.nodes[1].p
				limits := broker.Limits{MaxQueuedMessages: limit}
				there.b.Reconfigure(broker.Options{Limits: limits})
				d := w.device(there, "d", true).subscribe("status/#", 1)
				d.slow = 2 * time.Millisecond
				sensors := make([]*client.Client, count)
				for i := range sensors {
					id := w.nameAt(here.p, fmt.Sprint("device", i, "-"))
					sensors[i] = sensor{id: id, stored: c.stored, qos: 1}.connect(t, here.p)
					defer sensors[i].Close()
				}
				pause(5 * time.Second) // The subscriber is idle when the burst begins.
				causes[c.cause](w, here, sensors)
				pause(10 * time.Second)
				if got := len(d.messages()); got != count {
					t.Errorf("%d of %d wills have come", got, count)
				}
			})
		})
	}
}

func TestANodeThatStopsPublishesItsWills(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		v, m := w.watch(), w.nodes[0]
		c := sensor{id: "device", qos: 2}.online(t, m.p)
		m.p.node.EndWills(t.Context())
		<-c.Done()
		if !errors.Is(c.Err(), mqtt.ServerShuttingDown) {
			t.Errorf("the connection has ended with %v", c.Err())
		}
		_ = c.Close()
		w.blackout()
		v.expect(map[string]string{"device": "online offline"})
	})
}

func TestANodeThatWasCutOffPublishesNoWillAgain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		v, here, there := w.watch(), w.nodes[0].p, w.nodes[1].p
		connect := func(id string) *client.Client { return sensor{id: id, qos: 2}.connect(t, here) }
		move := func(id string) {
			_ = sensor{id: id, qos: 2}.online(t, there).Disconnect(t.Context(), nil)
		}
		stays, leaves, moves := connect("stays"), connect("leaves"), connect("moves")

		// One broken link publishes nothing.
		w.net.cut(here.port, there.port)
		time.Sleep(10 * grace)
		w.net.link(here.port, there.port)
		time.Sleep(grace)
		if stays.Err() != nil || there.b.Retained().Get("status/stays") != nil {
			t.Errorf("the client has been given up: %v", stays.Err())
		}

		heal := w.cutOff(here)
		move("moves")
		_ = leaves.Close()
		comes, passes := connect("comes"), connect("passes")
		_ = connect("waits").Close()
		move("passes")
		_ = passes.Close()
		time.Sleep(10 * time.Second) // longer than a publisher waits
		heal()
		time.Sleep(10 * grace)
		if stays.Err() == nil || moves.Err() == nil || comes.Err() != nil {
			t.Errorf("the connections have ended with %v, %v and %v",
				stays.Err(), moves.Err(), comes.Err())
		}
		_, _, _ = stays.Close(), moves.Close(), comes.Close()
		v.expect(map[string]string{
			"stays": "offline", "leaves": "offline", "comes": "offline", "waits": "offline",
			"moves": "online", "passes": "online",
		})
	})
}

// An owner that has stood still does not know that another one has published the will.
func TestAnEarlierOwnerPublishesNoWillAtQoS0(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		v, d := w.watch(), sensor{id: "device", stored: true}
		shard := store.ShardOf(d.id)
		old := w.ownerOf(shard)
		first := d.connect(t, old)
		w.orders.mu.Lock()
		next := w.nodes[slices.IndexFunc(w.nodes[:], func(m *machine) bool { return m.p != old })].p
		w.orders.owner[shard] = next.member
		w.orders.epoch[shard]++
		next.member.crown(shard, w.orders.epoch[shard])
		w.orders.mu.Unlock()
		time.Sleep(time.Second)
		_ = d.online(t, next).Disconnect(t.Context(), nil)
		time.Sleep(time.Second)
		_ = first.Close()
		time.Sleep(time.Second)
		old.s.Lose(shard)
		v.expect(map[string]string{"device": "offline online"})
	})
}

func TestWillsThatCannotWaitAreCounted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here := w.nodes[0].p
		defer w.cutOff(here)()
		for i, n := 0, 0; n < 7; i++ {
			if d := (sensor{id: fmt.Sprint(i), padding: 60 << 10}); store.ShardOf(d.id) == 0 {
				_ = d.connect(t, here).Close()
				n++
			}
		}
		synctest.Wait()
		if n := here.b.Stats().Dropped[broker.DropStoreFull]; n != 2 {
			t.Errorf("%d wills are dropped, want 2", n)
		}
	})
}

func TestAReconnectDoesNotOvertakeTheCopyOfAWill(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first, owner := w.nodes[0].p, w.nodes[1].p
		heir := w.device(owner, "heir", false).subscribe("status/#", 1)
		first.port.out[owner.port.id].delay.Store(int64(100 * time.Millisecond))
		for i, next := range []*process{owner, w.nodes[2].p} {
			d := sensor{id: w.nameAt(owner, fmt.Sprint("d", i)), qos: 1}
			_ = d.connect(t, first).Close()
			c := d.connect(t, next)
			pause(10 * time.Second)
			if len(heir.messages()) != i+1 {
				t.Errorf("%d wills after %d connections", len(heir.messages()), i+1)
			}
			_ = c.Disconnect(t.Context(), nil)
		}
	})
}

func TestAStoppingNodeAcceptsNoWillThatItCannotPublish(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.nodes[0].p
		published := p.node.Publishing("late") // the login waits for an earlier will
		time.AfterFunc(time.Second, func() {
			p.b.HandOver(nil, true)
			p.node.EndWills(t.Context())
			published()
		})
		nc, _ := p.l.Dial()
		_, err := client.Connect(t.Context(), nc, client.Options{Connect: mqtt.Connect{
			Version: mqtt.V5, ClientID: "late", CleanStart: true, Will: &mqtt.Will{Topic: "will"},
		}})
		if !errors.Is(err, mqtt.ServerUnavailable) {
			t.Errorf("got %v", err)
		}
	})
}

func TestAWillSurvivesAReconnectDuringARollingRestart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.grace = 1500 * time.Millisecond // as in production
		w.nodes[0].kill(false)
		w.nodes[0].boot()
		owner := w.nodes[0].p
		for shard := range store.Shards {
			w.orders.give(byte(shard), owner.member)
		}
		pause(5 * time.Second)
		heir := w.device(owner, "heir", false).subscribe("status/#", 1)
		w.nodes[1].kill(false)
		w.nodes[1].boot()
		<-w.nodes[1].p.node.Ready()
		d := sensor{id: "d", qos: 1}
		first := d.connect(t, w.nodes[1].p)
		w.nodes[2].kill(false)
		defer w.nodes[2].boot()
		_ = first.Close()
		_ = d.connect(t, owner).Disconnect(t.Context(), nil)
		pause(20 * time.Second)
		if len(heir.messages()) != 1 {
			t.Errorf("%d wills", len(heir.messages()))
		}
	})
}
