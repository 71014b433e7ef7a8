package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// relayPrefix is the beginning of the topics that relay removes.
const relayPrefix = "relay/"

// relay starts a consumer that publishes what comes to the topics below relayPrefix without this
// prefix. In one unit it settles a message and publishes it again, so no crash may lose or double a
// message.
func relay(ctx context.Context, w *world, b *broker.Broker) error {
	c, err := b.Consume(ctx, broker.MailboxOptions{
		ID: "$flow/relay", Stored: true, MaxMessages: broker.None,
		Filters: []store.Subscription{{Filter: relayPrefix + "#", Options: 2}},
	})
	if err != nil {
		return err
	}
	go func() {
		buffer := make([]store.Delivery, 0, 20)
		for {
			ds := c.Next(buffer)
			if len(ds) == 0 {
				select {
				case <-c.Ready():
					continue
				case <-ctx.Done():
					return
				}
			}
			u := broker.Unit{Settle: ds}
			for _, d := range ds {
				m := *d.Message
				m.Topic, m.QoS = strings.TrimPrefix(m.Topic, relayPrefix), d.QoS
				u.Publish = append(u.Publish, &m)
			}
			if err := c.Commit(u, func(error) {}); err != nil {
				w.r.fault("relay: %v", err)
			}
		}
	}()
	return nil
}

// pair is two machines with a bridge between them. Publishers use the first one, and subscribers
// the second one. A crash may concern either of them, or both.
type pair struct {
	near, far *machine
	random    *rand.Rand
	up        [2]bool
	unlink    context.CancelFunc // ends the bridge
	linked    chan struct{}      // closed when it has ended
	wire      wire
}

// wire is the network between the two brokers.
type wire struct {
	mu  sync.Mutex
	nc  net.Conn
	cut bool
}

// dial connects, unless the wire is cut. The connection lasts for a short time only.
func (w *wire) dial(address string, life time.Duration) (net.Conn, error) {
	nc, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut {
		return nil, errors.Join(net.ErrClosed, nc.Close())
	}
	w.nc = nc
	time.AfterFunc(life, func() { _ = nc.Close() })
	return nc, nil
}

func (w *wire) set(cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut = cut; cut && w.nc != nil {
		_ = w.nc.Close()
	}
}

func newPair(o options) *pair {
	far := o
	far.seed++
	return &pair{
		near: newMachine(o), far: newMachine(far), random: rand.New(rand.NewPCG(o.seed, 9)),
	}
}

func (p *pair) start(w *world) error {
	if !p.up[1] {
		if err := p.far.boot(w); err != nil {
			return err
		}
	}
	if !p.up[0] {
		if err := p.near.boot(w); err != nil {
			return err
		}
	}
	p.up = [2]bool{true, true}
	if err := p.bridge(w); err != nil {
		return err
	}
	w.open(p.near.address, p.far.address)
	return nil
}

// bridge connects the brokers, again and again until unlink is called.
func (p *pair) bridge(w *world) error {
	ctx, cancel := context.WithCancel(context.Background())
	link, err := p.near.broker.OpenLink(ctx, broker.MailboxOptions{
		ID: "bridge", Stored: true, MaxMessages: broker.None,
		Filters: []store.Subscription{{Filter: topicPrefix + "#", Options: 2}},
	})
	if err != nil {
		cancel()
		return err
	}
	p.wire.set(false)
	p.unlink, p.linked = cancel, make(chan struct{})
	version := []mqtt.Version{mqtt.V311, mqtt.V5}[p.random.IntN(2)]
	peer := broker.Peer{
		Connect: mqtt.Connect{Version: version, ClientID: "remote", KeepAlive: 60},
		Resent:  func() { w.r.fault("the other broker has %s the session of the bridge", lost) },
	}
	peer.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
	address, life := p.far.address, rand.New(rand.NewPCG(p.random.Uint64(), 0))
	go func() {
		defer close(p.linked)
		defer link.Close(false)
		for ctx.Err() == nil {
			nc, err := p.wire.dial(address, time.Duration(life.Int64N(int64(200*time.Millisecond))))
			if err == nil {
				_ = link.Run(ctx, nc, peer) // the next connection goes on
			}
		}
	}()
	return nil
}

func (p *pair) crash(w *world) error {
	w.shut()
	p.wire.set(true)          // the other broker must not hear from one that will have forgotten it
	which := p.random.IntN(3) // the first one, the second one, or both
	var errs []error
	if which != 1 {
		errs = append(errs, p.near.cut())
		p.up[0] = false
	}
	if which != 0 {
		errs = append(errs, p.far.cut())
		p.up[1] = false
	}
	p.unlink()
	<-p.linked
	return errors.Join(errs...)
}

func (p *pair) end(w *world) error {
	w.shut()
	p.unlink()
	<-p.linked
	return errors.Join(p.near.shutdown(), p.far.shutdown())
}
