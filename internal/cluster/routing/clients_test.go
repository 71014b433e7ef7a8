package routing_test

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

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
		return nil
	}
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

func (s *subscriber) options(session *client.Session) client.Options {
	o := client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: s.id, KeepAlive: 10}, Session: session,
		OnPublish: func(p *mqtt.Publish) { s.got.add(string(p.Payload)) },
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
