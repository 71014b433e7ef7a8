package routing_test

import (
	"context"
	"errors"
	stdnet "net"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Each process of a simulation offers to run two programs, and one process at a time does: a
// consumer copies all messages to other topics, and a bridge carries them to a broker outside the
// cluster. There, too, nothing may be lost or doubled.

const (
	copier  = "$flow/copier"
	bridge  = "$bridge/outside"
	copyTo  = "copy/"
	retryIn = 10 * time.Millisecond
)

// outside is the broker at the other end of the bridge. It never fails.
type outside struct {
	b      *broker.Broker
	l      *memnet.Listener
	served chan error
	reader *client.Client
	got    *inbox
	opened map[string]*sync.Once // by the ID of the program
	open   sync.WaitGroup        // until both programs have run
}

// programs are those of one process.
type programs struct {
	end  context.CancelFunc
	done sync.WaitGroup

	mu   sync.Mutex
	wire stdnet.Conn // of the bridge
	cut  bool
}

// runPrograms starts the programs, and returns when others know their subscriptions.
func (w *world) runPrograms() {
	far := &outside{
		l: memnet.Listen(), served: make(chan error, 1), got: newInbox(),
		opened: map[string]*sync.Once{copier: new(sync.Once), bridge: new(sync.Once)},
	}
	far.open.Add(len(far.opened))
	var err error
	far.b, err = broker.New(broker.Options{Limits: broker.Limits{MaxQueuedMessages: broker.None}})
	if err != nil {
		w.t.Fatal(err)
	}
	go func() { far.served <- far.b.Serve(far.l) }()
	nc, err := far.l.Dial()
	if err != nil {
		w.t.Fatal(err)
	}
	far.reader, err = client.Connect(context.Background(), nc, client.Options{
		Connect:   mqtt.Connect{Version: mqtt.V5, CleanStart: true},
		OnPublish: func(p *mqtt.Publish) { far.got.add(string(p.Payload)) },
	})
	if err == nil {
		_, err = far.reader.Subscribe(context.Background(), &mqtt.Subscribe{
			Subscriptions: []mqtt.Subscription{{Filter: "t/#", Options: 2}},
		})
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.far = far
	for _, m := range w.nodes {
		m.p.start(w)
	}
	far.open.Wait()
}

func (far *outside) close(w *world) {
	_ = far.reader.Close()
	if err := far.b.Shutdown(context.Background()); err != nil {
		w.t.Error(err)
	}
	if err := <-far.served; !errors.Is(err, broker.ErrClosed) {
		w.t.Error(err)
	}
}

// start starts the programs of a process.
func (p *process) start(w *world) {
	ctx, end := context.WithCancel(context.Background())
	p.programs.end = end
	p.programs.done.Go(func() {
		p.b.RunOnOne(ctx, copier, func(ctx context.Context) { p.copyAll(ctx, w) })
	})
	p.programs.done.Go(func() {
		p.b.RunOnOne(ctx, bridge, func(ctx context.Context) { p.carryAll(ctx, w) })
	})
}

// stop ends the programs of a process.
func (p *process) stop() {
	if p.programs.end != nil {
		p.programs.end()
		p.programs.done.Wait()
	}
}

func mailbox(id string) broker.MailboxOptions {
	return broker.MailboxOptions{
		ID: id, Stored: true, MaxMessages: broker.None,
		Filters: []store.Subscription{{Filter: "t/#", Options: 2}},
	}
}

// report notes that a program has opened its mailbox, or why it has not.
func (w *world) report(ctx context.Context, id string, err error) (ok bool) {
	if err == nil {
		w.far.opened[id].Do(w.far.open.Done)
	} else if ctx.Err() == nil && !errors.Is(err, mqtt.UseAnotherServer) {
		w.t.Errorf("%s: %v", id, err)
	}
	return err == nil
}

// copyAll publishes each message again, in the same unit in which it settles it.
func (p *process) copyAll(ctx context.Context, w *world) {
	c, err := p.b.Consume(ctx, mailbox(copier))
	if !w.report(ctx, copier, err) {
		return
	}
	defer c.Close(false)
	buffer := make([]store.Delivery, 0, 10)
	for ctx.Err() == nil {
		ds := c.Next(buffer)
		if len(ds) == 0 {
			select {
			case <-c.Ready():
			case <-ctx.Done():
			}
			continue
		}
		u := broker.Unit{Settle: ds}
		for _, d := range ds {
			m := *d.Message
			m.Topic, m.QoS = copyTo+m.Topic, d.QoS
			u.Publish = append(u.Publish, &m)
		}
		err := c.Commit(u, func(error) {}) // after an error the next process gets them again
		if err != nil && !errors.Is(err, broker.ErrMailboxClosed) {
			w.t.Errorf("the copier: %v", err)
		}
	}
}

// carryAll connects the bridge again and again.
func (p *process) carryAll(ctx context.Context, w *world) {
	link, err := p.b.OpenLink(ctx, mailbox(bridge))
	if !w.report(ctx, bridge, err) {
		return
	}
	defer link.Close(false)
	peer := broker.Peer{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: "cluster", KeepAlive: 10},
		Resent:  func() { w.t.Error("the bridge has lost its session outside") },
	}
	peer.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
	for ctx.Err() == nil {
		if nc := p.programs.dial(w); nc != nil {
			_ = link.Run(ctx, nc, peer) // the next connection goes on
		}
		pause(retryIn)
	}
}

// dial connects the bridge, unless its process was killed.
func (ps *programs) dial(w *world) stdnet.Conn {
	nc, err := w.far.l.Dial()
	if err != nil {
		w.t.Error(err)
		return nil
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.cut {
		_ = nc.Close()
		return nil
	}
	ps.wire = nc
	return nc
}

// kill ends the connection of the bridge, as if the process had ended.
func (ps *programs) kill() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.cut = true
	if ps.wire != nil {
		_ = ps.wire.Close()
	}
}
