package routing_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// clients are those of a simulation.
type clients struct {
	w           *world
	publishers  []*publisher
	subscribers []*subscriber
	members     []*subscriber // of a shared subscription, with one inbox
	heir        *subscriber   // gets the wills of the mortals
	copies      *subscriber   // gets what the copier publishes
	mortals     []*mortal
	publishing  sync.WaitGroup
	receiving   sync.WaitGroup
	end         chan struct{}
}

// topics is the number of topics. Each publisher sends to all of them. Each message with a number
// that stateEvery divides is the publisher's new state instead, which is retained.
const (
	topics     = 4
	stateEvery = 10
)

func (w *world) clients() *clients {
	cs := &clients{w: w, end: make(chan struct{})}
	subscribe := func(id, filter string, qos byte, got *inbox) *subscriber {
		s := &subscriber{
			w: w, id: id, filter: filter, qos: qos, got: got, ready: make(chan struct{}),
		}
		cs.receiving.Go(func() { s.play(cs.end) })
		return s
	}
	for i := range 6 {
		filter := []string{"t/#", "t/1", "+/2"}[i%3]
		cs.subscribers = append(cs.subscribers,
			subscribe(fmt.Sprint("subscriber", i), filter, byte(1+i%2), newInbox()))
	}
	group := newInbox()
	for i := range 3 {
		cs.members = append(cs.members,
			subscribe(fmt.Sprint("member", i), "$share/g/t/#", 2, group))
	}
	cs.heir = subscribe("heir", "will/#", 2, newInbox())
	cs.copies = subscribe("copies", copyTo+"#", 2, newInbox())
	for _, s := range append(slices.Concat(cs.subscribers, cs.members), cs.heir, cs.copies) {
		<-s.ready
	}
	for i := range 2 {
		cs.receiving.Go(func() { w.listenClean(fmt.Sprint("clean", i), cs.end) })
	}
	for i := range 5 {
		m := &mortal{w: w, id: fmt.Sprint("mortal", i), stored: i < 3}
		cs.mortals = append(cs.mortals, m)
		cs.publishing.Go(m.play)
	}
	for i := range 6 {
		p := &publisher{
			w: w, id: fmt.Sprint("publisher", i), stored: i%3 > 0, acked: make(map[int]bool),
			stateQoS: byte(1 + i%2),
		}
		cs.publishers = append(cs.publishers, p)
		cs.publishing.Go(p.play)
	}
	return cs
}

// storedIDs returns the client ids of the publishers and subscribers with stored sessions.
func (cs *clients) storedIDs() (ids []string) {
	for _, p := range cs.publishers {
		if p.stored {
			ids = append(ids, p.id)
		}
	}
	for _, s := range cs.subscribers {
		ids = append(ids, s.id)
	}
	return ids
}

// listenClean subscribes with one clean session after another, until end is closed. None of them
// must get a message at QoS 2 twice.
func (w *world) listenClean(id string, end <-chan struct{}) {
	for {
		got := make(map[string]bool)
		c := w.connect(client.Options{
			Connect: mqtt.Connect{Version: mqtt.V5, ClientID: id, KeepAlive: 10, CleanStart: true},
			OnPublish: func(p *mqtt.Publish) {
				if p.QoS == 2 && got[string(p.Payload)] {
					w.count(&w.doubled)
					w.t.Errorf("%s has got %q twice", id, p.Payload)
				}
				got[string(p.Payload)] = true
			},
		}, false, end)
		if c == nil {
			return
		}
		_, _ = c.Subscribe(context.Background(), &mqtt.Subscribe{ // an error ends the connection
			Subscriptions: []mqtt.Subscription{{Filter: "t/#", Options: 2}},
		})
		select {
		case <-c.Done():
			_ = c.Close()
		case <-end:
			_ = c.Close()
			return
		}
	}
}

// finish waits until everything has arrived, and checks it.
func (cs *clients) finish() {
	cs.publishing.Wait()
	pause(20 * time.Second)
	close(cs.end)
	cs.receiving.Wait()
	sent := make(map[string]bool)
	for _, p := range cs.publishers {
		cs.checkState(p)
		for n := range p.sent {
			if n%stateEvery == 0 {
				continue
			}
			sent[p.name(n)] = true
			for _, s := range cs.subscribers {
				if s.wants(n % topics) {
					cs.check(s.id, s.got, p.name(n), p.acked[n], min(s.qos, p.sent[n]))
				}
			}
			cs.check("the group", cs.members[0].got, p.name(n), p.acked[n], p.sent[n])
			cs.check("the subscriber of copies", cs.copies.got, p.name(n), p.acked[n], p.sent[n])
			cs.check("the broker outside", cs.w.far.got, p.name(n), p.acked[n], p.sent[n])
		}
	}
	for _, s := range cs.subscribers {
		for m := range s.got.all {
			if !sent[m] {
				cs.w.t.Errorf("%s has got %q, which nobody has sent", s.id, m)
			}
		}
	}
	for _, m := range cs.mortals {
		for will, accepted := range m.wills {
			certain := !accepted.IsZero() && (m.stored || accepted.After(cs.w.dark))
			cs.check("the heir", cs.heir.got, will, certain, 2)
			cs.w.wills++
		}
	}
	cs.checkOwners()
}

// check checks how often a message has come.
func (cs *clients) check(who string, got *inbox, m string, acked bool, qos byte) {
	switch n := got.all[m]; {
	case n == 0 && acked:
		cs.w.lost++
		cs.w.t.Errorf("%s has not got %q", who, m)
	case n > 1 && qos == 2:
		cs.w.doubled++
		cs.w.t.Errorf("%s has got %q %d times", who, m, n)
	}
}

// checkState checks that all brokers have the last state of a publisher, or a later one that was
// not acknowledged.
func (cs *clients) checkState(p *publisher) {
	last := 0
	for n := range p.acked {
		if n%stateEvery == 0 {
			last = max(last, n)
		}
	}
	all := make(map[string]bool)
	for _, m := range cs.w.nodes {
		got := "none"
		if there := m.p.b.Retained().Get("state/" + p.id); there != nil {
			got = string(there.Payload)
		}
		all[got] = true
		var n int
		if _, err := fmt.Sscanf(got, p.id+" %d", &n); err != nil || n < last {
			cs.w.lost++
			cs.w.t.Errorf("the state of %s is %q, and the last one was %d", p.id, got, last)
		}
	}
	if len(all) != 1 {
		cs.w.t.Errorf("the brokers have other states of %s: %v", p.id, all)
	}
}

// checkOwners checks that each session is on one broker.
func (cs *clients) checkOwners() {
	for _, s := range slices.Concat(cs.subscribers, cs.members) {
		n := 0
		for _, m := range cs.w.nodes {
			if _, ok := m.p.b.Session(s.id, ""); ok {
				n++
			}
		}
		if n != 1 {
			cs.w.t.Errorf("%d brokers have the session of %s", n, s.id)
		}
	}
}

// connect connects a client to the broker that has its session. It tries until that works, or until
// end is closed.
func (w *world) connect(o client.Options, stored bool, end <-chan struct{}) *client.Client {
	for {
		if c := w.try(o, stored); c != nil {
			return c
		}
		select {
		case <-end:
			return nil
		case <-time.After(50*time.Millisecond + w.within(200*time.Millisecond)):
		}
	}
}

// try connects a client, or returns nil.
func (w *world) try(o client.Options, stored bool) *client.Client {
	l := w.listener(o.Connect.ClientID, stored)
	if l == nil {
		return nil
	}
	nc, err := l.Dial()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.Connect(ctx, nc, o)
	if err != nil {
		w.count(&w.refused)
		return nil
	}
	w.count(&w.connections)
	return c
}

// subscriber is a client with a stored session that gets messages.
type subscriber struct {
	w      *world
	id     string
	filter string
	qos    byte
	ready  chan struct{} // closed when it has subscribed
	got    *inbox
}

// inbox counts how often each message has come.
type inbox struct {
	mu  sync.Mutex
	all map[string]int
}

func newInbox() *inbox { return &inbox{all: make(map[string]int)} }

func (in *inbox) add(m string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.all[m]++
}

// wants reports whether the subscriber gets messages of a topic.
func (s *subscriber) wants(topic int) bool {
	return s.filter == "t/#" || s.filter == "t/1" && topic == 1 || s.filter == "+/2" && topic == 2
}

func (s *subscriber) options(session *client.Session) client.Options {
	o := client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: s.id, KeepAlive: 10}, Session: session,
		OnPublish: func(p *mqtt.Publish) {
			s.got.add(string(p.Payload))
			s.w.count(&s.w.received)
		},
	}
	o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
	return o
}

func (s *subscriber) play(end <-chan struct{}) {
	session, subscribed := new(client.Session), false
	for {
		c := s.w.connect(s.options(session), true, end)
		if c == nil {
			return
		}
		if !subscribed {
			ack, err := c.Subscribe(context.Background(), &mqtt.Subscribe{
				Subscriptions: []mqtt.Subscription{{
					Filter: s.filter, Options: mqtt.SubscribeOptions(s.qos),
				}},
			})
			if err == nil && !ack.Reasons[0].Failed() {
				subscribed = true
				close(s.ready)
			}
		} else if !c.Connack().SessionPresent {
			s.w.t.Errorf("%s has lost its session", s.id)
		}
		select {
		case <-c.Done():
		case <-end:
			_ = c.Disconnect(context.Background(), nil)
			return
		case <-time.After(s.w.within(5 * time.Second)): // sometimes it leaves by itself
			_ = c.Close()
		}
		_ = c.Close()
	}
}

// publisher is a client that sends messages.
type publisher struct {
	w      *world
	id     string
	stored bool
	sent   map[int]byte // the QoS of each message
	acked  map[int]bool

	stateQoS byte // of the retained messages
}

func (p *publisher) name(n int) string { return fmt.Sprintf("%s %d", p.id, n) }

// delivery is a message that is not acknowledged yet.
type delivery struct {
	n int
	d *client.Delivery
}

func (p *publisher) play() {
	p.sent = make(map[int]byte)
	session := new(client.Session)
	var waiting []delivery
	for next := 0; ; {
		o := client.Options{
			Connect: mqtt.Connect{
				Version: mqtt.V5, ClientID: p.id, KeepAlive: 10, CleanStart: !p.stored,
			}, Session: session,
		}
		if p.stored {
			o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
		} else {
			// the broker forgets what it has got at QoS 2, so the client must not send it again
			o.Session, waiting = nil, nil
		}
		c := p.w.connect(o, p.stored, nil)
		for ended := false; !ended; {
			select {
			case <-c.Done():
				ended = true
				continue
			case <-p.w.ended:
				waiting = p.collect(waiting)
				if len(waiting) == 0 {
					_ = c.Disconnect(context.Background(), nil)
					return
				}
				select {
				case <-waiting[0].d.Done():
				case <-c.Done():
				}
				continue
			case <-time.After(p.w.within(100 * time.Millisecond)):
			}
			qos := byte(1 + p.w.intN(2))
			m := &mqtt.Publish{
				Topic: fmt.Appendf(nil, "t/%d", next%topics), Payload: []byte(p.name(next)),
				QoS: qos,
			}
			if next%stateEvery == 0 {
				// at one QoS: a message at QoS 1 may come again after a later one at QoS 2
				qos = p.stateQoS
				m.Topic, m.Retain, m.QoS = []byte("state/"+p.id), true, qos
			}
			d, err := c.Publish(context.Background(), m)
			if err != nil {
				if !errors.Is(err, client.ErrClosed) {
					ended = true
				}
				continue
			}
			p.sent[next] = qos
			waiting = append(waiting, delivery{next, d})
			next++
			waiting = p.collect(waiting)
		}
		_ = c.Close()
	}
}

// collect notes what was acknowledged, and returns the rest.
func (p *publisher) collect(waiting []delivery) []delivery {
	return slices.DeleteFunc(waiting, func(d delivery) bool {
		select {
		case <-d.d.Done():
			if !d.d.Reason().Failed() {
				p.acked[d.n] = true
				p.w.count(&p.w.acknowledged)
			}
			return true
		default:
			return false
		}
	})
}

// mortal is a client that leaves without DISCONNECT.
type mortal struct {
	w      *world
	id     string
	stored bool
	wills  map[string]time.Time // when each connection was accepted; zero: the client does not know
}

func (m *mortal) play() {
	m.wills = make(map[string]time.Time)
	for life := 0; ; life++ {
		will := fmt.Sprint(m.id, " life ", life)
		o := client.Options{Connect: mqtt.Connect{
			Version: mqtt.V5, ClientID: m.id, KeepAlive: 10,
			Will: &mqtt.Will{Topic: "will/" + m.id, Payload: []byte(will), QoS: 2},
		}}
		if m.stored {
			o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
		} else { // a later connection of the same client might revoke the will
			o.Connect.ClientID, o.Connect.CleanStart = will, true
		}
		m.wills[will] = time.Time{}
		c := m.w.try(o, m.stored)
		if c != nil {
			m.wills[will] = time.Now()
			select {
			case <-c.Done():
			case <-m.w.ended:
			case <-time.After(m.w.within(3 * time.Second)):
			}
			_ = c.Close()
		}
		select {
		case <-m.w.ended:
			return
		case <-time.After(m.w.within(200 * time.Millisecond)):
		}
	}
}
